package mirror

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"log/slog"
	"slices"
	"sync"
	"time"

	"golang.org/x/time/rate"

	"nova/core"
	"nova/core/format"
	"nova/core/mirror"
	"nova/internal/human"
	"nova/internal/retry"
	"nova/prod/store"
)

// The defaults of Limits.CheckBytes. Reads of a bucket are billed.
const checkedInBucket, checkedInDirectory = 256 << 20, 4 << 30

// needsFullCheck reports whether all of a copy's objects are to be read back: it is small, or suspect.
func (t *target) needsFullCheck(items []core.Item) bool {
	most := int64(checkedInBucket)
	if t.isDirectory() {
		most = checkedInDirectory
	}
	return mirror.Fits(items, cmp.Or(t.limits.CheckBytes, most)) || mirror.Has(t.signs, mirror.SuspectPrefix)
}

// findDamaged reads objects, and returns the sorted keys of those that are damaged or gone. It calls
// progress, unless that is nil, after each.
func (s patientStore) findDamaged(ctx context.Context, items []core.Item, progress func(core.Item)) (damaged []string, err error) {
	var mu sync.Mutex
	err = each(ctx, items, func(ctx context.Context, item core.Item) error {
		_, err := s.load(ctx, item)
		if s.isDamage(ctx, err) {
			mu.Lock()
			damaged, err = append(damaged, item.Key), nil
			mu.Unlock()
		}
		if progress != nil {
			progress(item)
		}
		return err
	})
	slices.Sort(damaged)
	return damaged, err
}

// readBack reads the objects that a run will keep, or those that are due in a large copy. It returns the
// listing of the target without the ones that must be copied again.
func (c *copier) readBack(ctx context.Context, t *target, run mirror.Run, present, runs, chosen []core.Item) ([]core.Item, error) {
	inSource := make(map[string]core.Item, len(chosen))
	for _, item := range chosen {
		inSource[item.Key] = item
	}
	again := map[string]bool{}
	for _, key := range t.state.Misfits(present, runs, chosen) {
		again[key] = true
	}
	unread := slices.DeleteFunc(slices.Clone(present), func(item core.Item) bool {
		_, wanted := inSource[item.Key]
		_, known := c.known.Load(item.Key)
		return !wanted || known || again[item.Key]
	})
	due := unread
	if !t.needsFullCheck(unread) {
		due = t.state.Due(run, unread)
	}
	progress := func(item core.Item) {
		checked := c.checked.Add(1)
		c.progress.Do(func() { c.Log.Info("reading the copy back", "objects", checked) })
	}
	damaged, err := t.findDamaged(ctx, due, progress)
	if err == nil && len(due) < len(unread) && slices.ContainsFunc(damaged, func(key string) bool { return !slices.Contains(t.state.Damaged, key) }) {
		due = unread // New damage is seldom alone.
		damaged, err = t.findDamaged(ctx, due, progress)
	}
	if err != nil {
		return nil, err
	}
	c.Unchecked, c.damaged = len(unread)-len(due), nil
	hasSpared := false
	for _, item := range due {
		if _, found := slices.BinarySearch(damaged, item.Key); !found {
			c.known.Store(item.Key, true)
		} else if _, err := c.from.load(ctx, inSource[item.Key]); err == nil {
			again[item.Key] = true
		} else if c.spares(item.Key, err) {
			hasSpared = true
		} else if err := c.unlessAccepted(err); err != nil {
			return nil, err
		} else { // Each of the two may have records that the other lacks.
			c.damaged = append(c.damaged, item.Key)
		}
	}
	if hasSpared {
		return nil, errChanged
	}
	if len(again) > 0 {
		c.Log.Warn("objects of the copy are damaged, and are copied again: check its disk", "in", Shown(t.Place()), "objects", len(again))
	}
	c.Mended = max(c.Mended, len(again))
	return slices.DeleteFunc(present, func(item core.Item) bool { return again[item.Key] }), nil
}

// VerifyOptions are those of Verify.
type VerifyOptions struct {
	Quick          bool    // read only the newest backup, and compare the keys and sizes of the rest
	BytesPerSecond float64 // 0: no bound
	Limits         Limits
	Log            *slog.Logger
}

// Verdict is what Verify has found.
type Verdict struct {
	OK       bool     `json:"ok"`
	Place    string   `json:"copy"`
	Began    core.Ms  `json:"began_ms"` // of the last whole run; 0: none is known
	Objects  int      `json:"objects"`
	Bytes    int64    `json:"bytes"`
	Problems []string `json:"problems"`
}

// ErrNoCopy is the error of Verify for a store that holds no copy, or one that a server has taken.
var ErrNoCopy = errors.New("it holds no copy by nova backup copy, or a server has used it")

const wrongIdentity = "the object that names its cluster, nova/cluster, is missing or damaged"

// mostNamed bounds the damaged objects that a Verdict names.
const mostNamed = 100

