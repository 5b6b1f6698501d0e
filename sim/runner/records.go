package runner

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"

	"nova/sim/record"
)

// Records writes the records of failing runs into a folder.
type Records struct {
	Dir       string // "": no record is written
	Mutant    string // the name of the mutant in this build, or ""
	MostBytes int    // of all records together; 0: no limit

	bytes int
	names map[string]int // how many records have had each
}

// Write repeats a run, and writes its record. It returns the path, or "" if it has written none. Runs of one seed with
// different options get different files, so that a command that was printed keeps its meaning.
func (r *Records) Write(run Run) (path string, err error) {
	if r.Dir == "" {
		return "", nil
	}
	rec := r.record(run)
	text, name := rec.Encode(), rec.Name()
	if r.MostBytes > 0 && r.bytes+len(text) > r.MostBytes {
		return "", nil
	}
	if r.names == nil {
		r.names = map[string]int{}
	}
	r.bytes += len(text)
	r.names[name]++
	if n := r.names[name]; n > 1 {
		name = fmt.Sprint(strings.TrimSuffix(name, record.Ext), "-", n, record.Ext)
	}
	return r.writeFile(name, text)
}

// record repeats a run, and returns its record.
func (r *Records) record(run Run) *record.Record {
	c := run.Config
	c.Watch, c.Input = nil, nil
	rec := record.Run(c).Record
	rec.Planted = r.Mutant
	return rec
}

func (r *Records) writeFile(name string, text []byte) (path string, err error) {
	if err := os.MkdirAll(r.Dir, 0o777); err != nil {
		return "", fmt.Errorf("make the folder for replay files: %w", err)
	}
	path = filepath.Join(r.Dir, name)
	if err := os.WriteFile(path, text, 0o666); err != nil {
		return "", fmt.Errorf("write a replay file: %w", err)
	}
	return path, nil
}
