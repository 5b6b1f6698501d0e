package clientcmd

import (
	"os"

	"golang.org/x/sys/unix"
)

// enlargePipe gives a pipe the largest size that Linux allows by default. It does nothing to another file.
func enlargePipe(file *os.File) { _, _ = unix.FcntlInt(file.Fd(), unix.F_SETPIPE_SZ, 1<<20) }
