package mirror

import (
	"context"
	"errors"
	"log/slog"
	"maps"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"pgregory.net/rapid"

	"nova/core"
	"nova/core/format"
	"nova/core/keys"
	"nova/core/mirror"
	"nova/internal/testkit/memstores"
	"nova/internal/testkit/steptest"
	"nova/prod/store"
)

// A source in use is copied to a directory again and again, while runs are interrupted, the target fills up, and
// objects are damaged on both sides. From the first success on, the target restores all that preceded the last.
func TestSeedsOfCopies(t *testing.T) {
	coverage := steptest.Cover(t)
	rapid.Check(t, steptest.Property(func(c *steptest.Case) {
		s := newSeed(c)
		s.options = Options{
			SameDisk: steptest.Pick(c, "same disk", false, true), Volatile: steptest.Pick(c, "volatile", false, true),
			Flags: steptest.Pick(c, "flags", "", "--data data"), Limits: s.limits, Log: quiet,
		}
		steptest.Options(coverage, c, &s.options, "AcceptLoss", "PageKeys") // Each run draws the first, and only buckets have pages.
		c.Pauses(12, time.Millisecond, 8*time.Millisecond, 30*time.Millisecond, 100*time.Millisecond, 5*time.Second)
		c.Step("copy", 5, s.startCopy)
		c.Step("write a slot", 3, s.server.writeSlot)
		c.Step("back up", 3, s.server.backUp)
		c.Step("write the log", 2, s.server.writeLog)
		c.FaultsIn(3, []string{"target write", "target delete", "target", "source read", "source list", "source write", "source delete"},
			steptest.SlowRequest, steptest.SlowReply, steptest.LostRequest, steptest.LostReply)
		c.Step("interrupt", 1, func() { s.interrupt() })
		c.Step("rehearse a restore", 1, s.rehearse)
		c.Step("damage the target", steptest.Pick(c, "damage of the target", 0, 3), s.damageTarget)
		c.Step("damage the source", steptest.Pick(c, "damage of the source", 0, 2), s.damageSource)
		c.Step("fill the target", steptest.Pick(c, "lack of room", 0, 0, 1), func() {
			s.target.Room = len(s.target.Objects) + steptest.Pick(c, "room", 1000, 0, 1, 3)
		})
		c.Run(s.checkCopy)
		s.checkAtRest()
	}))
}

type seed struct {
	*steptest.Case
	server         modelServer
	source, target *memstores.Directory
	options        Options
	limits         Limits
	ahead          time.Duration // the clock of the next run
	running        bool
	interrupt      context.CancelFunc

	promised           moment            // when the last successful run began
	copied             map[string]string // the target after that run; nil: there was none
	inSource, inTarget map[string]bool   // damaged keys
	accepted           bool              // a run was told to accept the source's losses
}

var quiet = slog.New(slog.DiscardHandler)

func newSeed(c *steptest.Case) *seed {
	s := &seed{Case: c, inSource: map[string]bool{}, inTarget: map[string]bool{}, interrupt: func() {}}
	c.Latency = steptest.Pick(c, "latency", time.Microsecond, time.Millisecond)
	s.limits = Limits{PartBytes: steptest.Pick[int64](c, "part", 0, 0, 128), CheckBytes: steptest.Pick[int64](c, "read back", 0, 0, 1)}
	s.source = &memstores.Directory{Name: "source", Call: steptest.Caller[core.Reply](c), Objects: map[string]string{}}
	s.target = &memstores.Directory{Name: "target", Call: s.source.Call, Objects: map[string]string{}}
	s.server = modelServer{objects: s.source.Objects, live: map[string]bool{}, written: map[string]string{}}
	s.server.backUp()
	err := withStore(s.source, func(store *store.Store) error {
		return store.WriteCluster(c.Context(), seedCluster, format.Newest())
	})
	if err != nil {
		c.Fatal(err)
	}
	return s
}

