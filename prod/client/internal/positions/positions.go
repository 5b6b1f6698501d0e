// Package positions keeps a worker's positions in a file.
//
// The file is lines, each a checksum and a JSON object. It begins with a snapshot: a header, and as many
// positions as that says. A save appends the positions that have changed, so its cost does not depend on the
// number of streams. When those outnumber the snapshot's, a new snapshot replaces the file atomically.
//
// A crash can tear only the last save, whose positions are then dropped. Any other damage is refused.
package positions

import (
	"bufio"
	"bytes"
	"cmp"
	"encoding/json"
	"errors"
	"fmt"
	"hash/crc32"
	"io"
	"io/fs"
	"iter"
	"maps"
	"os"
	"path/filepath"

	"nova/internal/sizes"
)

// Position is how far a stream has been delivered.
type Position struct {
	ID        string `json:"id"`
	Stream    string `json:"stream,omitempty"`    // its name; "" in the line that removes a position
	Created   int64  `json:"created,omitempty"`   // in Unix milliseconds
	Next      uint64 `json:"next"`                // the first record that is not delivered
	Timestamp uint64 `json:"timestamp,omitempty"` // of the record before Next
	// Generation is that of the cluster in which the stream is known to have the delivered records; 0: none.
	Generation uint32 `json:"generation,omitempty"`
	Scope      string `json:"scope,omitempty"` // of the last list that had the stream; "": a list of another scope lacks it
}

type header struct {
	Version   int    `json:"nova_positions"`
	Cluster   string `json:"cluster"`
	Positions int    `json:"positions"`
}

const version = 1

// File is the positions of one worker, which holds the file's lock until Close.
type File struct {
	Cluster string // the id of the positions' cluster; "" in a new file. Set it before the first Save.

	path     string
	lock     *os.File
	all      map[string]Position
	changed  map[string]bool // the ids that the next save writes
	appended int             // lines after the snapshot
	whole    bool            // the file exists and ends with a whole line, so a save may append
}

// Open locks and reads a file. One that is missing or empty has no positions.
func Open(path string) (*File, error) {
	if target, err := filepath.EvalSymlinks(path); err == nil { // Two names of a file must share the lock.
		path = target
	}
	if info, err := os.Lstat(path); err == nil && !info.Mode().IsRegular() {
		return nil, fmt.Errorf("%s cannot hold positions: name a regular file, or one that does not exist yet", path)
	}
	lock, err := os.OpenFile(path+".lock", os.O_RDWR|os.O_CREATE, 0o600)
	if err != nil {
		return nil, fmt.Errorf("the file of positions needs a folder that exists and is writable: %w", err)
	}
	f := &File{path: path, lock: lock, all: map[string]Position{}, changed: map[string]bool{}}
	switch locked, err := tryLock(lock); {
	case err != nil:
		return nil, errors.Join(fmt.Errorf("lock %s (the file system must support flock): %w", lock.Name(), err), lock.Close())
	case !locked:
		return nil, errors.Join(fmt.Errorf("another worker uses the positions in %s: stop it, or give each worker its own file", path), lock.Close())
	}
	if err := f.load(); err != nil {
		return nil, errors.Join(err, lock.Close())
	}
	return f, nil
}

func (f *File) load() error {
	file, err := os.Open(f.path)
	if errors.Is(err, fs.ErrNotExist) {
		return nil
	} else if err != nil {
		return fmt.Errorf("read the positions: %w", err)
	}
	defer func() { _ = file.Close() }() // It is only read.
	var h header
	for lines, n := bufio.NewReader(file), 0; ; n++ {
		line, err := lines.ReadSlice('\n')
		atEnd, inSnapshot := errors.Is(err, io.EOF), n <= h.Positions
		var p Position
		switch {
		case err != nil && !atEnd && !errors.Is(err, bufio.ErrBufferFull):
			return fmt.Errorf("read the positions: %w", err)
		case atEnd && n == 0 && len(line) == 0:
			return nil
		case !inSnapshot && (atEnd || bytes.IndexByte(line, 0) >= 0): // A power cut can leave zeros.
			f.Cluster, f.appended, f.whole = h.Cluster, n-1-h.Positions, len(line) == 0
			return nil
		case n == 0 && decode(line, &h) && h.Version == version:
		case n == 0 && h.Version > version:
			return fmt.Errorf("a later release has written the positions in %s: use that release", f.path)
		case n > 0 && decode(line, &p):
			f.apply(p)
		default:
			return fmt.Errorf("%s is damaged at line %d, or is no file of positions: "+
				"put back a copy of it, or name a new file to have all records delivered again", f.path, n+1)
		}
	}
}

