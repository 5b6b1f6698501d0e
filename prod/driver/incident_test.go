package driver

import (
	"bytes"
	"context"
	"errors"
	"log/slog"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"nova/core"
)

// An outage is two lines in the log, whatever the number of requests, of drivers, and of answers
// that come through by chance. A request that fails alone is none.
func TestAnOutageIsToldInTwoLines(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var text bytes.Buffer
		incidents := &Incidents{}
		logger := slog.New(slog.NewTextHandler(&text, nil))
		logs := []*limitedLog{newLimitedLog(logger, incidents), newLimitedLog(logger, incidents)}
		op, away := core.Stat(core.Obj{Store: "s", Key: "k"}), errors.New("no route to host")
		ask := func(seconds int, fails func(i int) bool) {
			for i := range seconds * 100 {
				r, err := core.Reply{}, error(nil)
				if fails(i) {
					r.Outcome, err = core.Unknown, away
				}
				logs[i%2].logReply(&op, r, err)
				time.Sleep(10 * time.Millisecond)
			}
		}
		lines := func(want ...string) {
			t.Helper()
			got := strings.Count(text.String(), "\n")
			for _, w := range want {
				if !strings.Contains(text.String(), w) {
					t.Errorf("nothing says %q", w)
				}
			}
			if got != len(want) {
				t.Errorf("%d lines, not %d:\n%s", got, len(want), &text)
			}
			text.Reset()
		}
		ask(10, func(i int) bool { return i%50 == 0 })
		lines()
		ask(60, func(i int) bool { return i%20 != 7 })
		lines("an outage begins: s does not answer")
		ask(10, func(int) bool { return false })
		lines("an outage is over: s is back")

		// The store answers reads, and refuses writes.
		write := core.Create(core.Obj{Store: "s", Key: "k"}, nil, 0)
		for range 100 {
			logs[0].logReply(&op, core.Reply{}, nil)
			logs[1].logReply(&write, core.Reply{Outcome: core.Refused}, errors.New("no right to write"))
		}
		if away := incidents.Away(); len(away) != 1 || away[0] != WritesTo("s") {
			t.Errorf("%q are away", away)
		}
		if !strings.Contains(text.String(), "an outage begins: s (writes) does not answer") {
			t.Errorf("nothing says that s takes no writes:\n%s", &text)
		}
		time.Sleep(backAfter)
		for range backRequests {
			logs[0].logReply(&write, core.Reply{Outcome: core.Exists}, nil)
		}
		if away := incidents.Away(); len(away) != 0 {
			t.Errorf("%q are away", away)
		}
		text.Reset()

		logs[0].logReply(&op, core.Reply{Outcome: core.Unknown}, context.Canceled) // a process that ends
		put := core.Txn(core.Put("k", "v"))
		for range 1000 {
			logs[0].logReply(&put, core.Reply{Outcome: core.NoSpace}, errors.New("no space"))
		}
		lines("the metastore has no space")
		time.Sleep(backAfter)
		for range backRequests {
			logs[0].logReply(&put, core.Reply{}, nil)
		}
		lines("the metastore's space is back")
	})
}

// During an outage writes expire before they are sent. Their refusal is no answer of the store.
func TestAnUnsentWriteHidesNoOutage(t *testing.T) {
	var incidents Incidents
	log, write := slog.New(slog.DiscardHandler), core.Create(core.Obj{Store: "s", Key: "k"}, nil, 0)
	read := core.Stat(core.Obj{Store: "s", Key: "k"})
	for range outageRequests {
		incidents.Hear(log, &read, unknown, errors.New("connection refused"))
		incidents.Hear(log, &write, core.Reply{Outcome: core.Refused}, ErrNotSent)
	}
	if away := incidents.Away(); len(away) != 1 || away[0] != "s" {
		t.Errorf("unavailable: %q, want the store", away)
	}
}
