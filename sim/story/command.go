package story

import (
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"strings"
	"time"

	"nova/internal/failures"
	"nova/sim"
	"nova/sim/internal/cputime"
	"nova/sim/record"
	"nova/sim/shrink"
)

// ErrBroken is returned when a replay breaks a law.
var ErrBroken = errors.New("an invariant was violated")

// Replay runs a record's file again and prints the result; a log gets every event. Replay
// fails with ErrBroken if a law breaks.
func Replay(out, log io.Writer, path string, scene func(*sim.Sim)) error {
	rec, err := record.Read(path)
	if err != nil {
		return err
	}
	x := record.Replay(rec, scene, log)
	if _, err := fmt.Fprintln(out, x.Says()); err != nil {
		return err
	}
	if x.Report.Breach != nil {
		return ErrBroken
	}
	return nil
}

// Shrink writes a shorter record of the same breach into another file, and prints the story.
// It fails with shrink.ErrHolds if the replay of the record does not break the law any more.
// The end of the context ends the search. The best record so far is then written.
func Shrink(ctx context.Context, out io.Writer, path, into string, budget time.Duration, scene func(*sim.Sim)) error {
	rec, err := record.Read(path)
	if err != nil {
		return err
	}
	if into == "" {
		into = strings.TrimSuffix(path, record.Ext) + ".shrunk" + record.Ext
	}
	return ShrinkRecord(ctx, out, rec, into, budget, scene)
}

// shrinkWith is a variable so that a build with mutants can count the budget instead of timing it.
var shrinkWith = shrink.Shrink

// ShrinkRecord is Shrink for a record that has no file.
func ShrinkRecord(ctx context.Context, out io.Writer, rec *record.Record, into string, budget time.Duration, scene func(*sim.Sim)) error {
	options := shrink.Options{Scene: scene, Budget: budget, Log: out, Now: cputime.Now, Stop: ctx.Done()}
	if info, err := os.Lstat(into); err != nil || info.Mode().IsRegular() { // A pipe must get only one record.
		options.Improved = func(r *record.Record) { _ = os.WriteFile(into, r.Encode(), 0o666) } // The last write reports an error.
	}
	small, _, runs, err := shrinkWith(rec, options)
	if errors.Is(err, shrink.ErrHolds) && rec.Breach != nil {
		if difference := record.Replay(rec, scene, nil).BuildDifference(); difference != "" {
			return fmt.Errorf("%w; %s. Shrink the file with the build that has the bug", err, difference)
		}
	}
	if err != nil {
		return err
	}
	if err := os.WriteFile(into, small.Encode(), 0o666); err != nil {
		return fmt.Errorf("write the replay file: %w", err)
	}
	if _, err := fmt.Fprintf(out, "%s%s\n\n", Shrinkage(rec, small, runs), into); err != nil {
		return err
	}
	return Print(out, small, scene)
}

// Shrinkage says how far a record has shrunk in so many runs, and warns if its message has changed.
func Shrinkage(whole, small *record.Record, runs int) (text string) {
	if failures.Kind(small.Breach.String()) != failures.Kind(whole.Breach.String()) {
		text = fmt.Sprintf("the shrunk replay file fails with another message, so check a fix with both files. The first one's message was: %s\n",
			clip(ShortKey(whole.Breach.What), 600))
	}
	return text + fmt.Sprintf("%d runs: from %s\n%s to %s\n", runs, shrink.SizeOf(whole), strings.Repeat(" ", len(fmt.Sprint(runs))+4), shrink.SizeOf(small))
}

// Print prints the story of a record.
func Print(out io.Writer, rec *record.Record, scene func(*sim.Sim)) error {
	s, r := OfRecord(rec, scene)
	if s == nil {
		_, err := fmt.Fprintf(out, "there is no story: every invariant holds, %d effects\n", r.Count.Effects)
		return err
	}
	_, err := fmt.Fprintln(out, s.Text())
	return err
}
