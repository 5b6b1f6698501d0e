package story_test

import (
	"context"
	"io"
	"path/filepath"
	"regexp"
	"strings"
	"testing"
	"time"
	"unicode/utf8"

	"nova/core"
	"nova/core/format"
	"nova/core/keys"
	"nova/core/law"
	"nova/faults"
	"nova/sim"
	"nova/sim/clients"
	"nova/sim/record"
	"nova/sim/story"
)

// reader is an actor and its machine. It reads rows in turn, and shows its bug the number of each reply and its outcome.
type reader struct {
	bug   func(n int, outcome core.Outcome)
	call  core.Call
	reads int
}

func (reader) Name() string                        { return "reader" }
func (reader) Role(core.Path) string               { return "gc" }
func (r reader) NewMachine(*sim.Proc) core.Machine { return &r }

func (r *reader) Step(t core.Turn) bool {
	if !r.call.Sent() {
		r.bug(0, core.OK)
	}
	for {
		reply, answered := r.call.Await(t, core.Get(keys.Stream(uint64(r.reads))))
		if !answered {
			return false
		}
		r.reads++
		r.bug(r.reads, reply.Outcome)
	}
}

func panicsAt(reply int) reader {
	return reader{bug: func(n int, _ core.Outcome) {
		if n == reply {
			panic("restore/a bug")
		}
	}}
}

// panickingJudge panics when the third effect is sent, which is just after a turn.
type panickingJudge struct{ sim.Lawless }

func (panickingJudge) EffectSent(_ *sim.Sim, e *sim.Effect) {
	if e.Op.Key == keys.Stream(2) {
		panic("restore/a bug")
	}
}

// runInTrial steps a machine on a copy of the world, until it has had so many replies.
func runInTrial(s *sim.Sim, m reader, replies int) {
	defer s.BeginTrial()()
	x := s.TrialExchange(s.Now())
	m.Step(x.Start())
	for s.TrialTurn(&x, "gc", nil); m.reads < replies; s.TrialTurn(&x, "gc", nil) {
		m.Step(x.Deliver(x.Effects[0].Path, core.Reply{Val: format.EncodeNumber(uint64(70 + m.reads))}))
	}
}

func storyOf(t *testing.T, scene func(*sim.Sim)) (string, *record.Record) {
	t.Helper()
	rec := record.Run(sim.Config{Plan: &faults.Plan{}, Scene: scene}).Record
	s, replayed := story.OfRecord(rec, scene)
	if s == nil || *replayed.Breach != *rec.Breach {
		t.Fatalf("the run violates %v, and its replay %v", rec.Breach, replayed.Breach)
	}
	return s.Text(), rec
}

func TestThePanicOfAMachineHasItsJobAndItsCallers(t *testing.T) {
	message := regexp.MustCompile(`^panic: restore/a bug at sim/story/panic_test.go:\d+$`)
	for want, scene := range map[string]func(*sim.Sim){
		"the job that panics is that of reader#1 (gc), after the reply to get stream/2\n": func(s *sim.Sim) { s.StartProcess(panicsAt(3)) },
		"the process that panics is reader#1, in a machine that has got no reply":         func(s *sim.Sim) { s.StartProcess(panicsAt(0)) },
		"the job that panics is that of trial#1 (gc), on a copy of the cluster\n":         func(s *sim.Sim) { runInTrial(s, panicsAt(3), 5) },
	} {
		text, rec := storyOf(t, scene)
		wantAll(t, text, want, "the innermost first:\n  sim/story/panic_test.go:", "  story_test.(*reader).Step")
		if strings.Contains(want, "(gc)") {
			wantAll(t, text, "get stream/1 ", "get stream/2 ")
		}
		if !message.MatchString(rec.Breach.What) || strings.Contains(text, "the story of") {
			t.Errorf("the message must have only the cause and the line, and names no subject:\n%s", text)
		}
	}
}

func TestATrialThatHasEndedIsNotBlamedForAPanic(t *testing.T) {
	text, _ := storyOf(t, func(s *sim.Sim) {
		s.StartProcess(reader{bug: func(n int, _ core.Outcome) {
			if n == 2 {
				runInTrial(s, panicsAt(-1), 1)
				panic("a bug")
			}
		}})
	})
	wantAll(t, text, "the job that panics is that of reader#1 (gc)")
}

