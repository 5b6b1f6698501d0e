// Package conformance tests whether a store or a metastore behaves as Nova needs. Check is the work of nova bucket check.
package conformance

import (
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"log/slog"
	"slices"
	"strings"
	"sync"
	"time"

	"nova/core"
	"nova/core/format"
	"nova/internal/shipped"
	"nova/prod/store"
)

// Report is what a check has found. It holds no credentials.
type Report struct {
	Bucket    string    `json:"bucket"`
	Passed    bool      `json:"passed"`
	Needs     []Need    `json:"needs"`
	Warnings  []string  `json:"warnings"`
	Notes     []string  `json:"notes"`
	SkewMs    *core.Ms  `json:"skew_ms"` // how far the store's clock is ahead; null: it does not say
	Latencies []Latency `json:"latencies"`
	Command   string    `json:"command,omitempty"` // that starts a server there; the caller sets it
}

// Need is something that Nova relies on.
type Need struct {
	Name   string `json:"name"`
	Result Result `json:"result"`
	Cause  string `json:"cause,omitempty"`
}

// Result says whether a store meets a need.
type Result string

// The results.
const (
	OK     Result = "ok"
	Failed Result = "failed"
	Unused Result = "unused" // the store lacks it, and Nova does without
	// Unknown is no verdict: the store has given no definite answer in time. The check does not pass.
	Unknown Result = "unknown"
)

// undecided is the error of a need that the store's answers have neither shown nor refuted.
type undecided struct{ error }

func isUndecided(err error) bool {
	if errors.Is(err, store.ErrAbility) {
		return false
	}
	fault, ofStore := errors.AsType[*store.Fault](err)
	ranOut := errors.Is(err, context.DeadlineExceeded) || errors.Is(err, context.Canceled)
	return ranOut || (ofStore && fault.Unavailable()) || errors.As(err, new(undecided))
}

const (
	firstAnswerWithin = 30 * time.Second
	checkWithin       = 10 * time.Minute
	cleanUpWithin     = time.Minute
)

// qualification is one run. Its two stores are folders of the bucket, each with a cluster's object, so that
// requests take the same way as a server's. Their names are no ids, so no server takes them for clusters.
type qualification struct {
	config   store.Config
	bucket   store.Bucket
	plain    *store.Store // has the whole bucket
	stores   []*recorded
	clusters []format.Cluster // that the bucket holds

	mu     sync.Mutex // for the report's warnings and notes
	report Report
}

