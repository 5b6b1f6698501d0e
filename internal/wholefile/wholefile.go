// Package wholefile reads files into memory, each kind up to a limit. So a wrong path ends in a short
// refusal, and never exhausts the memory of a running server.
package wholefile

import (
	"bytes"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
)

// Kind is a kind of file.
type Kind struct {
	name   string
	mib    int64
	remedy string
}

const wrongPath = "check that the path names the right file"

// Each limit is far above what real files have. The manual states them in docs/commands.md.
var (
	Secret      = Kind{"a password or an encryption key", 1, wrongPath}
	Credentials = Kind{"certificates, keys or credentials", 16, wrongPath}
	Init        = Kind{"a file of basins and streams", 64, wrongPath}
	Tokens      = Kind{"a file of tokens", 64, wrongPath + ", or issue tokens through the API"}
	Replay      = Kind{"a replay or incident file", 64, wrongPath}
	Journal     = Kind{"a segment of a journal", 256, "move it away, because Nova has not written it"}
	Progress    = Kind{"the progress of a command", 256, wrongPath + ", or move it away to begin anew"}
	Settings    = Kind{"the settings and marks of a directory", 1, "move it away, because Nova has not written it"}
)

// ErrTooLarge is wrapped by the refusal of a file that exceeds its limit.
var ErrTooLarge = errors.New("the file is too large")

// Limit is the size of the largest file of this kind.
func (k Kind) Limit() int64 { return k.mib << 20 }

func (k Kind) refuse(path string) error {
	return &fs.PathError{Op: "read", Path: path, Err: fmt.Errorf("%w: the limit for %s is %d MiB: %s", ErrTooLarge, k.name, k.mib, k.remedy)}
}

// Read is os.ReadFile within the limit. It refuses a regular file unread, and a pipe or a device once that
// has given too much.
func (k Kind) Read(path string) ([]byte, error) {
	file, err := os.Open(path)
	if err != nil {
		return nil, err
	}
	defer func() { _ = file.Close() }() // It is only read.
	return k.ReadOpen(file)
}

// ReadOpen is Read for a file that has just been opened.
func (k Kind) ReadOpen(file *os.File) (text []byte, _ error) {
	info, err := file.Stat()
	if err != nil {
		return nil, err
	}
	if info.Size() > k.Limit() {
		return nil, k.refuse(file.Name())
	}
	limited := io.LimitReader(file, k.Limit()+1)
	if info.Size() == 0 { // Only its end shows the size.
		text, err = io.ReadAll(limited)
	} else {
		whole := bytes.NewBuffer(make([]byte, 0, info.Size()+bytes.MinRead))
		_, err = whole.ReadFrom(limited)
		text = whole.Bytes()
	}
	if int64(len(text)) > k.Limit() {
		return nil, k.refuse(file.Name())
	}
	return text, err
}

// Check refuses the first file that exceeds the limit, before a library reads it. It leaves pipes, which
// give their contents only once, and all other problems to that library.
func (k Kind) Check(paths ...string) error {
	for _, path := range paths {
		switch info, err := os.Stat(path); {
		case err != nil:
		case info.Size() > k.Limit():
			return k.refuse(path)
		case info.Mode()&fs.ModeDevice != 0:
			if _, err := k.Read(path); errors.Is(err, ErrTooLarge) {
				return err
			}
		}
	}
	return nil
}

// CheckVariables is Check for the files that variables of the environment name.
func (k Kind) CheckVariables(names ...string) error {
	for _, name := range names {
		if err := k.Check(os.Getenv(name)); err != nil {
			return fmt.Errorf("%s: %w", name, err)
		}
	}
	return nil
}
