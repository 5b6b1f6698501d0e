package replay

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"

	"nova/core"
	"nova/core/law"
	"nova/core/serve"
	"nova/core/transcript"
	"nova/faults"
	"nova/sim"
	"nova/sim/record"
	"nova/sim/shrink"
	"nova/sim/world"
)

// recordALife records the life of a settled object, from the append to the reap-check. The process
// of the auditor is auditor-3.
func recordALife(t *testing.T) *recorder {
	s := recordStarAndAuditor(t)
	s.start(transcript.Begin{Role: transcript.Delete, Stream: 1})
	s.run(60_000)
	return s
}

// split writes the journal of each role into a directory, with a clock that is ahead for the auditor.
// Change may alter a turn first.
func (s *recorder) split(ahead core.Ms, change func(*transcript.Turn)) (dirs []string) {
	for _, role := range []transcript.Role{transcript.Auditor, transcript.Star, transcript.Create, transcript.Delete} {
		out := transcript.AppendFrame([]byte(transcript.Magic), &transcript.Record{Kind: transcript.KSegment, Segment: transcript.Segment{Seq: 1}})
		var root, serial uint64
		for _, segment := range s.segments {
			_, err := transcript.Scan(string(segment), func(_ int, r *transcript.Record) error {
				if r.Kind == transcript.KBegin && r.Begin.Role == role {
					root = r.Begin.Root
				} else if r.Kind != transcript.KTurn || r.Turn.Root != root {
					return nil
				} else {
					serial++
					r.Turn.Serial = serial
					change(&r.Turn)
				}
				if role != transcript.Auditor {
					r.Turn.Now -= ahead // An auditor's mutations hold times of its own clock, which the guard compares.
				}
				out = transcript.AppendFrame(out, r)
				return nil
			})
			must(s.t, err)
		}
		dirs = append(dirs, s.t.TempDir())
		must(s.t, os.WriteFile(filepath.Join(dirs[len(dirs)-1], transcript.SegmentName(1)), out, 0o644))
	}
	return dirs
}

