package salvage

import (
	"context"
	"log/slog"
	"strings"
	"testing"
	"time"

	"pgregory.net/rapid"

	"nova/core"
	"nova/core/format"
	"nova/core/keys"
	"nova/internal/testkit/memstores"
	"nova/internal/testkit/steptest"
	"nova/prod/driver"
)

// Repairs run beside damage, trims and duties, and fail or are interrupted anywhere. None makes a readable record
// unreadable, gives up one that has a copy, or leaves an object without a watcher.
//
// Spec F4, L14.
func TestSeedsOfRepairs(t *testing.T) {
	coverage := steptest.Cover(t)
	rapid.Check(t, steptest.Property(func(c *steptest.Case) {
		s := newSeed(c)
		s.coverage = coverage
		watch := steptest.NewWatch(c, s.driver, "Incidents", "limitedLog", "hedger.debt", "boundedStore.outages", "uplink.window")
		c.Pauses(10, time.Millisecond, 4*time.Millisecond, 10*time.Millisecond, 30*time.Millisecond, 10*time.Second)
		c.Step("repair", 5, func() { s.repair(steptest.Pick(c, "by", s.commands...)) })
		c.Step("damage", 3, s.damage)
		c.Step("scrub", 3, s.scrub)
		c.Faults(4, "a open", "meta write", "a write", "b open", "a read", "b", "a list", "meta read")
		c.Delays(2, "a write")
		c.Step("audit", 2, s.audit)
		c.Step("put back", 1, s.putBack)
		c.Step("interrupt", 1, func() { s.interrupt() })
		c.Step("trim", c.Below("trims", 2), func() {
			s.watermark = min(s.watermark+1, firstOf(len(s.chunks)))
			s.write(core.Put(keys.Trim(1), format.EncodeNumber(s.watermark)))
			s.Disturb()
		})
		c.Run(s.checkInvariants)
		s.checkAtRest()
		watch.CheckAsNew(s.driver)
	}))
}

type command string

const (
	mend        command = "mend"
	dropDamaged command = "mend, and drop damaged bytes"
	dryRun      command = "dry run"
	rebuild     command = "rebuild"
	acceptLoss  command = "rebuild, and accept loss"
)

type seed struct {
	*steptest.Case
	coverage *steptest.Coverage
	env      core.Env
	meta     *memstores.Table
	stores   [2]*memstores.Directory
	driver   *driver.Driver
	commands []command

	chunks    []chunkState // after the last step
	watermark uint64
	checked   map[format.Entry]bool
	deleted   map[string]string // settled objects that the operator may put back
	unwatched map[string]bool   // objects that the seed itself has left without a watcher
	given     map[command]bool
	running   command
	interrupt context.CancelFunc
}

func wallClock() core.Ms { return core.Ms(time.Now().UnixMilli()) }

func newSeed(c *steptest.Case) *seed {
	s := &seed{
		Case: c, env: core.Env{Dials: core.SpecDials(), Generation: 1, Process: "p"}, interrupt: func() {},
		checked: map[format.Entry]bool{}, deleted: map[string]string{}, unwatched: map[string]bool{}, given: map[command]bool{},
		commands: []command{mend, dryRun, dropDamaged, rebuild, acceptLoss}[:2+c.Below("commands", 4)],
	}
	c.Latency = steptest.Pick(c, "latency", 0, time.Millisecond)
	s.env.Dials.EntriesPerRow = steptest.Pick(c, "entries of a row", 64, 2)
	s.env.Stores.ByClass[core.Standard] = []core.Store{"a", "b"}
	s.meta = memstores.NewTable(&s.env.Dials, s.call)
	for i, name := range []string{"a", "b"} {
		s.stores[i] = &memstores.Directory{Name: name, Call: s.call, Objects: map[string]string{}}
	}
	s.drawStream()
	s.chunks = s.readStream()
	var err error
	s.driver, err = driver.New(driver.Options{
		Dials: s.env.Dials, Meta: s.meta, Stores: map[core.Store]driver.ObjectStore{"a": s.stores[0], "b": s.stores[1]},
		Tries: 1 + c.Below("repetitions", 2), Now: wallClock, Log: slog.New(slog.DiscardHandler),
	})
	if err != nil {
		c.Fatal(err)
	}
	c.Cleanup(s.driver.Close)
	return s
}

func (s *seed) call(ctx context.Context, name string, effect func() core.Reply) (core.Reply, error) {
	s.Locked(func() {
		if s.running == dryRun && strings.Contains(name, " write ") || strings.Contains(name, " delete ") {
			s.Errorf("%s sends: %s", s.running, name)
		}
	})
	return steptest.Call(ctx, s.Case, name, effect)
}

