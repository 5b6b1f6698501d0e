package replay

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"nova/core"
	"nova/core/plain"
	"nova/core/serve"
	"nova/core/transcript"
	"nova/sim/world"
)

// recorder writes a journal of machines over a world in which every effect lands at once.
type recorder struct {
	t                    *testing.T
	world                *world.World
	now                  core.Ms
	env                  core.Env
	segments             [][]byte
	droppedSegments      int // how many earlier segments are gone
	lastRoot, lastSerial uint64
	live                 []*recordedMachine
	// answerTxn, if set, decides what a machine hears of a transaction that has landed. It is asked
	// again until it returns true.
	answerTxn func(landed core.Reply) (core.Reply, bool)
}

type recordedMachine struct {
	begin    transcript.Begin
	machine  transcript.Machine
	exchange core.Exchange
	turns    uint64
	pending  []core.Effect
	requests []string // that the machine has not taken yet
	answers  []string
	landed   map[core.Path]core.Reply // transactions that wait for their answer
	done     bool
}

func newRecorder(t *testing.T) *recorder {
	s := &recorder{t: t, now: 1_790_000_000_000}
	s.env.Dials = core.SpecDials()
	s.env.Dials.Shards, s.env.Dials.LiveHeadProbe = 2, 1000
	s.env.Dials.Linger, s.env.Dials.AgeCap = [2]core.Ms{100, 100}, [2]core.Ms{500, 500}
	s.env.Dials.ReadGrace, s.env.Dials.RequestLife, s.env.Dials.Admission, s.env.Dials.Service, s.env.Dials.Skew, s.env.Dials.Confirm = 3000, 1000, 500, 300, 50, 100
	s.env.Dials.PlanTTL, s.env.Dials.FooterLife, s.env.Dials.OrphanGrace, s.env.Dials.ReapBucket = 1000, 1000, 2000, 100
	s.env.Stores = core.Stores{ByClass: [core.Classes][]core.Store{{"std"}, {"exp"}}}
	s.env.Generation = 1
	s.world = world.New(world.LimitsOf(&s.env.Dials), world.Dialect{RepeatComplete: core.Absent}, "std", "exp")
	s.beginSegment()
	return s
}

// beginSegment begins a segment.
func (s *recorder) beginSegment() {
	s.segments = append(s.segments, []byte(transcript.Magic))
	s.add(&transcript.Record{Kind: transcript.KSegment, Segment: transcript.Segment{Seq: uint64(len(s.segments)), Serial: s.lastSerial, Go: "go", Commit: "c"}})
}

func (s *recorder) add(r *transcript.Record) {
	n := len(s.segments) - 1
	s.segments[n] = transcript.AppendFrame(s.segments[n], r)
}

// state records the state of a machine.
func (s *recorder) state(r *recordedMachine) {
	s.add(&transcript.Record{Kind: transcript.KState, State: transcript.State{Begin: r.begin, N: r.turns, Now: s.now, Pending: r.pending,
		Shape: plain.Shape(r.machine.State()), Bytes: string(plain.Append(nil, r.machine.State()))}})
}

func (s *recorder) start(b transcript.Begin) *recordedMachine {
	s.lastRoot++
	b.Root, b.Env = s.lastRoot, s.env
	b.Env.Process = fmt.Sprintf("%s%s-%d", b.Role, b.Name, s.lastRoot)
	r := &recordedMachine{begin: b, landed: map[core.Path]core.Reply{}}
	var err error
	if r.machine, err = r.begin.Boot(); err != nil {
		s.t.Fatal(err)
	}
	s.world.Meta.Grant(b.Env.Process, s.now+1<<40)
	s.add(&transcript.Record{Kind: transcript.KBegin, Begin: b})
	s.live = append(s.live, r)
	s.turn(r, true, core.Path{}, core.Reply{})
	return r
}

func (s *recorder) turn(r *recordedMachine, first bool, at core.Path, re core.Reply) {
	r.exchange.Now = s.now
	t := r.exchange.Start()
	if !first {
		t = r.exchange.Deliver(at, re)
	}
	r.done = r.machine.Step(t)
	r.turns++
	s.lastSerial++
	s.add(&transcript.Record{Kind: transcript.KTurn, Turn: transcript.Turn{Root: r.begin.Root, Serial: s.lastSerial, N: r.turns, Now: s.now, First: first, At: at, Reply: re, Out: r.exchange.Effects, Done: r.done}})
	r.pending = append(r.pending, r.exchange.Effects...)
	if r.done {
		s.end(r, "")
	}
}

func (s *recorder) end(r *recordedMachine, why string) {
	s.add(&transcript.Record{Kind: transcript.KEnd, End: transcript.End{Root: r.begin.Root, Why: why}})
	for i, x := range s.live {
		if x == r {
			s.live = append(s.live[:i:i], s.live[i+1:]...)
		}
	}
}

