package reload

import (
	"os"
	"sync"

	"nova/internal/wholefile"
)

// pipes has what was read from each path that is not a regular file.
var pipes = struct {
	sync.Mutex
	read map[string][]byte
}{read: map[string][]byte{}}

// ReadFile is Kind.Read for a file that a process reads more than once. A pipe gives its contents only
// once, so they are kept.
func ReadFile(path string, kind wholefile.Kind) ([]byte, error) {
	if info, err := os.Stat(path); err != nil || info.Mode().IsRegular() {
		return kind.Read(path)
	}
	pipes.Lock()
	defer pipes.Unlock()
	if text, kept := pipes.read[path]; kept {
		return text, nil
	}
	text, err := kind.Read(path)
	if err == nil {
		pipes.read[path] = text
	}
	return text, err
}
