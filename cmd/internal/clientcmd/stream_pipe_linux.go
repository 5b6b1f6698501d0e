package clientcmd

import (
	"os"

	"golang.org/x/sys/unix"
)

// unreadBytes returns how much of what was written to a pipe is still in it.
func unreadBytes(pipe *os.File) uint32 {
	n, _ := unix.IoctlGetUint32(int(pipe.Fd()), unix.TIOCINQ) // It cannot fail for an open pipe.
	return n
}
