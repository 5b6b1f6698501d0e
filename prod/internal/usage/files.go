package usage

import (
	"errors"
	"fmt"
	"maps"
	"slices"
	"sync"

	"nova/internal/reload"
)

// Files has the state of the files that a process reads again when they change. The zero value has none.
type Files struct {
	mu     sync.Mutex
	errors map[string]error // by the flag that names the file
}

// Set notes why the file of a flag cannot be used; nil: it can.
func (f *Files) Set(flag string, err error) {
	f.mu.Lock()
	defer f.mu.Unlock()
	if f.errors == nil {
		f.errors = map[string]error{}
	}
	f.errors[flag] = err
}

// problems describes the files that cannot be used.
func (f *Files) problems(host string) (all []string) {
	if f == nil {
		return nil
	}
	f.mu.Lock()
	defer f.mu.Unlock()
	for _, flag := range slices.Sorted(maps.Keys(f.errors)) {
		if err := f.errors[flag]; errors.As(err, new(reload.Problem)) {
			all = append(all, fmt.Sprintf("on %s, %.500s", host, err))
		} else if err != nil {
			all = append(all, fmt.Sprintf("a process on %s cannot use its --%s, and keeps the file's previous contents until it is corrected: %.400s", host, flag, err))
		}
	}
	return all
}

// count returns how many files of --tokens and --tls-cert cannot be used, and how many other problems there are.
func (f *Files) count() (unusable, others float64) {
	if f == nil {
		return 0, 0
	}
	f.mu.Lock()
	defer f.mu.Unlock()
	for flag, err := range f.errors {
		switch {
		case err == nil:
		case (flag == "tokens" || flag == "tls-cert") && !errors.As(err, new(reload.Problem)):
			unusable++
		default:
			others++
		}
	}
	return unusable, others
}