func TestThePanicOfAJudgeIsBlamedOnNoMachine(t *testing.T) {
	text, _ := storyOf(t, func(s *sim.Sim) {
		s.Laws = panickingJudge{}
		s.StartProcess(panicsAt(-1))
	})
	if wantAll(t, text, "the panic is in no machine", "story_test.panickingJudge.EffectSent"); strings.Contains(text, "reader#1") {
		t.Error(text)
	}
}

func TestTheStoryOfATrialHasItsReadsAndNoUnrelatedFault(t *testing.T) {
	injected := "(std-a/" + keys.Slot("star-0", 1, 2) + " is lost in [3, 7); " + keys.Stream(1) + " is damaged)"
	for result, subject := range map[string]string{"a read ends early": "stream/1", keys.Trim(2) + " is wrong (it has fallen)": "trim/2"} {
		text, _ := storyOf(t, func(s *sim.Sim) {
			defer s.BeginTrial()()
			var call core.Call
			x, all := s.TrialExchange(s.Now()), core.Scan("\x00", "\xff", 1)
			call.Await(x.Start(), all)
			s.TrialTurn(&x, "", nil)
			call.Await(x.Deliver(x.Effects[0].Path, core.Reply{}), all)
			s.TrialTurn(&x, "", nil)
			runInTrial(s, panicsAt(-1), 3)
			s.BreakLaw(law.Acked, "on a copy of the cluster, %s %s", result, injected)
		})
		wantAll(t, text, "the story of "+subject+":\n", "  trial#1  scan [", "  trial#2  get stream/0 -> ok: 70", "  trial#2  get stream/2 -> ok: 72")
		if strings.Contains(text, "\x00") || !utf8.ValidString(text) {
			t.Errorf("the story is no text: %q", text)
		}
	}
}

func TestAMarkerSaysHowOftenItHasFailed(t *testing.T) {
	const twiceDefinitely = 2<<12 | 2
	wantAll(t, story.RowValue(format.ReapMarker{Attempts: twiceDefinitely, Footer: format.FooterWindow{Off: 700, Len: 100}}.Encode()), "failed 2 times")
	if got := story.RowValue(format.TrimCheckMarker{Attempts: twiceDefinitely}.Encode()); got != "trim check marker (attempts 2)" {
		t.Error(got)
	}
}

// An auditor's gate steps the machines that keep backups in every turn of the process.
func TestADutyHasNoStepsOfTheMachinesBesideIt(t *testing.T) {
	duties, backups := 0, 0
	check := func(e *sim.Event) {
		steps := strings.Join(e.Passed, " ")
		ofDuty, ofBackups := strings.Contains(steps, "duty."), strings.Contains(steps, "backup.") || strings.Contains(steps, "restore.")
		if ofDuty && ofBackups {
			t.Fatalf("a reply to %s of %s has the steps %s", e.Role, e.Proc, steps)
		}
		if ofDuty {
			duties++
		}
		if ofBackups && strings.HasPrefix(e.Actor, "auditor") {
			backups++
		}
	}
	for seed := uint64(0); seed < 20 && (duties < 100 || backups < 20); seed++ {
		var all []*sim.Event
		watch := func(e *sim.Event) { all = append(all, e) }
		sim.Run(sim.Config{Seed: seed, Plan: &faults.Plan{}, Effects: 1000, Instant: true, Restores: true, Scene: clients.Nova, Watch: watch})
		for _, e := range all {
			check(e)
		}
	}
	if duties < 100 || backups < 20 {
		t.Errorf("only %d replies have steps of duties, and %d of backups", duties, backups)
	}
}

// afterFailures returns a scene that calls bug at a reader's hundredth reply, with the number of those that have failed.
func afterFailures(bug func(s *sim.Sim, failed int)) func(*sim.Sim) {
	return func(s *sim.Sim) {
		failed := 0
		s.StartProcess(reader{bug: func(n int, outcome core.Outcome) {
			if outcome == core.Unknown {
				failed++
			}
			if n == 100 {
				bug(s, failed)
			}
		}})
	}
}

