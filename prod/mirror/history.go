package mirror

import (
	"cmp"
	"context"
	"crypto/sha256"
	"encoding/json"
	"errors"
	"fmt"
	"slices"
	"strings"
	"sync"
	"time"

	"nova/core"
	"nova/core/mirror"
	"nova/prod/store"
)

// Done describes a whole copy.
type Done struct {
	To       string  `json:"to"`
	Began    core.Ms `json:"began_ms"` // the copy has everything that was acknowledged before
	SameDisk bool    `json:"same_disk"`
	Volatile bool    `json:"volatile,omitempty"`
	Lossy    bool    `json:"lossy,omitempty"` // it lacks something that the source has lost
	Objects  int     `json:"objects"`
	Bytes    int64   `json:"bytes"`
	// StoppedIn is the key of the source's last term, if the cluster was stopped.
	StoppedIn string `json:"stopped_in,omitempty"`
}

// Failure describes the last run to a target, which has failed.
type Failure struct {
	To    string  `json:"to"`
	At    core.Ms `json:"at_ms"`
	Why   string  `json:"why"`
	Full  bool    `json:"full,omitempty"`  // the target had no room
	Unfit bool    `json:"unfit,omitempty"` // the target has failed its probe
}

const (
	failureLife = core.Ms(2 * 24 * 60 * 60 * 1000) // then its target counts as given up
	mostRecords = 64                               // that are read of each kind
	mostWhy     = 1000                             // characters
)

// History is what a source knows of its copies. Both lists begin with the newest.
type History struct {
	Copies []Done
	// Failures has each target whose last run has failed within two days. If a target never had a copy, and is
	// neither full nor unfit, any later copy ends its failure, since its name may have been mistyped.
	Failures []Failure
}

// ReadHistory reads what runs have recorded in their source.
func ReadHistory(ctx context.Context, s *store.Store) (History, error) {
	listed, err := patientStore{Store: s}.listOwn(ctx, mirror.Prefix)
	if err != nil {
		return History{}, err
	}
	return patientStore{Store: s}.history(ctx, listed)
}

func (s patientStore) history(ctx context.Context, listed []core.Item) (h History, err error) {
	if h.Copies, err = readRecords[Done](ctx, s, listed, mirror.DonePrefix); err != nil {
		return h, err
	}
	slices.SortFunc(h.Copies, func(a, b Done) int { return cmp.Or(cmp.Compare(b.Began, a.Began), cmp.Compare(a.To, b.To)) })
	failures, err := readRecords[Failure](ctx, s, listed, mirror.FailedPrefix)
	slices.SortFunc(failures, func(a, b Failure) int { return cmp.Or(cmp.Compare(b.At, a.At), cmp.Compare(a.To, b.To)) })
	for _, f := range failures {
		if h.stands(f) && h.failureOf(f.To).At == 0 {
			h.Failures = append(h.Failures, f)
		}
	}
	return h, err
}

// stands reports whether neither time nor a later copy has ended a failure.
func (h History) stands(f Failure) bool {
	later := h.lastTo(f.To)
	if !f.Full && !f.Unfit {
		later = cmp.Or(later, h.last())
	}
	return now()-f.At < failureLife && later.Began <= f.At
}

// readRecords passes over a record that is damaged, or that a later run has replaced.
func readRecords[T Done | Failure](ctx context.Context, s patientStore, listed []core.Item, prefix string) (records []T, err error) {
	listed = slices.DeleteFunc(slices.Clone(listed), func(item core.Item) bool { return !strings.HasPrefix(item.Key, prefix) })
	var mu sync.Mutex
	err = each(ctx, listed[max(len(listed)-mostRecords, 0):], func(ctx context.Context, item core.Item) error {
		var record T
		val, err := s.unseal(ctx, listed, item.Key)
		if errors.Is(err, errGone) || errors.Is(err, errDamaged) {
			return nil
		} else if err == nil && json.Unmarshal([]byte(val), &record) == nil {
			mu.Lock()
			defer mu.Unlock()
			records = append(records, record)
		}
		return err
	})
	return records, err
}

// first returns the first element that fits, or the zero value.
func first[T Done | Failure](all []T, fits func(T) bool) (found T) {
	if i := slices.IndexFunc(all, fits); i >= 0 {
		found = all[i]
	}
	return found
}

func (h History) last() Done { return first(h.Copies, func(Done) bool { return true }) }

func (h History) lastTo(place string) Done {
	return first(h.Copies, func(d Done) bool { return d.To == place })
}

func (h History) failureOf(place string) Failure {
	return first(h.Failures, func(f Failure) bool { return f.To == place })
}

// Newest returns the newest whole copy, preferably one that would outlive the source, or the zero value.
func (h History) Newest() Done {
	return cmp.Or(first(h.Copies, func(d Done) bool { return !d.SameDisk && !d.Volatile }), h.last())
}

func now() core.Ms { return core.Ms(time.Now().UnixMilli()) }

// failureSuffix ends the keys of a target's failures.
func failureSuffix(place string) string {
	sum := sha256.Sum256([]byte(place))
	return fmt.Sprintf("-%x", sum[:8])
}

// recordFailure also works after an interrupt, and does not wait long.
func (c *copier) recordFailure(ctx context.Context, failure error) {
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), 10*time.Second)
	defer cancel()
	f := Failure{To: c.place, At: now(), Why: fmt.Sprintf("%.*s", mostWhy, failure.Error()), Full: isFull(failure), Unfit: errors.Is(failure, store.ErrAbility)}
	key := mirror.FailedPrefix + string(mirror.NewRun(f.At, store.NewID())) + failureSuffix(c.place)
	if err := createSealed(ctx, c.from, key, f); err != nil {
		c.Log.Warn("the failure cannot be recorded, so nova status will not show it", "err", err)
		return
	}
	_ = c.forgetFailures(ctx, key) // The next run tries again.
}

// forgetFailures deletes the records of this target's failures, and those that have expired.
func (c *copier) forgetFailures(ctx context.Context, except string) error {
	listed, err := c.from.listOwn(ctx, mirror.FailedPrefix)
	return cmp.Or(err, c.from.delete(ctx, slices.DeleteFunc(keysUnder(listed, mirror.FailedPrefix), func(key string) bool {
		at := mirror.Run(strings.TrimPrefix(key, mirror.FailedPrefix)).Began()
		return key == except || !strings.HasSuffix(key, failureSuffix(c.place)) && now()-at < failureLife
	})...))
}

// forget deletes the source's objects of a run that the target no longer names.
func (c *copier) forget(ctx context.Context, run mirror.Run) error {
	if run == "" {
		return nil
	}
	return c.from.delete(ctx, mirror.DonePrefix+string(run), mirror.RunsPrefix+string(run))
}
