package seeds

import (
	"cmp"
	"context"
	"fmt"
	"maps"
	"math"
	"slices"
	"strings"
	"time"

	"pgregory.net/rapid"

	"nova/core"
	"nova/core/keys"
	"nova/internal/retry"
	"nova/internal/testkit/steptest"
	"nova/prod/cluster"
	"nova/prod/star"
)

// command is one run of an operator's command. It judges the result, and returns the errors that only a fault explains.
type command func(context.Context) error

type faultKind string

const (
	interruption faultKind = "interruption"
	lostRequest  faultKind = "lost request"
	lostReply    faultKind = "lost reply"
	stall        faultKind = "stall"     // no answer comes
	rejection    faultKind = "rejection" // a bucket denies access, or the metastore is full
)

// commandFault begins at one request of a command. It then hits those whose names have the same first words.
type commandFault struct {
	kind               faultKind
	after, words, most int
	prefix             string // "": it has not begun
	interrupt          context.CancelFunc
}

// hits reports whether the next request of a name would fail.
func (f *commandFault) hits(name string) bool {
	return f.prefix != "" && f.most > 0 && strings.HasPrefix(name, f.prefix)
}

func (s *clusterSeed) drawFault(requests int) commandFault {
	return commandFault{
		kind:  oneOf(s, "fault", lostRequest, lostRequest, lostRequest, interruption, lostReply, rejection),
		after: s.below("after requests", requests),
		words: 1 + s.below("words", 3), most: oneOf(s, "for requests", math.MaxInt, math.MaxInt, math.MaxInt, 1),
	}
}

// lastingFault hits all requests of one verb for some keys of the first bucket.
// Nothing interrupts the command, so it may reach a verdict.
func (s *clusterSeed) lastingFault(kind faultKind, verb, prefix string) commandFault {
	return commandFault{kind: kind, after: -1, most: math.MaxInt, prefix: "a " + verb + " " + s.folder + prefix}
}

func (s *clusterSeed) faultOf(name string) faultKind {
	s.Lock()
	defer s.Unlock()
	store, _, _ := strings.Cut(name, " ")
	if store == s.down {
		return lostRequest
	}
	if !s.counting || store == s.reliable {
		return ""
	}
	f := &s.fault
	if f.kind != "" && s.requests == f.after {
		words := strings.Fields(name)
		f.prefix = strings.Join(words[:min(f.words, len(words))], " ")
		s.Logf("%s at %q, for %q", f.kind, name, f.prefix)
		time.AfterFunc(3*time.Second, f.interrupt) // Some commands wait for ever.
		if f.kind == interruption {
			f.interrupt()
		}
	}
	s.requests++
	if !f.hits(name) {
		return ""
	}
	f.most--
	return f.kind
}

// call is the memstores.Caller of all stores.
func (s *clusterSeed) call(ctx context.Context, name string, effect func() core.Reply) (r core.Reply, _ error) {
	s.Trace(name)
	fault := s.faultOf(name)
	if ctx.Err() == nil && (fault == "" || fault == lostReply) {
		s.Locked(func() { r = effect() })
	}
	if fault == stall {
		<-ctx.Done()
	}
	if fault == rejection && !strings.HasPrefix(name, "meta read") && retry.Sleep(ctx, 50*time.Millisecond) == nil {
		if strings.HasPrefix(name, "meta") {
			return core.Reply{Outcome: core.NoSpace}, nil
		}
		return core.Reply{Outcome: core.Refused}, nil
	}
	if fault != "" || ctx.Err() != nil {
		return core.Reply{Outcome: core.Unknown}, cmp.Or(retry.Sleep(ctx, 50*time.Millisecond), steptest.ErrFault)
	}
	if strings.Contains(name, " write ") {
		time.Sleep(time.Millisecond)
	}
	return r, nil
}

// disturbed reports whether the command's fault has begun.
func (s *clusterSeed) disturbed() bool {
	s.Lock()
	defer s.Unlock()
	return s.fault.prefix != ""
}

// spared hides the requests of do from the fault.
func (s *clusterSeed) spared(do func()) {
	var was bool
	s.Locked(func() { was, s.counting = s.counting, false })
	defer s.Locked(func() { s.counting = was })
	do()
}

// attempt runs a command once, and checks that no record has suffered.
func (s *clusterSeed) attempt(f commandFault, run command) {
	s.Helper()
	ctx, cancel := context.WithTimeout(s.Context(), time.Minute)
	defer cancel()
	f.interrupt = cancel
	s.Locked(func() { s.fault, s.requests, s.counting = f, 0, true })
	err := run(ctx)
	s.Locked(func() { s.counting = false })
	s.Logf("after %d requests: %v", s.requests, err)
	s.expect(err == nil || s.disturbed(), "a command fails without a fault: %v", err)
	s.checkRecords()
}