func encode[T header | Position](v T) []byte {
	text, _ := json.Marshal(v) // These types cannot fail.
	return fmt.Appendf(nil, "%08x %s\n", crc32.ChecksumIEEE(text), text)
}

func decode[T header | Position](line []byte, v *T) (intact bool) {
	sum, text, _ := bytes.Cut(line, []byte(" "))
	text, ended := bytes.CutSuffix(text, []byte("\n"))
	return ended && string(sum) == fmt.Sprintf("%08x", crc32.ChecksumIEEE(text)) && json.Unmarshal(text, v) == nil
}

func (f *File) apply(p Position) {
	if p.Stream == "" {
		delete(f.all, p.ID)
	} else {
		f.all[p.ID] = p
	}
}

// Get returns the position of the stream with an id.
func (f *File) Get(id string) (p Position, exists bool) {
	p, exists = f.all[id]
	return p, exists
}

// All returns the positions in any order. Put and Remove may be called meanwhile.
func (f *File) All() iter.Seq[Position] { return maps.Values(f.all) }

// Put sets a position in memory.
func (f *File) Put(p Position) {
	if f.all[p.ID] != p {
		f.apply(p)
		f.changed[p.ID] = true
	}
}

// Remove removes a position from memory.
func (f *File) Remove(id string) { f.Put(Position{ID: id}) }

// Changed reports whether Save has something to write.
func (f *File) Changed() bool { return len(f.changed) > 0 }

// Save makes the positions durable.
func (f *File) Save() error {
	if !f.whole || f.appended+len(f.changed) > max(len(f.all), sizes.Limit(1000, 4)) {
		return f.writeSnapshot()
	}
	f.whole = false
	err := writeSynced(f.path, os.O_APPEND, func(w *bufio.Writer) {
		for id := range f.changed {
			_, _ = w.Write(encode(cmp.Or(f.all[id], Position{ID: id})))
		}
	})
	if err != nil {
		return fmt.Errorf("save the positions: %w", err)
	}
	f.whole, f.appended, f.changed = true, f.appended+len(f.changed), map[string]bool{}
	return nil
}

func (f *File) writeSnapshot() error {
	next := f.path + ".new"
	err := writeSynced(next, os.O_CREATE|os.O_TRUNC, func(w *bufio.Writer) {
		_, _ = w.Write(encode(header{version, f.Cluster, len(f.all)}))
		for _, p := range f.all {
			_, _ = w.Write(encode(p))
		}
	})
	if err == nil {
		err = os.Rename(next, f.path)
	}
	if err == nil {
		err = syncFolder(filepath.Dir(f.path))
	}
	if err != nil {
		_ = os.Remove(next) // It may have filled the disk.
		return fmt.Errorf("save the positions: %w", err)
	}
	f.whole, f.appended, f.changed = true, 0, map[string]bool{}
	return nil
}

// writeSynced returns the first error of any write, so fill need not check them.
func writeSynced(path string, flag int, fill func(*bufio.Writer)) error {
	file, err := os.OpenFile(path, os.O_WRONLY|flag, 0o600)
	if err != nil {
		return err
	}
	w := bufio.NewWriterSize(file, 64<<10)
	fill(w)
	return cmp.Or(w.Flush(), file.Sync(), file.Close())
}

func syncFolder(path string) error {
	folder, err := os.Open(path)
	if err != nil {
		return err
	}
	return cmp.Or(folder.Sync(), folder.Close())
}

// Close releases the lock, and drops what is not saved. If all is saved it leaves only a snapshot, in which
// Open notices even a missing end.
func (f *File) Close() (err error) {
	if f.appended > 0 && !f.Changed() {
		err = f.writeSnapshot()
	}
	return errors.Join(err, f.lock.Close())
}
