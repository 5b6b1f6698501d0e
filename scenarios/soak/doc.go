// Package soak holds long runs of real processes with production defaults. Most are
// of the tier Soak (internal/testkit/tier).
package soak
