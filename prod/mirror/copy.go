// Package mirror copies the objects of a running cluster to a directory or a bucket, checks such a copy,
// and hands it to a server. core/mirror decides what is copied and removed.
package mirror

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"log/slog"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"golang.org/x/time/rate"

	"nova/core"
	"nova/core/format"
	"nova/core/mirror"
	"nova/internal/sizes"
	"nova/prod/store"
)

const (
	mostObjects = 5_000_000 // keeps a state below format.MaxSealed
	mostRuns    = 30
)

// Options are those of Run.
type Options struct {
	// AcceptLoss copies a source with missing or damaged objects. It also lets a run begin anew where a
	// copy has vanished, and go on with a copy that another server has made.
	AcceptLoss bool
	SameDisk   bool   // the target is on the source's disk, or in its bucket
	Volatile   bool   // the target does not outlive its machine or container
	Flags      string // lead another command to the source, such as "--data data"; may be empty
	Limits     Limits
	Log        *slog.Logger

	clockAhead core.Ms // only tests set it
}

// Result is what Run has done.
type Result struct {
	Done
	Added      int64 `json:"added"`
	AddedBytes int64 `json:"added_bytes"`
	Removed    int   `json:"removed"`
	Mended     int   `json:"mended"`    // objects that were damaged in the copy
	Unchecked  int   `json:"unchecked"` // objects of earlier runs that were not read back
	// Unconfirmed says that no metastore has shown the source to be its bucket. If the cluster has left the
	// source, the copy lacks what was acknowledged since.
	Unconfirmed bool `json:"unconfirmed,omitempty"`
}

// Copy is Run for a target that is open, and that the caller has probed. Both stores must be of endpoints with the source's cluster.
func Copy(ctx context.Context, from, to *store.Store, o Options) (Result, error) {
	c := newCopier(from, to.Place(), o)
	return c.recorded(ctx, Source{}, func(m format.Membership) error { return c.copy(ctx, m, to, nil) })
}

type copier struct {
	Options
	Result
	from, to patientStore
	place    string // of the target
	history  History
	wasCopy  bool // the source has been a copy itself
	rebuilt  bool // the target's state is of mirror.Rebuild

	hasEarlier bool                  // the target has a copy to keep, or a part of one
	incomplete error                 // with which the run ends, once it has copied the rest
	gaps       []string              // the slots that have not appeared
	askStopped func() bool           // see Source.IsStopped
	isStopped  func() bool           // its answer at the first gap
	isSpare    func(key string) bool // see mirror.Losses.IsSpare
	spared     sync.Map              // the keys of such objects that are damaged

	activity   func(context.Context) Activity // see Source.Activity
	wasStopped bool                           // the cluster, after firstTerm was listed
	firstTerm  string

	listedChains  chainStarts // nil until the listings of a run have been too slow
	goneMeanwhile []core.Item // see mirror.Listings.GoneMeanwhile

	known                      sync.Map // the keys that this command has written, or read back intact
	added, addedBytes, checked atomic.Int64
	lossy                      atomic.Bool
	progress                   rate.Sometimes
	vanished                   sync.Once

	mu      sync.Mutex
	damaged []string // see mirror.State.Damaged
}

func newCopier(from *store.Store, place string, o Options) *copier {
	c := &copier{Options: o, from: patient(from, o.Limits, o.Log), place: place, progress: rate.Sometimes{Interval: 10 * time.Second}}
	c.progress.Do(func() {})
	c.askStopped = func() bool { return false }
	c.isStopped = sync.OnceValue(func() bool { return c.askStopped() })
	return c
}

// command spells another command that works on the source.
func (c *copier) command(name string) string {
	return "nova " + name + " " + cmp.Or(c.Flags, "with the cluster's flags")
}