// Check writes under two new folders of a bucket, and removes them again, also when ctx ends. Its
// error is one of the configuration.
func Check(ctx context.Context, config store.Config, bucket string) (Report, error) {
	c := &qualification{config: config, bucket: store.Bucket{Name: bucket, Express: store.NamesDirectory(bucket)}}
	c.config.Log = slog.New(reporter{c})
	c.config.AllowUnsafeLifecycle = false // A check that passes says that Nova is safe there.
	var err error
	if c.plain, err = c.connect("bucket", format.Cluster{}); err != nil {
		return Report{}, err
	}
	defer c.plain.Endpoint().Close()
	c.report = Report{Bucket: c.plain.Place(), Passed: true, Warnings: []string{}, Notes: []string{}, Latencies: []Latency{}}
	if c.need("access to the bucket", c.prepare(ctx)) {
		c.examine(ctx)
	}
	if len(c.stores) > 0 {
		c.need("nothing is left behind", c.cleanUp(ctx))
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.report, nil
}

func (c *qualification) connect(name core.Store, owner format.Cluster) (*store.Store, error) {
	config := c.config
	config.Cluster = owner
	endpoint, err := store.Connect(config)
	if err != nil {
		return nil, err
	}
	return endpoint.Store(name, c.bucket)
}

// need records a result, and reports whether the need is met.
func (c *qualification) need(name string, err error) bool {
	n := Need{Name: name, Result: OK}
	switch {
	case errors.Is(err, store.ErrUploads):
		n.Result, n.Cause = Unused, "multipart uploads are missing or unsafe here, so Nova sends each object in one request"
	case isUndecided(err):
		n.Result, n.Cause = Unknown, err.Error()
		c.report.Passed = false
	case err != nil:
		n.Result, n.Cause = Failed, causeOf(err)
		c.report.Passed = false
	}
	c.report.Needs = append(c.report.Needs, n)
	return n.Result == OK || n.Result == Unused
}

// causeOf says why a need is not met.
func causeOf(err error) string {
	var ability interface{ Lack() string }
	if errors.As(err, &ability) {
		return ability.Lack()
	}
	return err.Error()
}

func (c *qualification) prepare(ctx context.Context) (err error) {
	c.clusters, err = c.plain.Clusters(ctx)
	if err != nil {
		return err
	}
	ctx, cancel := context.WithTimeout(ctx, firstAnswerWithin)
	defer cancel()
	for _, cluster := range c.clusters {
		c.config.Log.Info(fmt.Sprintf("the bucket holds %s: a server without its metastore needs --restore, or another prefix", cluster))
	}
	for _, name := range []core.Store{"first", "second"} {
		owner := format.Cluster{ID: "nova-check-" + strings.ToLower(rand.Text()), Name: "nova bucket check"}
		s, err := c.connect(name, owner)
		if err != nil {
			return err
		}
		c.stores = append(c.stores, &recorded{Store: s, folder: owner.ID + "/"})
		if err := s.WriteCluster(ctx, owner, format.Newest()); err != nil {
			return err
		}
	}
	return nil
}

func (c *qualification) examine(ctx context.Context) {
	ctx, cancel := context.WithTimeout(ctx, checkWithin)
	defer cancel()
	first := c.stores[0]
	for _, n := range first.Examine(ctx, c.clusters) {
		if n.Err != nil && !errors.Is(n.Err, store.ErrAbility) {
			n.Err = undecided{n.Err}
		}
		c.need(n.Name, n.Err)
	}
	if ahead, known := first.Endpoint().Skew(); known {
		c.report.SkewMs = &ahead
		c.need("clocks that agree", checkSkew(ahead))
	} else {
		c.config.Log.Warn("the store's answers have no date, so Nova cannot notice a wrong clock")
	}
	if c.report.Passed && c.need("the conformance cases", c.runCases(ctx)) {
		var err error
		if c.report.Latencies, err = measure(ctx, first); err != nil {
			c.need("a series of requests", err)
		}
	}
}

func checkSkew(ahead core.Ms) error {
	if most := shipped.Dials().Skew; max(ahead, -ahead) > most {
		return fmt.Errorf("the store's clock and this machine's differ by %d s, and %d s are allowed: synchronize both", max(ahead, -ahead)/1000, most/1000)
	}
	return nil
}

// cleanUp deletes what is known to be written, since listings may be faulty, and then what they show.
func (c *qualification) cleanUp(ctx context.Context) (failed error) {
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), cleanUpWithin)
	defer cancel()
	for _, s := range c.stores {
		s.Endpoint().Close()
		keys := append(s.written(), store.Reserved+"cluster", store.CopiesKey)
		for i := range keys {
			keys[i] = s.folder + keys[i]
		}
		if err := c.empty(ctx, s.folder, keys); err != nil {
			failed = errors.Join(failed, fmt.Errorf("delete the folder %s yourself: %w", s.folder, err))
		}
	}
	return failed
}

func (c *qualification) empty(ctx context.Context, folder string, keys []string) error {
	for range 3 {
		_, undeleted := c.plain.Delete(ctx, keys) // Who may not delete may have written nothing.
		left, err := c.plain.Do(ctx, core.List(c.plain.Name(), folder, "", 1000), nil)
		if len(left.Items) == 0 {
			return err
		} else if undeleted != nil {
			return undeleted
		}
		keys = nil
		for _, item := range left.Items {
			keys = append(keys, item.Key)
		}
	}
	return fmt.Errorf("%s is still listed", keys[0])
}

// reporter puts what the adapter logs into the report.
type reporter struct{ *qualification }

func (reporter) Enabled(_ context.Context, l slog.Level) bool { return l >= slog.LevelInfo }
func (r reporter) WithAttrs([]slog.Attr) slog.Handler         { return r }
func (r reporter) WithGroup(string) slog.Handler              { return r }

func (r reporter) Handle(_ context.Context, record slog.Record) error {
	r.mu.Lock()
	defer r.mu.Unlock()
	list := &r.report.Notes
	if record.Level >= slog.LevelWarn {
		list = &r.report.Warnings
	}
	if !slices.Contains(*list, record.Message) {
		*list = append(*list, record.Message)
	}
	return nil
}
