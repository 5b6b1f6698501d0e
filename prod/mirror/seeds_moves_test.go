package mirror

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"
	"testing"
	"time"

	"pgregory.net/rapid"

	"nova/core/format"
	"nova/core/keys"
	"nova/core/mirror"
	"nova/internal/testkit/memstores"
	"nova/internal/testkit/steptest"
	"nova/prod/store"
)

// Stars start, stop, die, freeze and lose the metastore, between runs and during them. After each step the cluster tries
// to start on the copy. It may only if that has all records and nothing dead, and it must after the right order of a move.
func TestSeedsOfMoves(t *testing.T) {
	coverage := steptest.Cover(t, "a move")
	rapid.Check(t, steptest.Property(func(c *steptest.Case) {
		s := &moveSeed{commandSeed: &commandSeed{seed: newSeed(c)}}
		s.isBucket, s.limits = map[string]bool{"source": steptest.Pick(c, "from a bucket", true, false)}, Limits{}
		defer s.closeStores()
		s.start(0)
		s.work()
		steps := map[string]func(){"work": s.work, "stop": s.stop, "copy": s.copy, "damage": s.damageAndVerify}
		for range 8 {
			steps[steptest.Pick(c, "step", "copy", "stop", "work", "damage", "stop", "copy")]()
			s.closeStores()
			s.checkStart()
		}
		coverage.Event(c, "a move", s.isCurrent)
		if s.isCurrent {
			s.useCopy()
		}
	}))
}

type starState string

const running, stopped, killed, frozen starState = "running", "stopped", "killed", "frozen"

type moveSeed struct {
	*commandSeed
	stars     [2]starState // "": it has never run
	epochs    [2]uint64
	restores  uint32 // that have filled the metastore
	term      int64
	isWhole   bool // the last run has finished, and nothing was damaged since
	isCurrent bool // and no star has run since it began
}

func (s *moveSeed) isRunning() bool { return slices.Contains(s.stars[:], running) }

func putTerm(in *memstores.Directory, term int64, nonce string) {
	key := keys.TermObject(1, term)
	in.Objects[folder+key] = format.Seal(key, nonce)
}

func (s *moveSeed) takeTerm(in *memstores.Directory) {
	s.term++
	key := keys.TermObject(1+s.restores, s.term)
	in.Objects[folder+key] = format.Seal(key, "own")
}

func (s *moveSeed) start(star int) {
	s.takeTerm(s.source)
	s.stars[star], s.epochs[star] = running, uint64(s.term)
	s.source.Objects[folder+keys.ReadLease(fmt.Sprint("s-", star), 1, s.epochs[star], 80)] = ""
}

func (s *moveSeed) work() {
	star := steptest.Pick(s.Case, "star", 1, 0)
	if s.stars[star] == frozen { // It has lost its lease, and begins a new chain.
		s.server.writeLog()
	} else if s.stars[star] != running {
		s.start(star)
	}
	s.stars[star], s.isCurrent = running, false
	s.server.writeSlot()
	for range steptest.Pick(s.Case, "backups", 0, 3) {
		s.server.backUp()
	}
}

func (s *moveSeed) stop() {
	for star, state := range s.stars {
		if state == running {
			s.stars[star] = steptest.Pick(s.Case, "it is", stopped, running, stopped, frozen, killed, stopped)
		}
		if s.stars[star] == stopped {
			s.source.Objects[folder+keys.ReadLease(fmt.Sprint("s-", star), 1, s.epochs[star], 0)] = ""
		}
	}
}

func (s *moveSeed) copy() {
	time.Sleep(time.Millisecond)
	c := s.drawCommand([]string{"target write", "source list", "target delete", "source"}, "no event", "a start", "no event")
	wasStopped, seen := !s.isRunning(), steptest.Pick(s.Case, "the metastore shows", Inactive, ActivityUnknown, Inactive)
	isCutOff := s.isBucket["source"] && steptest.Pick(s.Case, "the stars are cut off", true, false)
	c.onStart = func() { s.start(0) }
	from := Source{Config: c.config(s.source), Store: "source"}
	from.Activity = func(context.Context) Activity {
		if seen == Inactive && s.isRunning() && !isCutOff {
			seen = Active
		}
		return seen
	}
	from.IsStopped = func(context.Context, format.Membership) bool {
		haveEnded := !slices.ContainsFunc(s.stars[:], func(is starState) bool { return is != stopped && is != "" })
		if seen == Active || (seen == Inactive && haveEnded) {
			s.Error("a run must not wait for an answer that it has")
		}
		return !s.isRunning()
	}
	to := Target{Place: "directory /target", Open: func(context.Context) (store.Config, error) { return c.config(s.target), nil }}
	_, err := Run(c.ctx, from, to, Options{Log: quiet})
	if err != nil && !c.mayFail() {
		s.Fatalf("a run fails without a fault: %v", err)
	}
	s.isWhole, s.isCurrent = err == nil, err == nil && wasStopped && !s.isRunning()
}