// recorded checks the source, does the work, and records a failure.
func (c *copier) recorded(ctx context.Context, from Source, work func(format.Membership) error) (Result, error) {
	source, err := c.from.check(ctx, Request{Use: mirror.ToCopy, Progress: from.progress})
	if err != nil {
		return Result{}, err
	} else if source.Decide() == mirror.Unused {
		return Result{}, fmt.Errorf("%s is itself a copy: any tool can copy its files", Shown(c.from.Place()))
	}
	c.wasCopy, c.Unconfirmed = mirror.Has(source.Listed, mirror.TakenKey), !from.IsOwn && !source.IsConfirmed()
	var m format.Membership
	c.history, err = c.from.history(ctx, source.Listed)
	if err == nil {
		m, err = c.membership(ctx)
	}
	if err == nil {
		err = work(m)
	}
	if err != nil && ctx.Err() != nil {
		err = fmt.Errorf("the copy was interrupted: %w", err)
	} else if isFull(err) && !errors.As(err, new(*lackOfRoom)) {
		err = fmt.Errorf("%w: give it more room", err)
	}
	if err != nil && !errors.Is(err, errOvertaken) { // The other run records its own end.
		c.recordFailure(ctx, err)
	}
	c.Added, c.AddedBytes = c.added.Load(), c.addedBytes.Load()
	return c.Result, err
}

var errChanged = errors.New("the source changes faster than it is copied")

// copy begins again whenever the source has deleted something that it still needs. Each such run copies
// only what is new, and so is shorter than the one before.
func (c *copier) copy(ctx context.Context, m format.Membership, to *store.Store, probe targetProbe) error {
	c.to, c.place = patient(to, c.Limits, c.Log), to.Place()
	if err := c.prepare(ctx, m, probe); err != nil {
		return err
	}
	if err := c.noteStop(ctx); err != nil {
		return err
	}
	for n := 1; ; n++ {
		err := c.run(ctx)
		if !errors.Is(err, errGone) && !errors.Is(err, errChanged) {
			return err
		}
		if n == mostRuns {
			return fmt.Errorf("%w: try again, choose a faster target, or give the server a longer --backup-every. The last of %d attempts: %w",
				errChanged, n, err)
		}
	}
}

func (c *copier) run(ctx context.Context) error {
	t, present, runs, err := c.admit(ctx)
	if err != nil {
		return err
	}
	c.hasEarlier = len(t.state.Objects) > 0 || slices.ContainsFunc(present, func(item core.Item) bool { return mirror.Copied(item.Key) })
	c.incomplete = nil
	run := mirror.NextRun(now()+c.clockAhead, store.NewID(), runs)
	chosen, recent, err := c.choose(ctx)
	if err != nil {
		return err
	}
	if present, err = c.readBack(ctx, t, run, present, runs, chosen); err != nil {
		return err
	}
	earlier, plan := t.state, t.state.Plan(run, present, runs, chosen)
	if err := c.checkRemovals(ctx, plan.Removals(), chosen, recent); err != nil {
		return err
	}
	if err := c.checkLog(ctx, recent); err != nil {
		return err
	}
	if err := c.checkSlots(ctx, chosen, recent); err != nil {
		return err
	}
	plan.After.Stopped = c.wasStopped && mirror.NewestTerm(chosen) == c.firstTerm
	addedBefore := c.addedBytes.Load()
	if err := c.transfer(ctx, t, &plan); isFull(err) {
		return &lackOfRoom{Shown(c.place), bytesOf(plan.Add, plan.Last) - (c.addedBytes.Load() - addedBefore), plan.Bytes, bytesOf(earlier.Among(present)), err}
	} else if err != nil {
		return err
	}
	c.Done = Done{
		To: c.place, Began: run.Began(), SameDisk: c.SameDisk, Volatile: c.Volatile, Lossy: c.lossy.Load(),
		Objects: len(plan.After.Objects), Bytes: plan.Bytes,
	}
	if plan.After.Stopped {
		c.StoppedIn = c.firstTerm
	}
	if c.Done.SameDisk {
		c.Log.Warn("the copy is on the server's own file system, or in its own bucket, and would be lost with it: is the other disk mounted?", "in", Shown(c.place))
	}
	c.Removed = len(plan.Remove)
	return errors.Join(createSealed(ctx, c.from, mirror.DonePrefix+string(run), c.Done), c.forget(ctx, earlier.Whole), c.forgetFailures(ctx, ""),
		t.remove(ctx, append(plan.Remove, keysUnder(t.signs, mirror.SuspectPrefix)...)), c.incomplete)
}

