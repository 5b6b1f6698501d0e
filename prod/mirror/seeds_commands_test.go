package mirror

import (
	"context"
	"errors"
	"maps"
	"math/rand/v2"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"pgregory.net/rapid"

	"nova/core"
	"nova/core/backup"
	"nova/core/format"
	"nova/core/keys"
	"nova/core/mirror"
	"nova/core/plan"
	"nova/internal/testkit/memstores"
	"nova/internal/testkit/steptest"
	"nova/prod/store"
)

// A copy between buckets or directories is made, meets an obstacle, and is verified and taken. At any request of each
// command a store fails, the source moves on, or a rival runs. A success is true, and a failure leaves the copy whole.
func TestSeedsOfCommands(t *testing.T) {
	rapid.Check(t, steptest.Property(func(c *steptest.Case) {
		s := &commandSeed{seed: newSeed(c), isBucket: map[string]bool{}, noOverwrites: steptest.Pick(c, "no overwrites", false, true)}
		s.isBucket["source"] = steptest.Pick(c, "from a bucket", true, false)
		s.isBucket["target"] = steptest.Pick(c, "to a bucket", true, false)
		s.limits.PageKeys = steptest.Pick(c, "page", 0, 3)
		defer s.closeStores()
		for range 3 {
			for range c.Below("changes", 6) {
				[]func(){s.server.writeSlot, s.server.writeLog, s.server.backUp}[c.Below("change", 3)]()
			}
			if steptest.Pick(c, "obstacle", false, true) {
				s.copyWithObstacle()
			} else {
				s.copyBesideEvent()
			}
		}
		s.damageCopy()
		s.verifyAndTake()
	}))
}

type commandSeed struct {
	*seed
	isBucket     map[string]bool
	noOverwrites bool
	deniesNotes  bool // for good, which excuses no failure
	opened       []*store.Store
}

// closeStores ends their background requests, so that the seed may change objects without the mutex.
func (s *commandSeed) closeStores() {
	for _, store := range s.opened {
		store.Endpoint().Close()
	}
	s.opened = nil
	synctest.Wait()
}

// command is one process. Its event comes before one of the requests that have a prefix.
type command struct {
	*commandSeed
	ctx       context.Context
	interrupt context.CancelFunc
	event, of string
	isStopped bool // the source's server
	onStart   func()
	left      atomic.Int64
}

var failures = []string{"refusals", "an outage", "an interrupt", "no event"}

func (s *commandSeed) calm() *command { return &command{commandSeed: s, ctx: s.Context()} }

func (s *commandSeed) drawCommand(requests []string, events ...string) *command {
	c := &command{commandSeed: s, event: steptest.Pick(s.Case, "event", append(events, failures...)...)}
	c.ctx, c.interrupt = context.WithCancel(s.Context())
	c.of = steptest.Pick(s.Case, "before", requests...)
	c.left.Store(int64(1 + s.Below("request", 4) + 4*s.Below("fours", 4)))
	return c
}

func (c *command) met(events ...string) bool {
	return c.left.Load() <= 0 && slices.Contains(events, c.event)
}
func (c *command) mayFail() bool { return c.met(failures[:3]...) }

func (c *command) call(ctx context.Context, name string, effect func() core.Reply) (reply core.Reply, err error) {
	left := int64(1)
	isOfGuard := strings.HasSuffix(name, "/nova/cluster") // That may outlive its command.
	if strings.HasPrefix(strings.Replace(name, " open ", " read ", 1), c.of) && !isOfGuard {
		left = c.left.Add(-1)
	}
	switch {
	case left <= 0 && c.event == "refusals", c.deniesNotes && strings.Contains(name, " open "+folder+mirror.DonePrefix):
		return reply, memstores.ErrForbidden
	case left <= 0 && c.event == "an outage":
		return reply, steptest.ErrFault
	case left == 0 && c.event == "an interrupt":
		c.interrupt()
	case left == 0 && c.event == "a start":
		c.Locked(c.onStart)
	case left == 0 && c.event == "a cut":
		c.Locked(func() {
			c.source.Objects[folder+keys.Slot("idle", 2, 0)] = c.server.written[folder+slotKey(0)]
			key, head := logKey(c.server.end.logs), format.ChainHead{State: format.ChainSettled, Cut: 1}
			c.source.Objects[folder+key] = sealChange(key, keys.ChainHead("idle", 2), head.Encode())
		})
	case left == 0 && c.event == "a purge":
		c.Locked(func() {
			end := c.server.end
			key, head := logKey(end.logs), format.ChainHead{State: format.ChainSettled, Cut: uint64(end.slots)}
			c.source.Objects[folder+key] = sealChange(key, keys.ChainHead("s", 1), head.Encode())
			delete(c.source.Objects, folder+slotKey(end.slots))
		})
	case left == 0 && c.event == "a lost reply":
		err = steptest.ErrFault
	case left == 0 && (c.event == "backups" || c.event == "a rival"):
		c.Locked(func() {
			for range backup.Retained {
				c.server.writeSlot()
				c.server.backUp()
			}
			c.server.writeSlot()
			c.server.writeLog()
		})
		if c.event == "a rival" {
			c.Logf("the rival before %q ends with %v", name, c.calm().copy(false))
		}
	}
	if ctx.Err() != nil {
		return reply, ctx.Err()
	}
	c.Locked(func() { reply = effect() })
	return reply, err
}

