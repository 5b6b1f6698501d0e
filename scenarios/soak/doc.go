// Package soak holds long runs of real processes with production defaults. Most are
// of the tier Soak (internal/tier).
package soak
