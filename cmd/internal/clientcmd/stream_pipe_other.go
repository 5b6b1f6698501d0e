//go:build !linux

package clientcmd

import "os"

// unreadBytes returns 0: only Linux tells the writer of a pipe.
func unreadBytes(*os.File) uint32 { return 0 }
