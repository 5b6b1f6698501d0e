//go:build !linux

package clientcmd

import (
	"io/fs"
	"os"
)

// hasUnread returns false: only Linux tells the writer of a pipe.
func hasUnread(*os.File, fs.FileMode) bool { return false }

// enlargePipe does nothing: only Linux can.
func enlargePipe(*os.File) {}
