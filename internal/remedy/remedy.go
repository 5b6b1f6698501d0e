// Package remedy chooses advice by the way in which Nova is run.
//
// The code that finds a problem knows of no command line. So it names an Advice beside the cause, and
// the words are chosen where the message leaves the process: in the log, a command's error or a status.
package remedy

import (
	"cmp"
	"fmt"
)

// Setup is how Nova is run.
type Setup uint8

// The setups.
const (
	Fleet         Setup = iota // stars and auditors on an external etcd
	Directory                  // nova serve --data, and the commands that join it
	Postgres                   // any other command with --postgres; it cannot tell what runs the cluster
	ServePostgres              // nova serve --postgres
)

// Advice is what to do about one cause. Each setup gets the most specific field that is set.
// In these fields, backquotes enclose a Command.
type Advice struct {
	usual                    string
	serve, postgres          string // serve comes first
	directory, servePostgres string
	lead                     string // precedes them all
}

// After returns the advice with words before it, such as its condition.
func (a Advice) After(lead string) Advice {
	a.lead = lead + " "
	return a
}

// For returns the words for a setup, without flags.
func (a Advice) For(s Setup) string { return Speller(nil).Advice(a, s) }

func (a Advice) template(s Setup) string {
	return cmp.Or([...]string{
		Directory:     cmp.Or(a.directory, a.serve),
		Postgres:      a.postgres,
		ServePostgres: cmp.Or(a.servePostgres, a.serve, a.postgres),
	}[s], a.usual)
}

// MarshalText serves a log that knows of no setup.
func (a Advice) MarshalText() ([]byte, error) { return []byte(a.For(Fleet)), nil }

// Errorf returns a cause that carries the advice. Setup.Error adds the advice's words.
func (a Advice) Errorf(format string, args ...any) error {
	return &advised{fmt.Errorf(format, args...), a}
}

type advised struct {
	error
	advice Advice
}

func (a *advised) Unwrap() error { return a.error }

// Error is Speller.Error without flags.
func (s Setup) Error(err error) error { return Speller(nil).Error(err, s) }