func (s *seed) damage() {
	n := s.Below("chunk", len(s.chunks))
	store, key := s.home(), s.chunks[n].object
	how := steptest.Pick(s.Case, "by", "deletion", "a wrong byte", "a wrong byte in a slot")
	if how == "a wrong byte in a slot" {
		store, key = s.stores[s.Below("store", 2)].Objects, slotOf(n)
	}
	switch object, exists := store[key]; {
	case !exists:
	case how == "deletion":
		s.deleted[key] = object
		delete(store, key)
	default:
		store[key] = strings.Replace(object, textOf(n), strings.ToUpper(textOf(n)), 1)
	}
	s.chunks = s.readStream()
	s.Disturb()
}

// putBack waits for the end of a repair and of its late requests, as the operator does.
func (s *seed) putBack() {
	if s.running != "" || s.DisturbedSince(time.Now()) {
		return
	}
	for key, object := range s.deleted {
		s.home()[key], s.unwatched[key] = object, true
	}
	clear(s.deleted)
	s.chunks = s.readStream()
	s.scrub()
}

func (s *seed) repair(how command) {
	if s.running != "" {
		return
	}
	var hopeless uint64 // records
	for n, c := range s.chunks {
		if s.isLive(n) && c.absent && !c.entry.Lost && !s.isInSlot(n) {
			hopeless += firstOf(n+1) - max(firstOf(n), s.watermark)
		}
	}
	ctx, cancel := context.WithCancel(s.Context())
	began, isRebuild := time.Now(), how == rebuild || how == acceptLoss
	s.running, s.interrupt, s.given[how] = how, cancel, true
	s.Go(func() {
		c := Cluster{Meta: s.meta, Driver: s.driver, Env: &s.env, Stores: s.env.Stores.ByClass[core.Standard], Now: wallClock}
		var loss Loss
		var err error
		if isRebuild {
			err = c.Rebuild(ctx, how == acceptLoss, &loss)
		} else {
			o := MendOptions{DryRun: how == dryRun, DropDamaged: how != mend}
			steptest.Options(s.coverage, s.Case, &o)
			err = c.Mend(ctx, o, &loss)
		}
		s.Lock()
		defer s.Unlock()
		s.Logf("%s: %+v, %v", how, loss, err)
		s.running = ""
		isRight := (err != nil) == (how == rebuild && hopeless > 0) && (!isRebuild || loss.Records == hopeless)
		if !isRight && ctx.Err() == nil && !s.DisturbedSince(began) {
			s.Errorf("%d missing records are in no slot, and %q reports %+v, %v", hopeless, how, loss, err)
		}
	})
}

func (s *seed) checkInvariants() {
	before := s.chunks
	s.chunks = s.readStream()
	for n, c := range s.chunks {
		switch {
		case !s.isLive(n):
		case before[n].readable && !c.readable:
			s.Fatalf("chunk %d could be read from %s, and now has %+v", n, before[n].object, c.entry)
		case c.entry.Lost && (!s.given[acceptLoss] || s.isInSlot(n)):
			s.Fatalf("chunk %d is given up; a slot has it: %t", n, s.isInSlot(n))
		case c.absent && !before[n].absent && !s.given[dropDamaged]:
			s.Fatalf("the damaged bytes of chunk %d are dropped", n)
		}
	}
	markers := s.rows("due/", "due0")
	for key := range s.home() {
		if !strings.HasPrefix(key, "data/") || s.hasRef(key) || s.unwatched[key] {
			continue
		}
		if object, err := keys.ParseSettled(key); err != nil || watchers(markers, object) == nil {
			s.Fatalf("nothing watches %s: %v", key, err)
		}
	}
}

// checkAtRest requires that one repair brings back all that slots have. With short rows, it may leave a damaged object as it is.
func (s *seed) checkAtRest() {
	time.Sleep(time.Minute)
	s.Locked(func() {
		s.scrub()
		s.repair(dropDamaged)
	})
	s.AwaitClients()
	s.Lock()
	defer s.Unlock()
	s.checkInvariants()
	for n, c := range s.chunks {
		if s.isLive(n) && s.isInSlot(n) && !c.readable && (c.absent || s.env.Dials.EntriesPerRow > len(s.chunks)) {
			s.Fatalf("at rest, a slot has chunk %d, which cannot be read from %+v", n, c.entry)
		}
	}
}
