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
	"math"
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
	Listed    uint64 `json:"listed,omitempty"`    // the tail in the last list, while Next is below it
	Initial   uint64 `json:"initial,omitempty"`   // the tail in the first list of this file, while Next is 0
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

	inMemory     bool // there is no file
	disk         Disk
	path         string
	lock         DiskFile
	savedCluster string
	all          map[string]Position
	changed      map[string]bool // the ids that the next save writes
	appended     int             // lines after the snapshot
	whole        bool            // the file ends with a whole line, so a save may append
}

// InMemory returns positions that last for one run.
func InMemory() *File {
	return &File{inMemory: true, all: map[string]Position{}, changed: map[string]bool{}}
}

// Open locks and reads a file. One that is missing or empty has no positions. Open then writes a snapshot, so
// that a worker that cannot save fails before it delivers anything.
func Open(disk Disk, path string) (*File, error) {
	if target, err := filepath.EvalSymlinks(path); err == nil { // Two names of a file must share the lock.
		path = target
	}
	if info, err := os.Lstat(path); err == nil && !info.Mode().IsRegular() {
		return nil, fmt.Errorf("%s cannot hold positions: name a regular file, or one that does not exist yet", path)
	}
	lock, err := disk.OpenFile(path+".lock", os.O_RDWR|os.O_CREATE)
	if err != nil {
		return nil, fmt.Errorf("the file of positions needs a folder that exists and is writable: %w", err)
	}
	f := &File{disk: disk, path: path, lock: lock, all: map[string]Position{}, changed: map[string]bool{}}
	switch err := lock.TryLock(); {
	case isLocked(err):
		return nil, errors.Join(fmt.Errorf("another worker uses the positions in %s: stop it, or give each worker its own file", path), lock.Close())
	case err != nil:
		return nil, errors.Join(fmt.Errorf("lock %s.lock (the file system must support flock): %w", path, err), lock.Close())
	}
	if err := f.load(); err != nil {
		return nil, errors.Join(err, lock.Close())
	}
	if err := f.writeSnapshot(); err != nil {
		return nil, errors.Join(fmt.Errorf("%w. A save replaces the file, so its folder must be writable and have free space. "+
			"In a container, mount the folder and not the file", err), lock.Close())
	}
	return f, nil
}

func (f *File) load() error {
	file, err := f.disk.OpenFile(f.path, os.O_RDONLY)
	if errors.Is(err, fs.ErrNotExist) {
		return nil
	} else if err != nil {
		return fmt.Errorf("read the positions: %w", err)
	}
	defer func() { _ = file.Close() }() // It is only read.
	var h header
	for lines, n := bufio.NewReader(io.NewSectionReader(file, 0, math.MaxInt64)), 0; ; n++ {
		line, err := lines.ReadSlice('\n')
		atEnd, inSnapshot := errors.Is(err, io.EOF), n <= h.Positions
		var p Position
		switch {
		case err != nil && !atEnd && !errors.Is(err, bufio.ErrBufferFull):
			return fmt.Errorf("read the positions: %w", err)
		case atEnd && n == 0 && len(line) == 0:
			return nil
		case !inSnapshot && (atEnd || bytes.IndexByte(line, 0) >= 0): // A power cut can leave zeros.
			f.Cluster = h.Cluster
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
	if p.Next > 0 {
		p.Initial = 0
	}
	if p.Listed <= p.Next {
		p.Listed = 0
	}
	if f.all[p.ID] != p {
		f.apply(p)
		f.changed[p.ID] = true
	}
}

// Remove removes a position from memory.
func (f *File) Remove(id string) { f.Put(Position{ID: id}) }

// Changed reports whether Save has something to write.
func (f *File) Changed() bool { return len(f.changed) > 0 || f.Cluster != f.savedCluster }

// Save makes the positions durable.
func (f *File) Save() error {
	if f.inMemory {
		f.changed, f.savedCluster = map[string]bool{}, f.Cluster
		return nil
	}
	if !f.whole || f.Cluster != f.savedCluster || f.appended+len(f.changed) > max(len(f.all), sizes.Limit(1000, 4)) {
		return f.writeSnapshot()
	}
	f.whole = false
	err := appendSynced(f.disk, f.path, 0, func(w *bufio.Writer) {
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
	if err := f.disk.Unlink(next); err != nil && !errors.Is(err, fs.ErrNotExist) { // A crash can leave one.
		return fmt.Errorf("save the positions: %w", err)
	}
	err := appendSynced(f.disk, next, os.O_CREATE, func(w *bufio.Writer) {
		_, _ = w.Write(encode(header{version, f.Cluster, len(f.all)}))
		for _, p := range f.all {
			_, _ = w.Write(encode(p))
		}
	})
	if err == nil {
		err = f.disk.Rename(next, f.path)
	}
	if err == nil {
		err = syncFolder(f.disk, filepath.Dir(f.path))
	}
	if err != nil {
		_ = f.disk.Unlink(next) // It may have filled the disk.
		return fmt.Errorf("save the positions: %w", err)
	}
	f.whole, f.appended, f.changed, f.savedCluster = true, 0, map[string]bool{}, f.Cluster
	return nil
}

// Close releases the lock, and drops what is not saved. If all is saved it leaves only a snapshot, in which
// Open notices even a missing end.
func (f *File) Close() (err error) {
	if f.inMemory {
		return nil
	}
	if f.appended > 0 && !f.Changed() {
		err = f.writeSnapshot()
	}
	return errors.Join(err, f.lock.Close())
}
