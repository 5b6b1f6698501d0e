package reload

import (
	"os"
	"sync"
)

// pipes has what was read from each path that is not a regular file.
var pipes = struct {
	sync.Mutex
	read map[string][]byte
}{read: map[string][]byte{}}

// ReadFile is os.ReadFile for a file that a process reads more than once. A pipe gives its contents only
// once, so they are kept.
func ReadFile(path string) ([]byte, error) {
	if info, err := os.Stat(path); err != nil || info.Mode().IsRegular() {
		return os.ReadFile(path)
	}
	pipes.Lock()
	defer pipes.Unlock()
	if text, kept := pipes.read[path]; kept {
		return text, nil
	}
	text, err := os.ReadFile(path)
	if err == nil {
		pipes.read[path] = text
	}
	return text, err
}