func (c *command) config(d *memstores.Directory) store.Config {
	view := &memstores.Directory{Name: d.Name, Objects: d.Objects, Call: c.call}
	if c.isBucket[d.Name] {
		return store.Config{Cloud: memstores.Bucket{Of: view, NoOverwrites: c.noOverwrites}, Log: quiet}
	}
	return store.Config{Backend: view, Log: quiet}
}

func (c *command) open(d *memstores.Directory) *store.Store {
	config := c.config(d)
	config.Cluster = seedCluster
	store, err := Connect(config, "source")
	if err != nil {
		c.Fatal(err)
	}
	c.Locked(func() { c.opened = append(c.opened, store) })
	return store
}

// copy promises all that precedes a success, unless that has reported a loss.
func (c *command) copy(acceptLoss bool) (err error) {
	time.Sleep(time.Millisecond)
	end, o, target := c.server.end, Options{AcceptLoss: acceptLoss, Limits: c.limits, Log: quiet}, c.open(c.target)
	var result Result
	if c.isBucket["target"] { // Its probe would need HTTP.
		result, err = Copy(c.ctx, c.open(c.source), target, o)
	} else {
		to := Target{Place: target.Place(), Empty: len(c.target.Objects) == 0}
		to.Open = func(context.Context) (store.Config, error) { return c.config(c.target), c.ctx.Err() }
		isStopped := func(context.Context, format.Membership) bool { return c.isStopped }
		result, err = Run(c.ctx, Source{Config: c.config(c.source), Store: "source", IsStopped: isStopped}, to, o)
	}
	c.Lock()
	defer c.Unlock()
	c.Logf("a run ends with %+v, %v", result, err)
	if err == nil && !result.Lossy {
		c.promised, c.copied = moment{max(end.slots, c.promised.slots), max(end.logs, c.promised.logs)}, c.target.Objects
		if c.limits.CheckBytes == 0 {
			clear(c.inTarget)
		}
	}
	return err
}

var requestsOfCopies = []string{"source list", "target write", "target list", "source read", "target read", "target delete", "source"}

func (s *commandSeed) copyBesideEvent() {
	defer s.closeStores()
	events := []string{"backups", "a lost reply"}
	if !s.damageCopy() && s.isBucket["target"] && len(s.inTarget) == 0 { // A directory has a lock.
		events = slices.Insert(events, 0, "a rival")
	}
	c, began := s.drawCommand(requestsOfCopies, events...), now()
	err := c.copy(false)
	if err != nil && !c.mayFail() && !c.met("a rival") {
		s.Fatalf("a run fails: %v", err)
	}
	s.checkCopy()
	states := slices.DeleteFunc(slices.Collect(maps.Keys(s.target.Objects)), func(key string) bool {
		return !strings.HasPrefix(key, folder+mirror.StatesPrefix)
	})
	if c.met("a rival") && len(states) != 1 {
		s.Fatalf("two rivals leave the states %q", states)
	}
	h, unread := ReadHistory(s.Context(), s.calm().open(s.source))
	if unread != nil || err == nil && !c.met("a rival") && (h.Newest().Began < began || len(h.Failures) > 0) ||
		err != nil && c.mayFail() && strings.HasPrefix(c.of, "target") && len(h.Failures) == 0 {
		s.Fatalf("the history is %+v, %v", h, unread)
	}
}

// damageCopy may damage an object that the newest backup needs.
func (s *commandSeed) damageCopy() bool {
	key := steptest.Pick(s.Case, "object", s.server.backups[len(s.server.backups)-1].needs(s.server.end)...)
	if s.copied == nil || s.target.Objects[key] == "" || !steptest.Pick(s.Case, "is damaged", false, true) {
		return false
	}
	s.inTarget[key] = true
	s.damage(s.target.Objects, key, true)
	return true
}

func deleteUnder(objects map[string]string, prefix string) {
	maps.DeleteFunc(objects, func(key, _ string) bool { return strings.HasPrefix(key, folder+prefix) })
}

