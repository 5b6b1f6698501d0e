//go:build !unix

package positions

import (
	"errors"
	"os"
)

// tryLock lets the rest of the client build where no worker can run.
func tryLock(*os.File) (locked bool, err error) { return false, errors.ErrUnsupported }