// transfer performs a plan, until the new copy is whole.
func (c *copier) transfer(ctx context.Context, t *target, plan *mirror.Plan) error {
	if c.rebuilt { // That run may be another target's.
		plan.Before.Overtaken = ""
	}
	if err := t.discard(ctx, plan.Discard); err != nil {
		return err
	}
	if err := c.forgetOvertaken(ctx, t, plan.Resumes); err != nil {
		return err
	}
	mark := core.Item{Key: plan.Before.Pending.Mark()}
	if _, err := c.from.create(ctx, mark.Key, ""); isFull(err) {
		return fmt.Errorf("nothing is copied, because the source is full, and each run leaves a small record there: make room in %s (%s)", c.from.Place(), err.Error())
	} else if err != nil {
		return err
	}
	if err := t.advance(ctx, plan.Before); err != nil {
		if isFull(err) && t.isDirectory() && t.state.Pending != plan.Before.Pending { // No state names the run, so nobody else would delete its mark.
			_ = c.forget(ctx, plan.Before.Pending)
		}
		return err
	}
	t.abortUploads(ctx)
	if !mirror.Has(t.signs, mirror.TargetKey) {
		if _, err := t.create(ctx, mirror.TargetKey, ""); err != nil {
			return err
		}
	}
	others := slices.DeleteFunc(slices.Clone(plan.Add), func(item core.Item) bool { return item == mark })
	for _, items := range [][]core.Item{{mark}, others, plan.Last} {
		if err := c.add(ctx, t, items); err != nil {
			return err
		}
	}
	if err := c.forget(ctx, plan.Before.Overtaken); err != nil { // The target has this run's mark now, which is newer.
		return err
	}
	plan.After.Damaged = c.damaged
	return t.advance(ctx, plan.After)
}

// forgetOvertaken deletes the mark of the run that the next state no longer names. The mark may still reach the
// target, so that first gets the one of the run's successor.
func (c *copier) forgetOvertaken(ctx context.Context, t *target, successor mirror.Run) error {
	if t.state.Overtaken != "" && successor != "" {
		if _, err := t.create(ctx, successor.Mark(), ""); err != nil {
			return err
		}
	}
	return c.forget(ctx, t.state.Overtaken)
}

// add copies objects. It goes on behind one that is gone, so that the next run has less to do.
func (c *copier) add(ctx context.Context, t *target, items []core.Item) error {
	var gone atomic.Bool
	for batch := range slices.Chunk(items, sizes.Limit(page, 5)) {
		if _, err := t.checkOwn(ctx); err != nil {
			return err
		}
		if err := each(ctx, batch, func(ctx context.Context, item core.Item) error {
			err := c.addOne(ctx, t, item)
			if errors.Is(err, errGone) {
				gone.Store(true)
				return nil
			}
			return err
		}); err != nil {
			return err
		}
	}
	if gone.Load() {
		return errChanged
	}
	return nil
}

func (c *copier) addOne(ctx context.Context, t *target, item core.Item) error {
	object, damage := c.from.load(ctx, item)
	if c.spares(item.Key, damage) {
		return errGone
	}
	if err := c.unlessAccepted(damage); err != nil {
		return err
	}
	if err := t.put(ctx, &object); err != nil {
		return err
	}
	if damage == nil {
		c.known.Store(item.Key, true)
	} else {
		c.mu.Lock()
		c.damaged = append(c.damaged, item.Key)
		c.mu.Unlock()
	}
	objects, bytes := c.added.Add(1), c.addedBytes.Add(item.Size)
	c.progress.Do(func() { c.Log.Info("copying", "objects", objects, "mib", bytes>>20) })
	return nil
}

// lackOfRoom is the error of a run whose target is full. Its sizes are bytes.
type lackOfRoom struct {
	place                   string
	missing, alone, earlier int64
	cause                   error
}

func (l *lackOfRoom) Unwrap() error { return l.cause }

func (l *lackOfRoom) Error() string {
	mib := func(bytes int64) int64 { return bytes>>20 + 1 }
	text := fmt.Sprintf("%s is full: the run needs about %d MiB more. Give it that room, or copy to a larger place", l.place, mib(l.missing))
	if l.earlier > 0 {
		text += fmt.Sprintf(". The earlier copy of %d MiB is kept until the new one is whole, which alone takes %d MiB. If you can do without a copy meanwhile, remove the earlier one and run this command again",
			mib(l.earlier), mib(l.alone))
	}
	return fmt.Sprintf("%s (%v)", text, l.cause)
}

func bytesOf(lists ...[]core.Item) (sum int64) {
	for _, item := range slices.Concat(lists...) {
		sum += item.Size
	}
	return sum
}
