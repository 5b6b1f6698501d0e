// Package parallel runs calls at the same time.
package parallel

import (
	"errors"
	"sync"
)

// Each calls do for all parts at once, waits for every call, and joins their errors.
func Each[T any](parts []T, do func(T) error) error {
	errs := make([]error, len(parts))
	var all sync.WaitGroup
	for i, p := range parts {
		all.Go(func() { errs[i] = do(p) })
	}
	all.Wait()
	return errors.Join(errs...)
}
