package status

import (
	"errors"
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"nova/prod/budget"
	"nova/prod/usage"
)

func TestStatusNamesWhatClientsWaitFor(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var meters budget.Meters
		meters.Of(budget.Reads).CountRefusal() // That is over a minute ago.
		before := meters.Counts()
		pool := budget.New(budget.Options{Size: 1, Meter: meters.Of(budget.Uploads)})
		pool.TryBorrow(t.Context(), 1, 1)
		if _, err := pool.Borrow(budget.Within(t.Context(), time.Second), 1, 1); !errors.Is(err, budget.ErrBusy) {
			t.Fatal(err)
		}
		after := meters.Counts()
		report := usage.Report{Waits: after.Since(&before)}
		u := usageOf(nil, []usage.Report{report, {}, report}, 1<<30)
		u.Revisions = 1
		problem := "requests are refused for lack of memory for uploads (2 in the last minute): raise --memory-mib, or add a server"
		if got := u.problems(&Config{}); !slices.Equal(got, []string{problem}) {
			t.Errorf("the problems are %q", got)
		}
		if got := (&Status{Usage: u}).usageLines(); !slices.Contains(got, usageLine{"waits a minute", "2 for memory for uploads, 1s on average (--memory-mib)"}) {
			t.Errorf("the lines are %q", got)
		}
	})
}
