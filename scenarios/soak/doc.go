// Package soak holds long runs of real processes with production defaults. They are skipped
// without the flag -soak; `make soak` runs them.
package soak