func must(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

func mustJudge(t *testing.T, dirs ...string) (*Verdict, string) {
	t.Helper()
	v, err := Judge(dirs, 0)
	must(t, err)
	var b strings.Builder
	must(t, v.Print(&b))
	return v, b.String()
}

// leak makes the deletes of settled objects miss them, and keeps the last key that it has changed.
func leak(key *string) func(*transcript.Turn) {
	return func(t *transcript.Turn) {
		for i := range t.Out {
			if op := &t.Out[i].Op; op.Kind == core.KDelete && strings.HasPrefix(op.Key, "data/") {
				*key = op.Key
				op.Key += "0"
			}
		}
	}
}

func unchanged(*transcript.Turn) {}

func TestCorrectJournalsViolateNothing(t *testing.T) {
	s := recordALife(t)
	whole, text := mustJudge(t, s.dir())
	if whole.Violation != nil || whole.PartialFrom != nil || whole.Writes < 20 {
		t.Fatal(text)
	}
	for _, ahead := range []core.Ms{-50, 0, 50} {
		dirs := s.split(ahead, unchanged)
		if v, text := mustJudge(t, dirs...); *v != *whole {
			t.Errorf("with a clock %d ms ahead: %s", ahead, text)
		}
		if v, text := mustJudge(t, dirs[0]); v.Violation != nil || v.PartialFrom == nil {
			t.Errorf("the auditor alone: %s", text)
		}
	}
	s.drop(1)
	if v, text := mustJudge(t, s.dir()); v.Violation != nil || v.PartialFrom == nil {
		t.Errorf("without the beginning: %s", text)
	}
	if _, err := Judge([]string{s.dir(), s.dir()}, 0); !errors.Is(err, ErrSameJournal) {
		t.Errorf("one journal twice: %v", err)
	}
}

// A write whose reply is lost counts once a later read shows it.
func TestLostRepliesKeepTheJournalsWhole(t *testing.T) {
	lost := 0
	arming := map[core.Path]bool{}
	dirs := recordALife(t).split(0, func(turn *transcript.Turn) {
		if arming[turn.At] {
			delete(arming, turn.At)
			turn.Reply = core.Reply{Outcome: core.Unknown}
			lost++
		}
		for _, e := range turn.Out {
			if e.Op.Kind == core.KTxn && strings.Contains(e.Op.String(), "put(due/reap/") {
				arming[e.Path] = true
			}
		}
	})
	if v, text := mustJudge(t, dirs...); lost == 0 || v.Violation != nil || v.PartialFrom != nil {
		t.Errorf("%d replies were lost: %s", lost, text)
	}
}

// Spec I14.
func TestTheViolatingTurnIsNamed(t *testing.T) {
	var key string
	dirs := recordALife(t).split(30, leak(&key))
	v, text := mustJudge(t, dirs...)
	x := v.Violation
	if x == nil || x.Breach.Law != law.Watched || x.Journal != dirs[0] || x.Breach.Key != "std:"+key {
		t.Fatalf("want a leak of %s: %s", key, text)
	}
	if len(x.Job) != 2 || x.Job[0].Op.Key != key+"0" || x.Job[1].Line != int(x.Serial) {
		t.Errorf("the job is not the delete and the write after it: %s", text)
	}
	if before, err := Judge(dirs[:1], x.Serial-1); err != nil || before.Violation != nil {
		t.Errorf("before the turn: %+v, %v", before, err)
	}
	if _, err := x.Record(); !errors.Is(err, ErrNotReproduced) {
		t.Errorf("this build has no such bug: %v", err)
	}
}

// A journal that has lost its beginning still proves the leak of an object whose life it holds.
func TestALeakShowsWithoutTheBeginning(t *testing.T) {
	s := recordALife(t)
	var key string
	s.rewrite(func(r *transcript.Record) bool { leak(&key)(&r.Turn); return false })
	s.drop(1)
	if v, text := mustJudge(t, s.dir()); v.PartialFrom == nil || v.Violation == nil || v.Violation.Breach.Key != "std:"+key {
		t.Errorf("want a leak of %s: %s", key, text)
	}
}

// The journal begins when the object is settled. The guard needs only what the job was told.
func TestALeakOfAnObjectOlderThanTheJournal(t *testing.T) {
	s := recordStarAndAuditor(t)
	s.run(60_000)
	s.beginSegment()
	for _, m := range s.live {
		if m.begin.Role == transcript.Auditor {
			s.state(m)
		}
	}
	s.start(transcript.Begin{Role: transcript.Delete, Stream: 1})
	s.run(60_000)
	s.drop(3)
	if v, text := mustJudge(t, s.dir()); v.Objection != nil {
		t.Fatal(text)
	}
	var key string
	turn := s.rewrite(func(r *transcript.Record) bool {
		for i := range r.Turn.Out {
			op := &r.Turn.Out[i].Op
			op.Txn = slices.DeleteFunc(op.Txn, func(w core.Write) bool {
				_, object, arms := strings.Cut(w.Version.Key, "data/")
				if arms = arms && strings.HasPrefix(w.Version.Key, "due/reap/"); arms {
					key = "data/" + object
				}
				return arms
			})
		}
		return key != ""
	})
	v, text := mustJudge(t, s.dir())
	if o := v.Objection; o == nil || o.Serial != turn || !strings.Contains(text, key+" loses its ref") {
		t.Fatalf("want an objection to turn %d about %q: %s", turn, key, text)
	}
	var b strings.Builder
	must(t, PrintKey(&b, []string{s.dir()}, 0, key))
	if !regexp.MustCompile(fmt.Sprintf(`turn %d .*del ref/`, turn)).MatchString(b.String()) {
		t.Errorf("turn %d has deleted the ref:\n%s", turn, &b)
	}
}

func TestTheTurnsOfAKey(t *testing.T) {
	s := recordALife(t)
	var key string
	s.split(0, leak(&key))
	var b strings.Builder
	must(t, PrintKey(&b, s.split(0, unchanged), 0, "std:"+key))
	life := `(?s)put due/orphan/.*create std:data/.*put ref/.*put due/reap/.*duty.reapDelete  delete std:` + key + ` -> ok\n.*duty.reapResolve  del due/reap/\S+ -> ok\n$`
	if !regexp.MustCompile(life).MatchString(b.String()) || strings.Contains(b.String(), "chain/") {
		t.Error(b.String())
	}
	if err := PrintKey(&b, []string{s.dir()}, 0, "no/such/key"); !errors.Is(err, ErrNoSuchKey) {
		t.Error(err)
	}
}

// Production keeps backups, so a delete first asks for the floor.
func TestAContinuationReaps(t *testing.T) {
	s := newRecorder(t)
	s.env.Dials.BackupEvery = 1000
	s.start(transcript.Begin{Role: transcript.Create, Spec: serve.Spec{Bucket: "b", Name: "n"}})
	star := s.start(transcript.Begin{Role: transcript.Star, Name: "s"})
	s.start(transcript.Begin{Role: transcript.Auditor})
	s.run(300)
	star.requests = append(star.requests, serve.Request{Verb: serve.VerbOpen, ID: 1, Stream: 1}.Encode())
	s.run(200)
	chunk := serve.AppendChunk{Stream: 1, Count: 2, Len: 50, Blob: 1, CRC: world.BlobCRC(1, 0, 50)}
	star.requests = append(star.requests, serve.Request{Verb: serve.VerbAppend, ID: 2, Chunks: []serve.AppendChunk{chunk}}.Encode())
	s.run(20_000)
	s.start(transcript.Begin{Role: transcript.Delete, Stream: 1})
	s.run(60_000) // The recorder never answers for the floor, so the duties are waiting for it now.
	fleet := s.split(0, unchanged)
	auditorsTurns := mustReplay(t, fleet[0], Options{}).LastTurn
	restarted, err := Continue(fleet, ContinueOptions{From: auditorsTurns, Whole: true, Plan: &faults.Plan{}})
	must(t, err)
	for name, on := range map[string]*Continuation{
		"one journal": mustContinue(t, s.dir(), ContinueOptions{From: s.lastSerial, Whole: true, Plan: &faults.Plan{}}),
		"a fleet":     restarted,
	} {
		if r := on.Report; r.Breach != nil || r.Count.Notes[core.NoteReapDeleted] != 1 {
			t.Errorf("%s: %d objects were reaped, %v", name, r.Count.Notes[core.NoteReapDeleted], r.Breach)
		}
	}
}

// noDeletions makes it a violation to delete a stream.
type noDeletions struct{ sim.Lawless }

func (noDeletions) WorldChanged(s *sim.Sim, _ *core.Op, changes []world.Change) {
	for _, c := range changes {
		if strings.HasPrefix(c.Key, "due/teardown/") {
			s.BreakLaw(law.Cursors, "a stream is deleted")
		}
	}
}

// The record of a continuation repeats it from its text, with faults and clients, and shrinks.
func TestTheRecordOfAContinuation(t *testing.T) {
	s := recordStarAndAuditor(t)
	x, err := resumeAt([]string{s.dir()}, ContinueOptions{From: s.lastSerial, Whole: true, Clients: true, Effects: 1500}, &Continuation{})
	must(t, err)
	c := x.config()
	c.Scene = func(s *sim.Sim) {
		Scene(s)
		s.Laws = noDeletions{}
	}
	rec, err := record.Decode(record.Run(c).Record.Encode())
	must(t, err)
	rec.Tape = nil
	if again := record.Replay(rec, c.Scene, nil); !again.Identical || !again.Same || shrink.SizeOf(rec).Requests == 0 {
		t.Fatalf("%s: %s", shrink.SizeOf(rec), again.Says())
	}
	small, _, _, err := shrink.Shrink(rec, shrink.Options{Scene: c.Scene})
	must(t, err)
	if size := shrink.SizeOf(small); size.Requests != 1 || size.Origin >= len(rec.Origin) {
		t.Errorf("from %s to %s", shrink.SizeOf(rec), size)
	}
}