func withStore(d *memstores.Directory, do func(*store.Store) error) error {
	store, err := Connect(store.Config{Backend: d, Cluster: seedCluster, Log: quiet}, "source")
	if err != nil {
		return err
	}
	defer store.Endpoint().Close()
	return do(store)
}

func (s *seed) copy(ctx context.Context, acceptLoss bool) (Result, error) {
	time.Sleep(time.Millisecond) // Runs are ordered by their milliseconds.
	to := Target{Place: "directory /target"}
	to.Open = func(context.Context) (store.Config, error) { return store.Config{Backend: s.target}, nil }
	from := Source{Config: store.Config{Backend: s.source}, Store: "source"}
	o := s.options
	o.AcceptLoss, o.Limits, o.Log, o.clockAhead = acceptLoss, s.limits, quiet, core.Ms(s.ahead.Milliseconds())
	r, err := Run(ctx, from, to, o)
	if err == nil && (r.SameDisk != o.SameDisk || r.Volatile != o.Volatile || r.StoppedIn != "" || r.Began > now()+o.clockAhead) {
		s.Errorf("a run must not report its copy as safer or newer than it is: %+v", r)
	}
	return r, err
}

func (s *seed) verify(d *memstores.Directory) (Verdict, error) {
	return Verify(context.Background(), store.Config{Backend: d}, "source", VerifyOptions{Limits: s.limits, Log: quiet})
}

func (s *seed) startCopy() {
	accepts := steptest.Pick(s.Case, "accept loss", false, false, false, false, true) && len(s.inSource) > 0
	if s.running { // A directory has a lock.
		return
	}
	ctx, cancel := context.WithCancel(s.Context())
	began, end := time.Now(), s.server.end
	s.running, s.interrupt, s.accepted = true, cancel, s.accepted || accepts
	s.Go(func() {
		result, err := s.copy(ctx, accepts)
		s.Lock()
		defer s.Unlock()
		s.Logf("the run ends with %+v, %v", result, err)
		s.running = false
		switch {
		case err == nil:
			s.promised, s.copied = end, maps.Clone(s.target.Objects)
			if s.limits.CheckBytes == 0 {
				clear(s.inTarget)
			}
		case ctx.Err() != nil, s.DisturbedSince(began), isFull(err) && s.target.Room > 0:
		case len(s.inSource) == 0 || !errors.Is(err, errDamaged):
			s.Errorf("a run fails without a fault: %v", err)
		}
	})
}

// damage changes a byte of an object, cuts it short, or deletes it.
func (s *seed) damage(store map[string]string, key string, mayDelete bool) {
	s.Logf("damaged: %s", key)
	switch text, how := store[key], steptest.Pick(s.Case, "by", "a wrong byte", "deletion", "truncation"); {
	case how == "deletion" && mayDelete:
		delete(store, key)
	case text == "":
	case how == "truncation":
		store[key] = text[:len(text)/2]
	default:
		at := (len(text) - 1) * s.Below("third", 4) / 3
		store[key] = text[:at] + string([]byte{text[at] + 1}) + text[at+1:]
	}
}

// damageTarget spares the marks of runs. A copy without its state and its mark may be of another history, and is refused.
func (s *seed) damageTarget() {
	if all := slices.Sorted(maps.Keys(s.target.Objects)); s.copied != nil && !s.running {
		key := all[s.Below("object", len(all))]
		s.inTarget[key] = true
		s.damage(s.target.Objects, key, !s.inSource[key] && !strings.HasPrefix(key, folder+mirror.RunsPrefix))
	}
}

// damageSource deletes only what the copy has: nothing shows that an object is missing on both sides.
func (s *seed) damageSource() {
	if steptest.Pick(s.Case, "put back", false, false, true) {
		s.server.putBack()
		return
	}
	all := slices.Sorted(maps.Keys(s.server.live))
	key := all[s.Below("object", len(all))]
	s.inSource[key] = true
	s.damage(s.source.Objects, key, s.copied[key] != "" && !s.inTarget[key] && !strings.HasPrefix(key, folder+keys.ManifestsPrefix))
}