// copyWithObstacle undoes the obstacle and the run afterwards.
func (s *commandSeed) copyWithObstacle() {
	for range modelPipeline + 1 {
		s.server.writeSlot()
	}
	s.server.writeLog()
	source, target, saved := s.source.Objects, s.target.Objects, *s.seed
	defer func(oldSource, oldTarget map[string]string, damaged map[string]bool) {
		clear(source)
		clear(target)
		maps.Copy(source, oldSource)
		maps.Copy(target, oldTarget)
		s.promised, s.copied, s.inTarget = saved.promised, saved.copied, damaged
	}(maps.Clone(source), maps.Clone(target), maps.Clone(s.inTarget))

	obstacles := []string{"a gap", "a lost object", "a late slot", "a lost slot below a cut", "a damaged spare", "another cluster",
		"a crash", "a gap in a new chain", "no backup", "a cut meanwhile", "a vanished copy", "an older source", "a taken copy",
		"a restored source", "a source that is a copy", "an inherited copy", "a lost end", "a lost state", "a purged fence"}
	n := rand.New(rand.NewPCG(rapid.Uint64().Draw(s.T, "obstacle"), uint64(len(source)))).IntN(len(obstacles)) // evenly
	obstacle, spare := obstacles[n], folder+plan.ObjectOf("b", 2, &s.server.entries[0]).Key()
	source[spare] = s.server.written[folder+slotKey(0)]
	if end := s.server.end.slots; obstacle == "a purged fence" {
		source[folder+slotKey(end)] = format.EncodeFence("s", 1, uint64(end))
	}
	if n >= slices.Index(obstacles, "a vanished copy") || obstacle == "a damaged spare" {
		if err := s.calm().copy(false); err != nil {
			s.Fatal(err)
		}
	}
	s.closeStores()
	c, promised := s.drawCommand(requestsOfCopies, "no event", "no event"), s.promised
	accepts, gap := steptest.Pick(s.Case, "accept loss", false, true), folder+slotKey(s.server.end.slots-1-modelPipeline)
	succeeds, isLoss, newest := false, false, s.server.backups[len(s.server.backups)-1]
	c.isStopped = steptest.Pick(s.Case, "no server runs", true, false) && !s.isBucket["target"] // Copy cannot ask.
	switch obstacle {
	case "a gap":
		delete(source, gap)
		succeeds, isLoss = accepts, true
	case "a crash": // Only the last of the slots in flight has landed, and a settlement has begun.
		s.server.crash(1, uint64(s.server.end.slots+modelPipeline-1))
		succeeds, isLoss = accepts || c.isStopped, !c.isStopped
	case "a gap in a new chain": // Only the log has its pipeline, and so tells a crash from a loss.
		pipeline, beyond := steptest.Pick[uint32](s.Case, "pipeline", 4, 2), steptest.Pick[uint32](s.Case, "slots beyond it", 0, 0, 1)
		s.server.beginChain(3, pipeline)
		s.server.crash(3, uint64(pipeline-1+beyond))
		isLoss = beyond > 0 || !c.isStopped
		succeeds = accepts || !isLoss
	case "a late slot": // It was not acknowledged when the run began.
		delete(source, gap)
		defer time.AfterFunc(gapWait/2, func() { s.Locked(s.server.putBack) }).Stop()
		succeeds = true
	case "a lost slot below a cut":
		delete(source, folder+slotKey(s.server.end.slots-1))
		key, head := logKey(s.server.end.logs), format.ChainHead{State: format.ChainSettled, Cut: uint64(s.server.end.slots)}
		source[folder+key] = sealChange(key, keys.ChainHead("s", 1), head.Encode())
		succeeds, isLoss = accepts, true
	case "a lost object":
		delete(source, newest.objects[2])
		succeeds, isLoss = accepts, true
	case "a damaged spare":
		s.damage(source, spare, false)
		s.damage(target, spare, true)
		succeeds = true
	case "a cut meanwhile":
		c.event, c.of, succeeds = "a cut", "source list "+folder+keys.LogsPrefix, true
		c.left.Store(int64(1 + s.Below("listing", 2)))
	case "a purged fence": // The copy has it, and its chain is cut during the listings.
		c.event, c.of, succeeds = "a purge", "source list "+folder+keys.SlotsPrefix, true
		c.left.Store(int64(1 + s.Below("listing", 3)))
	case "a lost end": // Only the copy shows that it existed.
		delete(source, folder+steptest.Pick(s.Case, "of", slotKey(s.server.end.slots-1), logKey(s.server.end.logs-1)))
		succeeds, isLoss = accepts, true
	case "a lost state":
		deleteUnder(target, mirror.StatesPrefix)
		deleteUnder(target, mirror.TargetKey)
		succeeds = true
	case "an inherited copy": // The source is a rehearsal, and the copy is that of its original.
		deleteUnder(source, mirror.DonePrefix)
		source[folder+mirror.TakenKey], source[folder+keys.Backup{Generation: 2, Rev: 1, Began: now()}.Manifest()] = "", ""
		accepts = false
	case "another cluster":
		target[strings.Repeat("b", 32)+"/"+slotKey(0)] = "its records"
	case "no backup":
		deleteUnder(source, keys.ManifestsPrefix)
	case "a vanished copy":
		clear(target)
		s.copied, succeeds = nil, accepts
	case "an older source":
		deleteUnder(source, mirror.Prefix)
	case "a taken copy":
		target[folder+steptest.Pick(s.Case, "sign", mirror.TakenKey, mirror.MovesPrefix+"x")] = ""
	case "a restored source": // It has made this copy itself.
		source[folder+mirror.TakenKey], succeeds = "", true
	case "a source that is a copy":
		clear(source)
		maps.Copy(source, target)
	}
	before := maps.Clone(target)
	err := c.copy(accepts)
	s.closeStores()
	switch {
	case err == nil && !succeeds, err != nil && !c.mayFail() && (succeeds || isLoss && !errors.Is(err, ErrLoss)):
		s.Fatalf("with %s, a run ends with %v", obstacle, err)
	case obstacle == "an inherited copy" && !c.mayFail() && !errors.Is(err, errInherited):
		s.Fatalf("an inherited copy gets %v", err)
	case !succeeds && !isLoss && !maps.Equal(before, target):
		s.Fatalf("with %s, a run changes the target", obstacle)
	case isLoss && s.promised != promised:
		s.Fatalf("with %s, a run reports no loss", obstacle)
	case obstacle == "a late slot":
		s.promised = saved.promised
	}
	if !isLoss || !accepts {
		s.checkCopy()
	}
}

