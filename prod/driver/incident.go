package driver

import (
	"cmp"
	"context"
	"errors"
	"log/slog"
	"slices"
	"sync"
	"time"

	"nova/core"
	"nova/internal/remedy"
)

// Incidents tells an outage in two lines, whatever the number of requests that fail: one when a
// store or etcd goes away, and one when it is back. The drivers of a process share one, so that
// each outage is told once. The zero value is ready.
type Incidents struct {
	mu     sync.Mutex
	all    map[string]*incident
	causes map[string]cause // of the last failure of each store, and of etcd

	failing failingObjects
}

// incident is what has not answered lately, and when.
type incident struct {
	away       bool
	unanswered int64 // since it last answered as it should
	answered   int   // in a row, since the last request that was not
	first      time.Time
	last       time.Time // request without an answer
}

const (
	// A request that fails now and then is no outage: so many in a row are, or fewer in so long
	// a time.
	outageRequests = 10
	outageFewer    = 3
	outageAfter    = time.Second
	// An outage is over when so many requests in a row were answered, and none failed for so long.
	backRequests = 3
	backAfter    = 2 * time.Second
)

// The names under which etcd can go away. A store goes by its own name.
const (
	MetastoreAnswers = "etcd"
	MetastoreSpace   = "etcd-space"
)

// DescribeOutage says what it means that a name is in Away.
func DescribeOutage(what string) string {
	if what == MetastoreSpace {
		return "the metastore is full"
	}
	return subject(what) + " does not answer"
}

// subject is for sentences. The names themselves are labels of a metric, also on PostgreSQL.
func subject(what string) string {
	return cmp.Or(map[string]string{MetastoreAnswers: "the metastore", MetastoreSpace: "the metastore's space"}[what], what)
}

// Hear takes note of one answer. It reports whether nobody needs to be told of the answer by
// itself.
func (i *Incidents) Hear(log *slog.Logger, op *core.Op, r core.Reply, err error) (told bool) {
	what := string(op.Store)
	if op.IsMeta() {
		what = MetastoreAnswers
	} else if what == "" || errors.Is(err, ErrNotSent) {
		return false
	}
	i.noteCause(what, r, err)
	if bringsBytes(op) && r.Val == "" { // else the store refused nothing
		defer i.hearWrite(log, op, r, err)
	}
	switch {
	case r.Outcome == core.NoSpace:
		i.answer(log, what)
		return i.fail(log, MetastoreSpace, op, err)
	case r.Outcome != core.Unknown:
		i.answer(log, what)
		if puts(op) && (r.Outcome == core.OK || r.Outcome == core.Conflict) { // space is asked for before anything is compared
			i.answer(log, MetastoreSpace)
		}
	case errors.Is(err, context.Canceled): // whoever asked has ended
		return true
	case err != nil:
		return i.fail(log, what, op, err)
	}
	return false
}

// WritesTo is the name under which the writes to a store go away. They can fail while reads are
// answered: without space, or without the right to write.
func WritesTo(store string) string { return store + " (writes)" }

// bringsBytes reports whether an operation puts bytes into a store. Deletes say nothing of that: they
// succeed also where there is no space.
func bringsBytes(op *core.Op) bool {
	switch op.Kind {
	case core.KCreate, core.KCreateUpload, core.KUploadPart, core.KCopyPart, core.KComplete:
		return true
	}
	return false
}

// hearWrite takes note of the answer to a write.
func (i *Incidents) hearWrite(log *slog.Logger, op *core.Op, r core.Reply, err error) {
	store := string(op.Store)
	switch {
	case errors.Is(err, context.Canceled):
	case r.Outcome == core.Refused || r.Outcome == core.Unknown && err != nil:
		if !slices.Contains(i.Away(), store) { // else that says it all
			i.fail(log, WritesTo(store), op, err)
		}
	case r.Outcome != core.Unknown:
		i.answer(log, WritesTo(store))
	}
}

// puts reports whether a transaction needs space.
func puts(op *core.Op) bool {
	return slices.ContainsFunc(op.Txn, func(w core.Write) bool { return isPut(w) || w.Verb == core.VPutLeased })
}

func (i *Incidents) fail(log *slog.Logger, what string, op *core.Op, err error) (told bool) {
	i.mu.Lock()
	defer i.mu.Unlock()
	if i.all == nil {
		i.all = map[string]*incident{}
	}
	x := i.all[what]
	if x == nil {
		x = &incident{first: time.Now()}
		i.all[what] = x
	}
	x.last = time.Now()
	x.unanswered, x.answered = x.unanswered+1, 0
	if !x.away && (x.unanswered >= outageRequests || x.unanswered >= outageFewer && x.last.Sub(x.first) >= outageAfter) {
		x.away = true
		if what == MetastoreSpace {
			log.Error("the metastore has no space: work that writes to it waits", "advice", remedy.MakeRoom, "requests", x.unanswered, "err", err)
		} else {
			if !op.IsMeta() { // A quiet store may have been asked for nothing but one failing object.
				log = log.With("key", op.Key)
			}
			log.Error("an outage begins: "+DescribeOutage(what), "of", what, "requests", x.unanswered, "since", x.first.Format(time.RFC3339), "err", err)
		}
	}
	return true
}

func (i *Incidents) answer(log *slog.Logger, what string) {
	i.mu.Lock()
	defer i.mu.Unlock()
	x := i.all[what]
	if x == nil {
		return
	}
	if !x.away {
		delete(i.all, what)
		return
	}
	if x.answered++; x.answered >= backRequests && time.Since(x.last) >= backAfter {
		delete(i.all, what)
		log.Warn("an outage is over: "+subject(what)+" is back", "of", what, "requests", x.unanswered, "lasted", x.last.Sub(x.first).Round(time.Second).String())
	}
}

// Forget ends the outages of a store that is retired.
func (i *Incidents) Forget(store core.Store) {
	i.mu.Lock()
	defer i.mu.Unlock()
	delete(i.all, string(store))
	delete(i.all, WritesTo(string(store)))
	delete(i.failing.waiting, string(store))
	delete(i.failing.waiting, WritesTo(string(store)))
}

// Away lists what is away now.
func (i *Incidents) Away() (all []string) {
	i.mu.Lock()
	defer i.mu.Unlock()
	for what, x := range i.all {
		if x.away {
			all = append(all, what)
		}
	}
	return all
}
