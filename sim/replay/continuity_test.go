package replay

import (
	"errors"
	"strings"
	"testing"

	"nova/core/serve"
	"nova/core/transcript"
)

// turns are the first and the last turn of a segment.
func (s *recorder) turns(seq int) (from, to uint64) {
	_, _ = transcript.Scan(string(s.segments[seq-1]), func(_ int, r *transcript.Record) error {
		if r.Kind == transcript.KTurn {
			if to = r.Turn.Serial; from == 0 {
				from = to
			}
		}
		return nil
	})
	return from, to
}

// The replay names a missing segment and its turns. The journal then does not count as whole.
//
// Spec I22: A part of a journal that is missing or cut short is named with its turns; nothing compared
// is no success; a flag that does not apply is refused, except `--no-backups` and `--no-guard`; the
// command that repeats a continued replay has its flags
func TestMissingSegment(t *testing.T) {
	s := recordStarAndAuditor(t)
	from, to := s.turns(2)
	dir := s.dirWithout(2)
	r := mustReplay(t, dir, Options{})
	if len(r.Missing) != 1 || r.OK() || r.Divergence != nil {
		t.Fatalf("%s%+v", printResult(t, r), r)
	}
	if m := r.Missing[0]; m.FileCount != 1 || m.Files[0] != transcript.SegmentName(2) || m.FirstTurn != from || m.LastTurn != to || m.Turns() != to-from+1 {
		t.Errorf("turns %d to %d are missing, and it says %s", from, to, &m)
	}
	out := printResult(t, r)
	if !strings.Contains(out, "MISSING journal-000000000002.nvj: ") || strings.Contains(out, "no divergence\n") || !strings.Contains(out, "the journal is not whole") {
		t.Error(out)
	}
	for _, turn := range []uint64{(from + to) / 2, to + 5} {
		if on, err := Continue([]string{dir}, ContinueOptions{From: turn, Whole: true}); !errors.Is(err, ErrNotWhole) || !strings.Contains(err.Error(), transcript.SegmentName(2)) {
			t.Errorf("from turn %d it is taken for the whole: %+v, %v", turn, on, err)
		}
		if on := mustContinue(t, dir, ContinueOptions{From: turn}); on.Replay.OK() || len(on.Replay.Missing) != 1 {
			t.Errorf("from turn %d: %s", turn, printResult(t, on.Replay))
		}
	}
	if on := mustContinue(t, dir, ContinueOptions{From: from - 1, Whole: true}); !on.Replay.OK() {
		t.Errorf("up to the hole nothing is missing, and: %s", printResult(t, on.Replay))
	}
}

// Several segments are missing, the last of them without a turn behind them.
func TestMissingSegments(t *testing.T) {
	s := recordStarAndAuditor(t)
	s.beginSegment()
	s.beginSegment()
	s.beginSegment()
	r := mustReplay(t, s.dirWithout(2, 4, 5), Options{})
	out := printResult(t, r)
	if len(r.Missing) != 2 || r.Missing[1].FileCount != 2 || r.Missing[1].Turns() != 0 || !strings.Contains(out, "MISSING journal-000000000004.nvj to journal-000000000005.nvj, 2 files: no turn is known") {
		t.Errorf("%s%+v", out, r.Missing)
	}
}

// A segment that ends too early was cut short if its process went on writing. The end may lie
// inside a record, between two records, or at the very beginning.
//
// Spec I22.
func TestCutShort(t *testing.T) {
	s := recordStarAndAuditor(t)
	from, to := s.turns(2)
	frames := []int{}
	_, _ = transcript.Scan(string(s.segments[1]), func(at int, r *transcript.Record) error {
		if r.Kind == transcript.KTurn {
			frames = append(frames, at)
		}
		return nil
	})
	last := frames[len(frames)-1]
	for name, c := range map[string]struct {
		size       int
		torn       bool
		from, turn uint64
	}{
		"inside of the last turn": {last + 5, true, to, to},
		"before the last turn":    {last, false, to, to},
		"empty":                   {0, true, from, to},
	} {
		t.Run(name, func(t *testing.T) {
			was := s.segments[1]
			defer func() { s.segments[1] = was }()
			s.segments[1] = was[:c.size]
			dir := s.dir()
			r := mustReplay(t, dir, Options{})
			if r.OK() || len(r.Missing) != 1 || r.Missing[0].FileCount != 0 || r.Missing[0].FirstTurn != c.from || r.Missing[0].LastTurn != c.turn {
				t.Errorf("%s%+v", printResult(t, r), r.Missing)
			}
			if c.torn != (len(r.Damages) == 1 && r.Damages[0].CutShort) || c.torn != strings.Contains(printResult(t, r), "CUT SHORT journal-000000000002.nvj") {
				t.Errorf("%s%+v", printResult(t, r), r.Damages)
			}
			if on, err := Continue([]string{dir}, ContinueOptions{From: to + 5, Whole: true}); !errors.Is(err, ErrNotWhole) {
				t.Errorf("it is taken for the whole: %+v, %v", on, err)
			}
		})
	}
}

