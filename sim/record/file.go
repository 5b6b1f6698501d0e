package record

import (
	"fmt"
	"os"
	"path/filepath"

	"nova/internal/linefile"
	"nova/internal/wholefile"
)

// Ext is the ending of a record's file.
const Ext = ".record"

// Name returns the name of the record's file: the law that broke, and the seed.
func (r *Record) Name() string {
	if r.Breach == nil {
		return fmt.Sprintf("seed-%d%s", r.Seed, Ext)
	}
	if r.Origin != nil {
		return fmt.Sprintf("law-%d-journal-%08x%s", r.Breach.Law, uint32(r.Sum), Ext)
	}
	return fmt.Sprintf("law-%d-seed-%d%s", r.Breach.Law, r.Seed, Ext)
}

// Write writes the record into a folder, and returns the path. It makes the folder if needed.
func (r *Record) Write(dir string) (path string, err error) {
	if err := os.MkdirAll(dir, 0o777); err != nil {
		return "", fmt.Errorf("make the folder for replay files: %w", err)
	}
	path = filepath.Join(dir, r.Name())
	if err := os.WriteFile(path, r.Encode(), 0o666); err != nil {
		return "", fmt.Errorf("write a replay file: %w", err)
	}
	return path, nil
}

// Read reads a record's file.
func Read(path string) (*Record, error) {
	text, err := linefile.ReadFile(path, wholefile.Replay)
	if err != nil {
		return nil, fmt.Errorf("read a replay file: %w", err)
	}
	r, err := Decode(text)
	if err != nil {
		return nil, fmt.Errorf("%s: %w", path, err)
	}
	return r, nil
}
