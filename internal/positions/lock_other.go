//go:build !unix

package positions

import "errors"

// TryLock lets the rest of the client build where no worker can run.
func (systemFile) TryLock() error { return errors.ErrUnsupported }

func isLocked(error) bool { return false }
