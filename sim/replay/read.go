package replay

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"

	"nova/core/transcript"
	"nova/internal/wholefile"
)

// Position is the place of a record in a journal.
type Position struct {
	Segment string // name of the file
	Offset  int    // of the record's frame, in bytes
}

func (p Position) String() string { return fmt.Sprintf("%s at offset %d", p.Segment, p.Offset) }

// Damage says from where on a segment cannot be read, and why.
type Damage struct {
	Position
	Err      error
	Torn     bool // the segment ends inside a record, as when its process was killed
	CutShort bool // Torn, but its process went on writing: so something else has cut the segment off
}

func (d Damage) String() string { return fmt.Sprintf("%s: %v", d.Position, d.Err) }

// ErrNoJournal is wrapped by the error for a directory without segments.
var ErrNoJournal = errors.New("no journal: it has no file *.nvj")

// Read calls f for each readable record of a journal, in order, until f fails. When a segment
// is damaged, Read calls damaged and goes on with the next segment. It holds one segment in
// memory.
func Read(dir string, f func(Position, *transcript.Record) error, damaged func(Damage)) error {
	names, err := segmentFiles(dir)
	if err != nil {
		return err
	}
	for _, name := range names {
		b, err := wholefile.Journal.Read(name)
		if err != nil {
			return fmt.Errorf("read journal %s: %w", dir, err)
		}
		var ferr error
		offset, err := transcript.Scan(string(b), func(offset int, r *transcript.Record) error {
			ferr = f(Position{filepath.Base(name), offset}, r)
			return ferr
		})
		switch {
		case ferr != nil:
			return ferr
		case err != nil:
			damaged(Damage{Position: Position{filepath.Base(name), offset}, Err: err, Torn: errors.Is(err, transcript.ErrTorn)})
		}
	}
	return nil
}

// segmentFiles returns the paths of a journal's segments, oldest first. It fails if there is
// none.
func segmentFiles(dir string) ([]string, error) {
	entries, err := os.ReadDir(dir)
	if err != nil {
		return nil, fmt.Errorf("read journal %s: %w", dir, err)
	}
	var names []string
	for _, d := range entries { // ReadDir sorts by name, and the numbers in the names have leading zeros
		if filepath.Ext(d.Name()) == ".nvj" {
			names = append(names, filepath.Join(dir, d.Name()))
		}
	}
	if len(names) == 0 {
		return nil, fmt.Errorf("read %s: %w", dir, ErrNoJournal)
	}
	return names, nil
}