// shrunk shrinks a run in which half of all requests fail. It returns both records, and the output.
func shrunk(ctx context.Context, t *testing.T, scene func(*sim.Sim)) (long, short *record.Record, out string) {
	t.Helper()
	var plan faults.Plan
	plan.Rate[faults.Dropped] = faults.Million / 2
	long = record.Run(sim.Config{Plan: &plan, Effects: 200, Instant: true, Scene: scene}).Record
	var printed strings.Builder
	path := filepath.Join(t.TempDir(), "short")
	if err := story.ShrinkRecord(ctx, &printed, long, path, time.Minute, scene); err != nil {
		t.Fatal(err)
	}
	short, err := record.Read(path)
	if err != nil {
		t.Fatal(err)
	}
	if x := record.Replay(short, scene, nil); !x.Identical || !x.Same {
		t.Errorf("the shrunk record does not repeat: %s", x.Says())
	}
	return long, short, printed.String()
}

func TestAPanicShrinksToAPanicAtTheSameLine(t *testing.T) {
	long, short, out := shrunk(t.Context(), t, afterFailures(func(s *sim.Sim, failed int) {
		switch {
		case failed >= 3:
			panic("a bug")
		case failed == 2:
			s.BreakLaw(law.Contract, "a contract is broken")
		default:
			panic("a bug") // The same message comes from another line.
		}
	}))
	if *short.Breach != *long.Breach || !strings.Contains(out, " 3 faults, ") || strings.Contains(out, "another message") {
		t.Errorf("%s has become %s:\n%s", long.Breach, short.Breach, out)
	}
}

func TestShrinkingSaysThatTheMessageHasChanged(t *testing.T) {
	_, short, out := shrunk(t.Context(), t, afterFailures(func(s *sim.Sim, failed int) {
		switch {
		case failed >= 3:
			s.BreakLaw(law.Contract, "many requests have failed")
		case failed > 0:
			s.BreakLaw(law.Contract, "few requests have failed")
		default:
			panic("another bug")
		}
	}))
	if short.Breach.What != "few requests have failed" || !strings.Contains(out, "The first one's message was: many requests have failed\n") {
		t.Errorf("the shrunk record has %s:\n%s", short.Breach, out)
	}
}

func TestAnInterruptedShrinkWritesItsBestRecord(t *testing.T) {
	ctx, cancel := context.WithCancel(t.Context())
	defer cancel()
	runs := 0
	long, short, out := shrunk(ctx, t, afterFailures(func(s *sim.Sim, failed int) {
		if runs++; runs == 8 {
			cancel()
		}
		if failed > 0 {
			s.BreakLaw(law.Acked, "a request has failed")
		}
	}))
	if runs > 16 || len(short.Lines) >= len(long.Lines) || !strings.Contains(out, "was interrupted") || strings.Contains(out, "run out") {
		t.Errorf("after %d runs, %d lines have become %d:\n%s", runs, len(long.Lines), len(short.Lines), out)
	}
}

// Any run may kill the process, so the file must repeat the violation before each one.
func TestAShrinkWritesItsBestRecordAsItImproves(t *testing.T) {
	scene := afterFailures(func(s *sim.Sim, failed int) {
		if failed > 0 {
			s.BreakLaw(law.Acked, "a request has failed")
		}
	})
	var plan faults.Plan
	plan.Rate[faults.Dropped] = faults.Million / 2
	long := record.Run(sim.Config{Plan: &plan, Effects: 200, Instant: true, Scene: scene}).Record
	path, sizes := filepath.Join(t.TempDir(), "short"), map[int]bool{}
	err := story.ShrinkRecord(t.Context(), io.Discard, long, path, time.Minute, func(s *sim.Sim) {
		if kept, err := record.Read(path); err == nil && s.Watch == nil { // The story's run comes after the search.
			sizes[len(kept.Lines)] = true
			if x := record.Replay(kept, scene, nil); !x.Identical || !x.Same {
				t.Errorf("the record of %d lines does not repeat: %s", len(kept.Lines), x.Says())
			}
		}
		scene(s)
	})
	if err != nil || len(sizes) < 2 {
		t.Errorf("during the search the file has had these numbers of lines: %v: %v", sizes, err)
	}
}