// Verify reads a copy, without its source. It changes nothing, except that it marks a damaged copy which
// the next run would read back only in part.
func Verify(ctx context.Context, in store.Config, name core.Store, o VerifyOptions) (Verdict, error) {
	in.Log = o.Log
	found, place, err := Source{Config: in, Store: name}.clusters(ctx)
	switch {
	case err != nil:
		return Verdict{}, err
	case len(found) != 1:
		return Verdict{}, fmt.Errorf("%s: %w", place, ErrNoCopy)
	case found[0] == store.Unidentified(found[0].ID):
		return Verdict{Place: place, Problems: []string{wrongIdentity}}, nil
	}
	in.Cluster = found[0]
	s, err := Connect(in, name)
	if err != nil {
		return Verdict{}, err
	}
	defer s.Endpoint().Close()
	for try := 1; ; try++ {
		t, err := openTarget(ctx, patient(s, o.Limits, o.Log))
		if errors.Is(err, errDamaged) || err == nil && t.number == 0 && mirror.Has(t.signs, mirror.RunsPrefix) && !mirror.IsMarkedInUse(t.signs) {
			return Verdict{Place: s.Place(), Problems: []string{"the list of its objects, in " + mirror.StatesPrefix + ", is missing or damaged"}}, nil
		} else if err != nil {
			return Verdict{}, err
		} else if !t.isCopy() {
			return Verdict{}, fmt.Errorf("%s: %w", Shown(s.Place()), ErrNoCopy)
		}
		v, err := t.verify(ctx, in.Cluster, o)
		if err != nil || v.OK {
			return v, err
		}
		if _, err = t.checkOwn(ctx); !errors.Is(err, errOvertaken) || try == tries { // Otherwise a run has removed objects.
			return v, err
		}
	}
}

func (t *target) verify(ctx context.Context, named format.Cluster, o VerifyOptions) (v Verdict, err error) {
	v = Verdict{Place: t.Place(), Began: t.state.Whole.Began(), Objects: len(t.state.Objects), Problems: []string{}}
	problem := func(format string, args ...any) { v.Problems = append(v.Problems, fmt.Sprintf(format, args...)) }
	if t.state.Whole == "" {
		problem("no run of nova backup copy has finished there")
		return v, nil
	}
	present, err := t.listAll(ctx)
	if err != nil {
		return v, err
	}
	whole := t.state.Among(present)
	for _, item := range whole {
		v.Bytes += item.Size
	}
	if lacking := v.Objects - len(whole); lacking > 0 {
		problem("it lacks all or part of %s", human.Count(lacking, "object"))
	}
	damaged := t.state.Damaged
	if !o.Quick {
		if damaged, err = t.findDamaged(ctx, whole, o.pace(ctx, len(whole))); err != nil {
			return v, err
		}
	}
	for _, key := range damaged[:min(len(damaged), mostNamed)] {
		problem("%s is damaged", key)
	}
	if len(damaged) > mostNamed {
		problem("so are %d more objects", len(damaged)-mostNamed)
	}
	losses := mirror.NewLosses(whole)
	if backups := mirror.Backups(whole); len(backups) > 0 {
		manifest, err := t.visitBackup(ctx, whole, backups[len(backups)-1], losses.Take)
		if t.isDamage(ctx, err) {
			problem("its newest backup of the metastore cannot be read")
		} else if err != nil {
			return v, err
		} else if m, _ := format.DecodeMembership(manifest.Cluster); m.Cluster != named { // That object has no checksum.
			problem("%s", wrongIdentity)
		}
	}
	if n := len(losses.Keys); n > 0 {
		problem("it lacks records of %s, such as those in %s", human.Count(n, "stream"), losses.Keys[0])
	}
	v.OK = len(v.Problems) == 0
	// The start of a cluster reads no copy back, however small, so it learns of new damage only by this object.
	isNew := slices.ContainsFunc(damaged, func(key string) bool { return !slices.Contains(t.state.Damaged, key) })
	mayBeMissed := isNew || (len(damaged) > 0 && !t.needsFullCheck(whole))
	if mayBeMissed && !mirror.Has(t.signs, mirror.SuspectPrefix) {
		if _, err := t.create(ctx, mirror.SuspectPrefix+store.NewID(), ""); err != nil {
			problem("the damage cannot be recorded, so the next run or start may miss it: %v", err)
		}
	}
	return v, nil
}

// pace returns a function that logs the progress of a check, and keeps it to its rate.
func (o VerifyOptions) pace(ctx context.Context, objects int) func(core.Item) {
	var mu sync.Mutex
	var read, bytes int64
	began, progress := time.Now(), rate.Sometimes{Interval: 10 * time.Second}
	progress.Do(func() {})
	return func(item core.Item) {
		mu.Lock()
		read, bytes = read+1, bytes+item.Size
		progress.Do(func() { o.Log.Info("reading the copy", "objects", read, "of", objects) })
		seconds := float64(bytes) / o.BytesPerSecond
		mu.Unlock()
		if o.BytesPerSecond > 0 {
			_ = retry.Sleep(ctx, time.Duration(seconds*float64(time.Second))-time.Since(began)) // The next read notices the end.
		}
	}
}