// run lets the machines work for a time, and every effect land at once.
func (s *recorder) run(ms core.Ms) {
	for end := s.now + ms; s.now < end; {
		moved := false
		for _, r := range append([]*recordedMachine(nil), s.live...) {
			for i := 0; i < len(r.pending) && !r.done; i++ {
				e := r.pending[i]
				re, ok := r.landed[e.Path]
				if !ok {
					re, ok = s.answer(r, &e.Op)
				}
				if ok && e.Op.Kind == core.KTxn && s.answerTxn != nil {
					r.landed[e.Path] = re
					re, ok = s.answerTxn(re)
				}
				if !ok {
					continue
				}
				delete(r.landed, e.Path)
				r.pending = append(r.pending[:i:i], r.pending[i+1:]...)
				i--
				s.turn(r, false, e.Path, re)
				moved = true
			}
		}
		if !moved {
			s.now += 50
		}
	}
}

func (s *recorder) answer(r *recordedMachine, op *core.Op) (re core.Reply, ok bool) {
	switch op.Kind {
	case core.KWait:
		return re, s.now >= op.Until
	case core.KTake:
		if len(r.requests) == 0 {
			return re, false
		}
		re.Val, r.requests = r.requests[0], r.requests[1:]
		return re, true
	case core.KGive:
		r.answers = append(r.answers, op.Val)
		return re, true
	case core.KStage:
		return re, true
	}
	return s.world.Apply(op, world.When{Now: s.now, Admitted: s.now, Session: r.begin.Env.Process}), true
}

// dir writes the segments into a new directory.
func (s *recorder) dir() string {
	dir := s.t.TempDir()
	for i, b := range s.segments {
		if err := os.WriteFile(filepath.Join(dir, transcript.SegmentName(uint64(s.droppedSegments+i+1))), b, 0o644); err != nil {
			s.t.Fatal(err)
		}
	}
	return dir
}

// drop removes the first segments, as a journal does that has become too large.
func (s *recorder) drop(n int) { s.segments, s.droppedSegments = s.segments[n:], s.droppedSegments+n }

// dirWithout writes the segments into a new directory, except some.
func (s *recorder) dirWithout(seqs ...uint64) string {
	dir := s.dir()
	for _, n := range seqs {
		if err := os.Remove(filepath.Join(dir, transcript.SegmentName(n))); err != nil {
			s.t.Fatal(err)
		}
	}
	return dir
}

// rewrite changes the first record that change accepts, and gives it the right checksum. It returns
// the number of the record's turn.
func (s *recorder) rewrite(change func(*transcript.Record) bool) (serial uint64) {
	for i, seg := range s.segments {
		out := []byte(transcript.Magic)
		if _, err := transcript.Scan(string(seg), func(_ int, r *transcript.Record) error {
			if serial == 0 && change(r) {
				serial = r.Turn.Serial
			}
			out = transcript.AppendFrame(out, r)
			return nil
		}); err != nil {
			s.t.Fatal(err)
		}
		s.segments[i] = out
	}
	return serial
}

// addTo adds a record to one of the segments.
func (s *recorder) addTo(seg int, r *transcript.Record) {
	s.segments[seg] = transcript.AppendFrame(s.segments[seg], r)
}

// recordStarAndAuditor records a star that takes one stream in, and an auditor that settles it. The
// journal has three segments. The second and third begin with the states of the machines.
func recordStarAndAuditor(t *testing.T) *recorder { return newRecorder(t).runStarAndAuditor() }

func (s *recorder) runStarAndAuditor() *recorder {
	s.start(transcript.Begin{Role: transcript.Create, Spec: serve.Spec{Bucket: "b", Name: "n"}})
	s.run(100)
	star := s.start(transcript.Begin{Role: transcript.Star, Name: "s"})
	s.run(200)
	star.requests = append(star.requests, serve.Request{Verb: serve.VerbOpen, ID: 1, Stream: 1}.Encode())
	s.run(200)
	for i := range 3 {
		star.requests = append(star.requests, serve.Request{Verb: serve.VerbAppend, ID: uint64(i + 2), Chunks: []serve.AppendChunk{{Stream: 1, Count: 2, Len: 50, Blob: uint64(i + 1), CRC: world.BlobCRC(uint64(i+1), 0, 50)}}}.Encode())
		s.run(300)
	}
	s.beginSegment()
	s.state(star)
	auditor := s.start(transcript.Begin{Role: transcript.Auditor})
	s.run(2000)
	s.beginSegment()
	s.state(star)
	s.state(auditor)
	s.run(8000)
	if len(star.answers) != 4 || s.world.Bucket("std").Len() == 0 {
		s.t.Fatalf("the star gave %d answers, %d objects stand", len(star.answers), s.world.Bucket("std").Len())
	}
	return s
}

func mustReplay(t *testing.T, dir string, o Options) *Result {
	t.Helper()
	r, err := Replay(dir, o)
	if err != nil {
		t.Fatal(err)
	}
	return r
}

func printResult(t *testing.T, r *Result) string {
	t.Helper()
	var b strings.Builder
	if err := r.Print(&b); err != nil {
		t.Fatal(err)
	}
	return b.String()
}

func mustContinue(t *testing.T, dir string, g ContinueOptions) *Continuation {
	t.Helper()
	on, err := Continue([]string{dir}, g)
	if err != nil {
		t.Fatal(err)
	}
	if on.Report == nil {
		t.Fatalf("it diverges before: %s", printResult(t, on.Replay))
	}
	return on
}
