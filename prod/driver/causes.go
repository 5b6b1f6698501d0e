package driver

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"time"

	"nova/core"
)

// causeLife is how long a failed request may explain an error.
const causeLife = time.Minute

// cause is why a request has failed.
type cause struct {
	text string
	at   time.Time
}

func (i *Incidents) noteCause(what string, r core.Reply, err error) {
	failed := r.Outcome == core.Unknown || r.Outcome == core.Refused
	if !failed || err == nil || errors.Is(err, context.Canceled) {
		return
	}
	i.mu.Lock()
	defer i.mu.Unlock()
	if i.causes == nil {
		i.causes = map[string]cause{}
	}
	i.causes[what] = cause{err.Error(), time.Now()}
}

// Explain adds to an error why requests have failed lately; nil stays nil. A machine sees only
// outcomes, and may give up before its failures are logged as an outage. The text is for operators:
// it has addresses and keys.
func (i *Incidents) Explain(err error) error {
	if err == nil {
		return nil
	}
	i.mu.Lock()
	defer i.mu.Unlock()
	for _, what := range slices.Sorted(maps.Keys(i.causes)) {
		if c := i.causes[what]; time.Since(c.at) < causeLife {
			err = fmt.Errorf("%w (last failure of %s: %s)", err, subject(what), c.text)
		}
	}
	return err
}

// Explain is Incidents.Explain for the driver's process.
func (d *Driver) Explain(err error) error { return d.log.incidents.Explain(err) }