func (s *commandSeed) verifyAndTake() {
	requests := []string{"target list", "target", "target read"}
	c, isIntact := s.drawCommand(requests, "a rival"), s.copied != nil && len(s.inTarget) == 0
	o := VerifyOptions{Quick: steptest.Pick(s.Case, "quick", false, true), Limits: s.limits, Log: quiet}
	verdict, err := Verify(c.ctx, c.config(s.target), "source", o)
	if isIntact && !verdict.OK && (err == nil || !c.mayFail()) {
		s.Fatalf("an intact copy gets %+v, %v", verdict, err)
	}
	if s.copied == nil || steptest.Pick(s.Case, "loses its state", false, false, false, true, false) {
		s.takeRemains()
		return
	}
	isChecked := verdict.OK && !o.Quick && !c.met("a rival")
	c = s.drawCommand(append(requests, "target write", "target delete"), "a lost reply")
	c.left.Store(min(c.left.Load(), steptest.Pick[int64](s.Case, "at most", 16, 1, 2)))
	accepts, before := steptest.Pick(s.Case, "accept loss", false, true), maps.Clone(s.target.Objects)
	err = Take(c.ctx, c.open(s.target), accepts, "")
	if err != nil && c.mayFail() {
		s.checkCopy()
		err = Take(s.Context(), s.calm().open(s.target), accepts, "")
	}
	s.checkCopy()
	switch {
	case err != nil && (accepts || isIntact || isChecked || !maps.Equal(before, s.target.Objects)):
		s.Fatalf("the copy is not taken: %v", err)
	case err != nil:
		return
	case !accepts || isIntact || isChecked:
		s.checkTaken(s.target.Objects, s.promised)
	}
	before = maps.Clone(s.target.Objects)
	_, err = Verify(s.Context(), s.calm().config(s.target), "source", o)
	if !errors.Is(err, ErrNoCopy) || s.calm().copy(true) == nil || !maps.Equal(before, s.target.Objects) {
		s.Fatalf("a store that was taken still counts as a copy: %v", err)
	}
}

// takeRemains requires that a copy which is not known to be whole loses nothing when it is taken.
func (s *commandSeed) takeRemains() {
	s.closeStores()
	store, before := s.calm().open(s.target), maps.Clone(s.target.Objects)
	if s.copied != nil {
		deleteUnder(s.target.Objects, mirror.StatesPrefix)
		if Take(s.Context(), store, false, "") == nil {
			s.Fatal("a copy without its state is taken")
		}
	}
	if isCopy, began, _ := Look(s.Context(), store); !isCopy || began > 0 { // The first run has failed early, or late.
		return
	}
	err := Take(s.Context(), store, true, "")
	for key := range s.server.written {
		if err != nil || before[key] != s.target.Objects[key] {
			s.Fatalf("%s is gone, or the rest is not taken: %v", key, err)
		}
	}
}
