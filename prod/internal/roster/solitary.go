package roster

import (
	"context"

	"nova/core"
	"nova/prod/exec"
)

// Solitary returns the roster of a program that serves streams without package wiring. It has no row
// and finds none. It forwards requests as Anonymous, and admits every sender.
func Solitary() *Roster {
	return New(Config{ID: Anonymous, Meta: noRows{}, Now: func() core.Ms { return 0 }})
}

func (r *Roster) isSolitary() bool { return r.config.ID == Anonymous }

type noRows struct{ exec.Database }

func (noRows) Rows(context.Context, int64, string, string, int) (core.Reply, error) {
	return core.Reply{}, nil
}