func (s *seed) isAccepted(key string) bool { return s.accepted && s.inSource[key] }

// checkCopy requires that the target has a whole copy at every moment, but for the damage that the seed has done.
func (s *seed) checkCopy() {
	var lacks []string
	for _, b := range slices.Backward(s.server.backups) {
		key := s.server.lacking(s.target.Objects, &b, s.promised, func(key string) bool { return s.inTarget[key] || s.isAccepted(key) })
		if key == "" || s.copied == nil {
			return
		}
		lacks = append(lacks, key)
	}
	s.Fatalf("no backup in the target reaches %+v: they lack %q", s.promised, lacks)
}

// rehearse verifies and takes the target as a crash would leave it now.
func (s *seed) rehearse() {
	if s.copied == nil {
		return
	}
	var mu sync.Mutex
	clone := &memstores.Directory{Name: "target", Objects: maps.Clone(s.target.Objects)}
	clone.Call = func(_ context.Context, _ string, effect func() core.Reply) (core.Reply, error) {
		mu.Lock()
		defer mu.Unlock()
		return effect(), nil
	}
	promised, isIntact := s.promised, len(s.inTarget) == 0 && !s.accepted
	s.Go(func() {
		verdict, unverified := s.verify(clone)
		refusal := withStore(clone, takeIfWhole)
		s.Lock()
		defer s.Unlock()
		_, taken := clone.Objects[folder+mirror.TakenKey]
		if isIntact && !verdict.OK || verdict.OK && (refusal != nil || !taken) {
			s.Errorf("the copy is intact: %t; verified: %+v, %v; taken: %t, %v", isIntact, verdict, unverified, taken, refusal)
		} else if taken && (verdict.OK || s.limits.CheckBytes == 0) {
			s.checkTaken(clone.Objects, promised)
		}
	})
}

// takeIfWhole does what a restore does without --accept-loss.
func takeIfWhole(store *store.Store) error {
	if _, began, err := Look(context.Background(), store); began == 0 {
		return err
	}
	return Take(context.Background(), store, false, "")
}

// checkTaken requires that the newest backup restores, with no gap before any slot or log object.
func (s *seed) checkTaken(store map[string]string, until moment) {
	for n := range max(s.server.end.slots, s.server.end.logs) {
		if store[folder+slotKey(n)] != "" {
			until.slots = max(until.slots, n+1)
		}
		if store[folder+logKey(n)] != "" {
			until.logs = max(until.logs, n+1)
		}
	}
	for _, b := range slices.Backward(s.server.backups) {
		if _, exists := store[b.objects[0]]; exists {
			if key := s.server.lacking(store, &b, until, s.isAccepted); key != "" {
				s.Errorf("a copy is taken whose %s is missing or damaged", key)
			}
			return
		}
	}
	s.Error("a copy is taken that has no backup")
}

// checkAtRest requires that one run mends all that a check has found, and leaves nothing dead behind.
func (s *seed) checkAtRest() {
	s.Locked(func() {
		s.server.putBack()
		s.target.Room = 0
	})
	verdict, unverified := s.verify(s.target)
	if _, err := s.copy(s.Context(), false); err != nil {
		s.Fatalf("at rest, a run fails: %v\nafter the verdict %+v, %v", err, verdict, unverified)
	}
	s.Locked(func() {
		for key, text := range s.server.written {
			if got, exists := s.target.Objects[key]; exists != s.server.live[key] || exists && got != text {
				s.Fatalf("at rest, %s is live: %t, and the copy has %q\nafter the verdict %+v, %v",
					key, s.server.live[key], got, verdict, unverified)
			}
		}
		s.promised, s.copied, s.inTarget, s.accepted = s.server.end, s.target.Objects, nil, false
		s.rehearse()
	})
	s.AwaitClients()
}