// A process that was killed may leave a torn segment and an empty one. The next process begins
// another segment, with machines of its own; those of the first do not go on.
func TestKilledProcess(t *testing.T) {
	s := newRecorder(t)
	s.lastRoot = 1 << 24
	s.start(transcript.Begin{Role: transcript.Create, Spec: serve.Spec{Bucket: "b", Name: "n"}})
	s.run(100)
	s.start(transcript.Begin{Role: transcript.Star, Name: "first"})
	s.run(300)
	died := s.lastSerial
	s.live = nil
	s.segments[0] = append(s.segments[0], 9, 0, 0)
	s.beginSegment()
	s.segments[1] = nil
	s.beginSegment()
	s.lastRoot = 3 << 24
	s.start(transcript.Begin{Role: transcript.Star, Name: "second"})
	s.run(300)
	dir := s.dir()
	r := mustReplay(t, dir, Options{})
	if !r.OK() || len(r.Damages) != 2 || r.Damages[0].CutShort || r.Damages[1].CutShort || len(r.Killed) != 1 || r.Killed[0] != (KilledProcess{transcript.SegmentName(3), died, 1}) {
		t.Errorf("%s%+v", printResult(t, r), r)
	}
	on := mustContinue(t, dir, ContinueOptions{From: s.lastSerial})
	if len(on.Resumed) != 1 || !strings.Contains(on.Resumed[0], "second") {
		t.Errorf("on go %v", on.Resumed)
	}
	if on, err := Continue([]string{dir}, ContinueOptions{From: s.lastSerial, Whole: true}); !errors.Is(err, ErrNotWhole) || !strings.Contains(err.Error(), "killed") {
		t.Errorf("what the killed one did last is not known: %+v, %v", on, err)
	}
	mustContinue(t, dir, ContinueOptions{From: died, Whole: true})
}

// When the disk has failed for a while, the writer records a gap. The turns of the gap do not also
// count as missing.
func TestDiskFailed(t *testing.T) {
	s := recordStarAndAuditor(t)
	_, to := s.turns(1)
	at := 0
	_, _ = transcript.Scan(string(s.segments[0]), func(i int, r *transcript.Record) error {
		if r.Kind == transcript.KTurn && r.Turn.Serial == to-3 {
			at = i
		}
		return nil
	})
	s.segments[0] = s.segments[0][:at+3]
	second := s.segments[1]
	s.segments[1] = transcript.AppendFrame([]byte(transcript.Magic), &transcript.Record{Kind: transcript.KSegment, Segment: transcript.Segment{Seq: 2, Serial: to}})
	s.addTo(1, &transcript.Record{Kind: transcript.KGap, Gap: transcript.Gap{Dropped: 4}})
	if _, err := transcript.Scan(string(second), func(_ int, r *transcript.Record) error {
		if r.Kind != transcript.KSegment {
			s.addTo(1, r)
		}
		return nil
	}); err != nil {
		t.Fatal(err)
	}
	r := mustReplay(t, s.dir(), Options{})
	if !r.OK() || r.Gaps != 1 || len(r.Missing) != 0 || r.Damages[0].CutShort {
		t.Errorf("%s%+v", printResult(t, r), r)
	}
	if on, err := Continue([]string{s.dir()}, ContinueOptions{From: s.lastSerial, Whole: true}); !errors.Is(err, ErrNotWhole) {
		t.Errorf("with a gap it is taken for the whole: %+v, %v", on, err)
	}
}

// Segments of two journals in one directory are damage.
func TestTwoJournals(t *testing.T) {
	s := recordStarAndAuditor(t)
	s.segments[1], s.segments[2] = s.segments[2], s.segments[1]
	r := mustReplay(t, s.dir(), Options{})
	if out := printResult(t, r); r.OK() || !strings.Contains(out, "DAMAGED journal-000000000002.nvj") || !strings.Contains(out, "it says that it is segment 3") {
		t.Error(out)
	}
}

// A replay that compares nothing does not succeed, and says which processes the journal has.
//
// Spec I22.
func TestNothingIsCompared(t *testing.T) {
	s := recordStarAndAuditor(t)
	r := mustReplay(t, s.dir(), Options{Process: "nonsense"})
	if out := printResult(t, r); r.OK() || !strings.Contains(out, "NOTHING was compared") || !strings.Contains(out, "there are: create-1, stars-2, auditor-3") {
		t.Error(out)
	}
	s.segments = [][]byte{nil}
	r = mustReplay(t, s.dir(), Options{})
	if out := printResult(t, r); r.OK() || !strings.Contains(out, "no turn can be read") {
		t.Error(out)
	}
}

// A turn behind the end of the journal is an error.
func TestBeyondTheEnd(t *testing.T) {
	s := recordStarAndAuditor(t)
	dir := s.dir()
	if r, err := Replay(dir, Options{To: s.lastSerial + 1}); !errors.Is(err, ErrPastEnd) {
		t.Errorf("%+v, %v", r, err)
	}
	if on, err := Continue([]string{dir}, ContinueOptions{From: s.lastSerial + 1}); !errors.Is(err, ErrPastEnd) {
		t.Errorf("%+v, %v", on, err)
	}
	if _, err := Replay(dir, Options{To: s.lastSerial}); err != nil {
		t.Error(err)
	}
}
