// Package cputime measures the budgets of searches, so that a busy machine does not change their results.
package cputime

import (
	"syscall"
	"time"
)

// Used returns the processor time that this process has used.
func Used() time.Duration {
	var u syscall.Rusage
	if syscall.Getrusage(syscall.RUSAGE_SELF, &u) != nil {
		return 0
	}
	return time.Duration(u.Utime.Nano() + u.Stime.Nano())
}

// Now is a clock that shows Used.
func Now() time.Time { return time.Time{}.Add(Used()) }
