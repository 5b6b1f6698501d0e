//go:build !linux

package clientcmd

import "os"

// enlargePipe does nothing: only Linux can.
func enlargePipe(*os.File) {}
