//go:build !linux

package fleet

import "syscall"

// dieWithParent does nothing here: a child outlives a parent that is killed.
func dieWithParent() *syscall.SysProcAttr { return nil }
