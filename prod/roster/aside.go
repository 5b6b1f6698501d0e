package roster

import (
	"cmp"
	"fmt"
	"slices"
	"strings"
	"time"
)

// WhyAside says why the process should leave its work to the others, or returns "". Each reason is a
// comparison with a peer that goes on working, so an outage that hits all is none. others must be
// counted if the process is slow: it may then be unable to read the rows.
func (r *Roster) WhyAside(others Readiness) string {
	r.mu.Lock()
	failing, confirmed := r.self.Failing, r.confirmed >= confirmAfter
	r.mu.Unlock()
	if confirmed {
		return fmt.Sprintf("it cannot use the bucket %s, and another process can: check its network and its credentials", strings.Join(failing, " and "))
	}
	view := r.View()
	if view.Self.Slow && others.Sound > 0 {
		return "the metastore answers it slowly, and another server promptly: check its network and its load"
	}
	if rival := preferredRival(view.Self, view.Peers()); rival != nil {
		return fmt.Sprintf("requests cannot be forwarded between it and %s: check the network, --url, --peer-ca and --peer-name", rival.Name)
	}
	return ""
}

// preferredRival returns a server that stays in service and cannot exchange requests with self, or nil.
// Any server may lead a stream, so those in service must all reach each other. Every process picks the
// same ones from the same rows: in the order of preference, each that fits those before it. That order
// is by health (buckets, metastore, rivals, complaints), then favours those in service, then the oldest.
func preferredRival(self Process, peers []Process) *Process {
	all := append(slices.Clone(peers), self)
	apart := func(a, b Process) bool {
		return slices.Contains(a.Unreached, b.ID) || slices.Contains(b.Unreached, a.ID)
	}
	type rank struct{ slow, rivals, complaints, aside int }
	ranks := map[string]rank{}
	for _, m := range all {
		of := rank{aside: min(len(m.Aside), 1)}
		if m.Slow {
			of.slow = 1
		}
		for _, other := range all {
			if apart(m, other) {
				of.rivals++
			}
			if slices.Contains(other.Unreached, m.ID) { // A dead server does not complain, and so loses.
				of.complaints++
			}
		}
		ranks[m.ID] = of
	}
	slices.SortFunc(all, func(a, b Process) int {
		x, y := ranks[a.ID], ranks[b.ID]
		return cmp.Or(a.Lost-b.Lost, x.slow-y.slow, x.rivals-y.rivals, x.complaints-y.complaints, x.aside-y.aside,
			cmp.Compare(a.Started, b.Started), cmp.Compare(a.ID, b.ID))
	})
	var serving []Process
	for _, m := range all {
		if i := slices.IndexFunc(serving, func(s Process) bool { return apart(m, s) }); i < 0 {
			serving = append(serving, m)
		} else if m.ID == self.ID {
			return &serving[i]
		}
	}
	return nil
}

const (
	// settleFor is how long a reason must last. Meanwhile the others write what they have found.
	settleFor = 3 * time.Second
	// A process returns after firstReturn without a reason. That time doubles, up to longestReturn,
	// whenever it steps aside again within relapseWithin.
	firstReturn, longestReturn, relapseWithin = 5 * time.Second, 160 * time.Second, 5 * time.Minute
)

// Damper keeps a process from stepping aside and returning in quick turns. The zero value is ready.
type Damper struct {
	reason   string    // that is acted on
	agreed   time.Time // when a finding last agreed with it
	returned time.Time
	hold     time.Duration
}

// Next takes the latest result of WhyAside, and returns the one to act on. needed says that no other
// process does the work.
func (d *Damper) Next(now time.Time, found string, needed bool) string {
	wait := settleFor
	if d.reason != "" && !needed {
		wait = d.hold
	}
	switch {
	case (found == "") == (d.reason == ""): // Nothing changes but the reason's text.
	case now.Sub(d.agreed) < wait:
		return d.reason
	case found == "":
		d.returned = now
	case now.Sub(d.returned) < relapseWithin:
		d.hold = min(2*d.hold, longestReturn)
	default:
		d.hold = firstReturn
	}
	d.reason, d.agreed = found, now
	return found
}