func (s *clusterSeed) once(run command) {
	s.Helper()
	s.attempt(commandFault{}, run)
}

// query runs a command, and then again with faults among its requests.
func (s *clusterSeed) query(run command) {
	s.Helper()
	if s.aim != nil {
		s.runAimed(run)
		return
	}
	s.once(run)
	requests := max(s.requests, 1)
	for range s.below("faults", 4) {
		s.attempt(s.drawFault(requests), run)
	}
}

// change repeats a command of about so many requests, until no fault has disturbed it.
func (s *clusterSeed) change(requests int, run command) {
	s.Helper()
	if s.aim != nil {
		s.runAimed(run)
		return
	}
	for range s.below("faults", 4) {
		s.attempt(s.drawFault(requests), run)
		if !s.disturbed() {
			return
		}
	}
	s.once(run)
}

// inCluster opens the cluster for each run, as the command line does.
func (s *clusterSeed) inCluster(run func(context.Context, *cluster.Cluster) error) command {
	return func(ctx context.Context) (err error) {
		var c *cluster.Cluster
		s.spared(func() { c, err = cluster.Open(ctx, s.config) })
		s.must(err)
		defer c.Close()
		return run(ctx, c)
	}
}

func (s *clusterSeed) inSession(run func(context.Context, *star.Session) error) command {
	return s.inCluster(func(ctx context.Context, c *cluster.Cluster) error {
		session, err := star.NewSession(c, nil)
		if err != nil {
			return err
		}
		defer steptest.NewWatch(s.Case, &c.Memory).CheckAsNew(&c.Memory)
		defer func() { _ = session.Close(ctx) }() // It holds no lease.
		return run(ctx, session)
	})
}

func noteOptions[T any](s *clusterSeed, options *T, except ...string) {
	if s.coverage != nil {
		steptest.Options(s.coverage, s.Case, options, except...)
	}
}

// refusal judges a command that must fail, and mention one of some causes.
func (s *clusterSeed) refusal(err error, causes ...string) error {
	s.Helper()
	s.expect(err != nil, "a command succeeds in spite of %q", causes)
	if slices.ContainsFunc(causes, func(cause string) bool { return strings.Contains(err.Error(), cause) }) {
		return nil
	}
	return fmt.Errorf("the refusal names none of %q: %w", causes, err)
}

// thatApply returns the causes that are true.
func thatApply(causes map[string]bool) []string {
	maps.DeleteFunc(causes, func(_ string, applies bool) bool { return !applies })
	return slices.Sorted(maps.Keys(causes))
}

// unchanged returns a check that the cluster's row, its generation and the places of all records are as now.
func (s *clusterSeed) unchanged() (check func()) {
	describe := func() string {
		return fmt.Sprintf("%q %v", s.row(keys.ClusterKey), s.rows(keys.RefsRange())) +
			fmt.Sprint(s.objects("data/"), s.objects(keys.SlotsPrefix), s.objects(keys.GenerationObject(2)))
	}
	before := describe()
	return func() {
		s.expect(describe() == before, "a dry run or a refused command has changed\n%q to\n%q", before, describe())
	}
}

func (s *clusterSeed) expect(holds bool, message string, args ...any) {
	if !holds {
		s.Helper()
		s.Fatalf(message, args...)
	}
}

func (s *clusterSeed) must(err error) {
	s.Helper()
	s.expect(err == nil, "%v", err)
}

func (s *clusterSeed) below(label string, n int) int { return evenlyBelow(s.Case, label, n) }

// evenlyBelow draws evenly. Rapid's integers favour the ends, and would rarely put a fault into the middle of a command.
func evenlyBelow(c *steptest.Case, label string, n int) int {
	return rapid.Map(twelveBits, func(bits []bool) (sum int) {
		for i, bit := range bits {
			if bit {
				sum += 1 << i
			}
		}
		return sum * n >> len(bits)
	}).Draw(c.T, label)
}

var twelveBits = rapid.SliceOfN(rapid.Bool(), 12, 12)

func (s *clusterSeed) oneIn(n int, label string) bool { return s.below(label, n) == n-1 }

func oneOf[V any](s *clusterSeed, label string, values ...V) V {
	return values[s.below(label, len(values))]
}

// expectBackup requires that a command which has changed rows outside the change log has just taken a backup.
func (s *clusterSeed) expectBackup(ctx context.Context, c *cluster.Cluster, changed bool) {
	const justNow = 200
	if list, err := c.ListBackups(ctx); changed && err == nil && !s.disturbed() {
		s.expect(len(list.Backups) > 0 && cluster.WallClock()-list.Backups[0].Began < justNow, "a restore must not undo an order: the backups are %v", list.Backups)
	}
}
