package loads

import (
	"cmp"
	"flag"
	"fmt"
	"math/rand/v2"
	"slices"
	"testing"

	"nova/core"
)

// Units of core.Ms.
const (
	Second core.Ms = 1000
	Minute         = 60 * Second
	Hour           = 60 * Minute
)

// Load is the streams of a cluster, its settings, and what its operator does. Times count from its start.
type Load struct {
	For      core.Ms
	Stars    int
	Groups   []Group
	AgeCap   core.Ms
	Quota    int64     // of the metastore
	Restarts []core.Ms // of all stars and the auditor

	PauseAt, PauseFor core.Ms // of all duties; 0: there is no pause

	SharedSlots bool // appends of several groups that are due together are one step
	Mixed       bool // the same, and some of those slots have both large and small chunks
	NoStaging   bool // the auditor has no staging file

	// Zero is the default.
	Staging      int64 // bytes of the staging file
	Recent       int64 // bytes of records that a star keeps in memory for readers
	AbsorbRate   int
	ErasureDelay core.Ms
}

// Group is streams that are used alike. Every star has them.
type Group struct {
	Streams     int
	RecordBytes int64
	Together    int // streams, chosen at random, that get a record at the same time
	From, Every core.Ms
	Times       int

	MaxAge    core.Ms // 0: nothing expires
	Trims     int     // each keeps the last two records of a stream
	Deletions int     // a new stream replaces each
	Reads     int     // each of one stream, from its start
}

// Verb says what a step does.
type Verb uint8

// The verbs. Restart, Pause and Resume have no streams.
const (
	Create Verb = iota
	Append
	Trim
	Delete
	Restart
	Pause
	Resume
	Read
)

// Step is what happens at one time, to all its streams concurrently.
type Step struct {
	At      core.Ms
	Verb    Verb
	Streams []*Stream
}

// Stream is a stream of a load.
type Stream struct {
	Name        string
	Star        int
	MaxAge      core.Ms
	RecordBytes int64
	group       int

	ID      uint64 // the test sets it when it has created the stream
	Records uint64 // those of the steps that the judge was told of, with trim commands
}

// TrimPoint is the first record that a trim keeps.
func (s *Stream) TrimPoint() uint64 { return max(s.Records, 2) - 2 }

// Steps returns the steps in their order, with new streams.
func (l *Load) Steps() (steps []Step) {
	if l.PauseFor > 0 {
		steps = append(steps, Step{At: l.PauseAt, Verb: Pause}, Step{At: l.PauseAt + l.PauseFor, Verb: Resume})
	}
	for _, at := range l.Restarts {
		steps = append(steps, Step{At: at, Verb: Restart})
	}
	for i := range l.Groups {
		steps = append(steps, l.Groups[i].steps(i, l.Stars)...)
	}
	slices.SortStableFunc(steps, func(a, b Step) int { return cmp.Compare(a.At, b.At) })
	if l.Mixed || l.SharedSlots {
		steps = joinAppends(steps)
	}
	return slices.DeleteFunc(steps, func(s Step) bool { return s.At >= l.For })
}

func joinAppends(steps []Step) (joined []Step) {
	for i, s := range steps {
		if i > 0 && s.Verb == Append && steps[i-1].Verb == Append && steps[i-1].At == s.At {
			last := &joined[len(joined)-1]
			last.Streams = append(last.Streams, s.Streams...)
		} else {
			joined = append(joined, s)
		}
	}
	return joined
}

func (g *Group) steps(group, stars int) []Step {
	created := 0
	newStreams := func() (onStars []*Stream) {
		for star := range stars {
			created++
			name := fmt.Sprint("stream-", group, "-", created)
			onStars = append(onStars, &Stream{Name: name, Star: star, MaxAge: g.MaxAge, RecordBytes: g.RecordBytes, group: group})
		}
		return onStars
	}
	streams := make([][]*Stream, g.Streams)
	for i := range streams {
		streams[i] = newStreams()
	}
	steps := []Step{{Verb: Create, Streams: slices.Concat(streams...)}}
	random, next := rand.New(rand.NewPCG(uint64(group), 0)), len(streams)
	for n := range g.Times {
		if next+g.Together > len(streams) {
			random.Shuffle(len(streams), func(i, j int) { streams[i], streams[j] = streams[j], streams[i] })
			next = 0
		}
		at := g.From + core.Ms(n)*g.Every
		steps = append(steps, Step{at, Append, slices.Concat(streams[next : next+g.Together]...)})
		isTurnOf := func(times int) bool { return (n+1)*times/g.Times > n*times/g.Times }
		if isTurnOf(g.Trims) {
			steps = append(steps, Step{At: at, Verb: Trim, Streams: streams[next]})
		}
		if isTurnOf(g.Reads) {
			steps = append(steps, Step{At: at, Verb: Read, Streams: streams[next]})
		}
		if isTurnOf(g.Deletions) {
			old := streams[next]
			streams[next] = newStreams()
			steps = append(steps, Step{At: at, Verb: Delete, Streams: old}, Step{At: at, Verb: Create, Streams: streams[next]})
		}
		next += g.Together
	}
	return steps
}

var (
	firstSeed = flag.Uint64("loads.first", 1, "with -loads.count: the seed of the first load")
	seedCount = flag.Uint64("loads.count", 0, "draw so many loads, in place of those of the kept seeds")
)

// ForEach runs a subtest for the load of each kept seed, or of the seeds that the flags name.
func ForEach(t *testing.T, limits Limits, kept []uint64, run func(*testing.T, *Load)) {
	if *seedCount > 0 {
		kept = nil
		for i := range *seedCount {
			kept = append(kept, *firstSeed+i)
		}
	}
	for _, seed := range kept {
		t.Run(fmt.Sprint(seed), func(t *testing.T) {
			t.Parallel()
			load := Draw(seed, limits)
			t.Logf("-loads.first %d -loads.count 1: %+v", seed, *load)
			run(t, load)
		})
	}
}
