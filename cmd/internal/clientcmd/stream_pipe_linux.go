package clientcmd

import (
	"io/fs"
	"os"

	"golang.org/x/sys/unix"
)

// hasUnread reports whether the reader of a pipe or socket has yet to take something that was written to it.
func hasUnread(file *os.File, mode fs.FileMode) bool {
	if mode&fs.ModeSocket == 0 {
		n, _ := unix.IoctlGetUint32(int(file.Fd()), unix.TIOCINQ) // It cannot fail for an open pipe.
		return n > 0
	}
	n, _ := unix.IoctlGetUint32(int(file.Fd()), unix.SIOCOUTQ) // A socket that cannot tell is not waited for.
	return n > 0 || pollOutput(file)&unix.POLLERR != 0         // A reader that closes early empties the queue, and leaves an error.
}

// enlargePipe gives a pipe the largest size that Linux allows by default. It does nothing to another file.
func enlargePipe(file *os.File) { _, _ = unix.FcntlInt(file.Fd(), unix.F_SETPIPE_SZ, 1<<20) }