// damageAndVerify has the copy verified if no listing shows the damage.
func (s *moveSeed) damageAndVerify() {
	key := steptest.Pick(s.Case, "object", s.server.backups[len(s.server.backups)-1].needs(s.server.end)...)
	size := len(s.target.Objects[key])
	if !s.isWhole || size == 0 {
		return
	}
	s.isWhole, s.isCurrent = false, false
	s.damage(s.target.Objects, key, true)
	if len(s.target.Objects[key]) == size {
		s.Log(s.verify(s.target))
	}
}

// startsOn judges the check of a start, which may meet a fault, and reports whether it has passed.
func (s *moveSeed) startsOn(d *memstores.Directory, may, must, isCopy bool) bool {
	c, before := s.drawCommand([]string{d.Name, "meta"}, "no event", "no event", "no event"), maps.Clone(d.Objects)
	got, err := CheckStart(c.ctx, c.open(d), func(context.Context) (mirror.Progress, error) {
		if c.of == "meta" && c.event == "an outage" {
			c.left.Store(0)
			return mirror.Progress{}, steptest.ErrFault
		}
		return mirror.Progress{Generation: 1 + s.restores, Term: s.term, Nonce: "own", Logged: int64(1000 * s.server.end.logs)}, nil
	}, quiet)
	s.closeStores()
	switch isRefused := errors.Is(err, ErrIncomplete); {
	case err == nil && !may:
		s.Fatalf("no cluster may start on a bucket that may lack records: it is the %s, and the stars are %q", d.Name, s.stars)
	case err == nil && got != isCopy:
		s.Fatalf("a start must know whether its bucket is still a copy: it finds %t", got)
	case isRefused && must, err != nil && !isRefused && !c.mayFail():
		s.Fatalf("only an incomplete bucket may be refused, and as such: %v", err)
	case !maps.Equal(before, d.Objects):
		s.Fatal("the check of a start must change nothing")
	}
	return err == nil
}

func (s *moveSeed) checkStart() {
	if s.target.Objects[folder+"nova/cluster"] == "" || !s.startsOn(s.target, !s.isRunning(), s.isCurrent, true) {
		return
	}
	for _, key := range slices.Sorted(maps.Keys(s.server.written)) {
		isSwept := !s.server.live[key] && strings.HasPrefix(key, folder+keys.OwnPrefix)
		if s.target.Objects[key] != s.source.Objects[key] && !isSwept {
			s.Fatalf("a cluster must start only on a copy that has all that is live, and no dead records: %s differs", key)
		}
	}
}

// useCopy lets the cluster, its restore, a clone of its metastore or nobody run on the copy. Only the cluster's own
// bucket stays fit. The terms are those of earlier releases, which name no site.
func (s *moveSeed) useCopy() {
	user, isMarked := steptest.Pick(s.Case, "user", "the cluster", "a restore", "a rehearsal", "nobody"), steptest.Pick(s.Case, "marks it", true, false)
	home, other, receipt := s.source, s.target, mirror.Moved
	s.deniesNotes = steptest.Pick(s.Case, "the notes are denied", false, true)
	s.startsOn(home, true, true, false)
	switch user {
	case "the cluster":
		home, other = other, home
	case "a restore":
		home, other, receipt, s.restores, s.term = other, home, mirror.Restored, 1, 0
		home.Objects[folder+keys.GenerationObject(2)] = "an attempt"
	case "a rehearsal":
		putTerm(s.target, s.term+1, "of the clone")
	default:
		deleteUnder(s.target.Objects, mirror.StatesPrefix)
		s.startsOn(s.target, true, true, true)
	}
	for range 1 + s.Below("restarts", 2) {
		s.takeTerm(home)
	}
	if isMarked && user != "nobody" {
		if err := MarkTaken(s.Context(), s.calm().open(s.target), receipt); err != nil {
			s.Fatal(err)
		}
		s.closeStores()
	}
	s.startsOn(home, true, true, home == s.target && !isMarked)
	s.startsOn(other, false, false, false)
}
