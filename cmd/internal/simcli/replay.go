package simcli

import (
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"nova/cmd/internal/cli"
	"nova/core/incident"
	"nova/internal/human"
	"nova/internal/simrun"
	"nova/sim"
	"nova/sim/html"
	"nova/sim/record"
	"nova/sim/replay"
	"nova/sim/shrink"
	"nova/sim/story"
)

func newSimReplay() *cobra.Command {
	var flags simFlags
	var log, tell bool
	var page, picture string
	var recording recordingFlags
	run := func(c *cobra.Command, given []string) error {
		out := c.OutOrStdout()
		info, gone := os.Stat(given[0])
		if tell && (gone != nil || info.IsDir()) {
			return cli.Usage(c, fmt.Errorf("--story needs a record's file, and %q is none", given[0]))
		}
		if (gone == nil && info.IsDir()) || len(given) > 1 {
			return replayJournals(c, given, &recording, &flags, log)
		}
		if err := errors.Join(ofJournals.check(c, "a seed or a record"), canWrite("--html", page), canWrite("--picture", picture)); err != nil {
			return err
		}
		if isIncident(given[0]) {
			return replayIncident(c, given[0])
		}
		seed, err := human.ParseUint(given[0])
		if err != nil {
			if gone != nil {
				return cli.Usage(c, fmt.Errorf("%q is no seed, and no file: %w", given[0], gone))
			}
			if err := ofSeeds.check(c, "a record"); err != nil {
				return err
			}
			return replayFile(out, given[0], log, tell, page, picture)
		}
		cfg, err := flags.Config(seed)
		if err != nil {
			return cli.Usage(c, err)
		}
		return replaySeed(out, cfg, log, page, picture)
	}
	c := &cobra.Command{
		Use:   "replay SEED|FILE|JOURNAL...",
		Short: "Replay a seed, the record of a run, or a journal from production",
		Long: `With a seed: runs it and prints every event of it. With --html or --picture it prints
an overview instead, unless --log is given.

With a record's file, which "nova sim run" writes for every failing run:
replays it and reports the result. With unchanged code the run is identical. Otherwise
each recorded choice is matched to its effect; those that no longer match are reported,
and take their defaults.

With a journal's directory (--journal of nova star and nova auditor; journal in the
data directory of nova demo and nova dev): boots the machines that are recorded in
it, replays their inputs, and names the first turn in which one
asks for something else. It also checks the invariants on the recorded writes, and
names the first turn that violates one; it then reproduces the violation in the
simulator, and writes a record that can be shrunk. Give the journals of all processes
of a cluster together. --key lists the turns of one object or row. With --from it
goes on from a turn in the simulator.

With an incident file: prints it, and says whether this build repeats it.

It exits with 1 if an invariant is violated, the guard objects, or a machine diverges.`,
		Args: cli.Args(cobra.MinimumNArgs(1)),
		RunE: cli.Action(func(ctx context.Context, c *cobra.Command, given []string) error {
			what := strings.Join(given, " ")
			if _, err := human.ParseUint(what); err == nil {
				what = "seed " + what
			}
			return unlessInterrupted(ctx, "replaying "+what, func() error { return run(c, given) })
		}),
	}
	f := c.Flags()
	f.BoolVar(&log, "log", false, "print every event too (a seed does by default, unless a page or a picture is written)")
	f.BoolVar(&tell, "story", false, "of a record: tell the story of the violation")
	f.StringVar(&page, "html", "", "of a seed or a record: write the run as a page, to be looked at in a browser")
	f.StringVar(&picture, "picture", "", "of a seed or a record: draw the life of a slot, and of the object that replaces it, as an SVG")
	flags.register(f)
	recording.register(f)
	return c
}

// replaySeed runs a seed. It prints the log, or an overview if the run is written to a file.
// The log comes first, because the run may never end.
func replaySeed(out io.Writer, cfg sim.Config, log bool, page, picture string) error {
	if log || page+picture == "" {
		logged := cfg
		logged.Log = withHeading(out)
		r := sim.Guarded(logged)
		if page+picture == "" {
			return verdictOf(out, r)
		}
	}
	var overview story.Overview
	cfg.Watch = overview.Watch
	r := record.Run(cfg)
	if _, err := io.WriteString(out, overview.Text(r.Report)); err != nil {
		return err
	}
	switch err := writePages(out, page, picture, r.Record); {
	case err != nil:
		return err
	case log:
		return verdictOf(out, r.Report)
	case r.Breach != nil:
		return cli.Exit(1)
	}
	return nil
}

// withHeading begins a log. The log has no buffer, so that its last line is there if the run never ends or kills the process.
func withHeading(log io.Writer) io.Writer {
	_, _ = io.WriteString(log, sim.LogHeading) // Whoever writes the verdict after the log reports the error.
	return log
}

// replayFile runs a record again.
func replayFile(out io.Writer, path string, log, tell bool, page, picture string) error {
	var events io.Writer
	if log {
		events = withHeading(out)
	}
	verdict := story.Replay(out, events, path, replay.Scene) // The log comes first, because the run may never end.
	if verdict != nil && !errors.Is(verdict, story.ErrBroken) {
		return verdict
	}
	if page+picture != "" {
		rec, err := record.Read(path)
		if err == nil {
			err = writePages(out, page, picture, rec)
		}
		if err != nil {
			return err
		}
	}
	if verdict == nil {
		return nil
	}
	if tell {
		if err := tellStory(out, path); err != nil {
			return err
		}
	}
	return cli.Exit(1)
}

// tellStory prints the story of the violation in a record's file.
func tellStory(out io.Writer, path string) error {
	rec, err := record.Read(path)
	if err != nil {
		return err
	}
	if _, err := fmt.Fprintln(out); err != nil {
		return err
	}
	return story.Print(out, rec, replay.Scene)
}

// writePage writes a run as a page.
func writePage(out io.Writer, path string, rec *record.Record) error {
	if err := html.Write(path, rec, replay.Scene); err != nil {
		return err
	}
	_, err := fmt.Fprintf(out, "page: %s\n", path)
	return err
}

// writePages writes a run as a page, and as a picture, where a path is given.
func writePages(out io.Writer, page, picture string, rec *record.Record) error {
	if picture != "" {
		if err := html.WritePicture(picture, rec, replay.Scene); err != nil {
			return err
		}
		if _, err := fmt.Fprintf(out, "picture: %s\n", picture); err != nil {
			return err
		}
	}
	if page == "" {
		return nil
	}
	return writePage(out, page, rec)
}

func newSimShrink() *cobra.Command {
	var flags simFlags
	var budget time.Duration
	var into string
	c := &cobra.Command{
		Use:   "shrink FILE|SEED",
		Short: "Shrink the record of a failing run, and summarise it",
		Long: `Removes faults, actors, requests, restarts and reorderings from the record of a failing
run, for as long as the same invariant is violated, or the same line panics. It writes the
smaller record, and prints the history of the affected object in at most 20 lines. Ctrl-C
ends the search early. The file has the smallest record so far, even if a run kills the process.

FILE may also be an incident file of nova incident get. Use the build that wrote it: the
record then fails until the bug is fixed, and is ready for scenarios/regress.`,
		Args: cli.Args(cobra.ExactArgs(1)),
		RunE: cli.Action(func(ctx context.Context, c *cobra.Command, given []string) error {
			out, path := c.OutOrStdout(), given[0]
			if err := canWrite("--output", into); err != nil {
				return err
			}
			if seed, err := human.ParseUint(path); err == nil {
				cfg, err := flags.Config(seed)
				if err != nil {
					return cli.Usage(c, err)
				}
				var rec *record.Record
				if err := unlessInterrupted(ctx, "running seed "+simrun.Arguments(cfg, nil), func() error {
					rec = record.Run(cfg).Record
					return nil
				}); err != nil {
					return err
				}
				if rec.Breach == nil {
					_, err := fmt.Fprintf(out, "seed %d violates no invariant: there is nothing to shrink\n", seed)
					return err
				}
				if path, err = rec.Write("."); err != nil {
					return err
				}
			} else if info, gone := os.Stat(path); gone != nil {
				return cli.Usage(c, fmt.Errorf("%q is no seed, and no file: %w", path, gone))
			} else if info.IsDir() {
				return cli.Usage(c, fmt.Errorf("%q is a directory: a seed, or a record's file, can be shrunk", path))
			} else if err := ofSeeds.check(c, "a record"); err != nil {
				return err
			}
			sim.CollectSeldom()
			shrinkFile := story.ShrinkContext
			if isIncident(path) {
				shrinkFile = shrinkIncident
			}
			err := shrinkFile(ctx, out, path, into, budget, replay.Scene)
			if errors.Is(err, shrink.ErrHolds) || errors.Is(err, replay.ErrNotReproduced) || errors.Is(err, incident.ErrDamaged) {
				return cli.Fail(c, err)
			}
			return err
		}),
	}
	f := c.Flags()
	f.DurationVar(&budget, "budget", time.Minute, "processor time of the search")
	f.StringVarP(&into, "output", "o", "", "the file to write (none: FILE with .shrunk in its name)")
	flags.register(f)
	return c
}

// verdictOf says what came of one run.
func verdictOf(out io.Writer, r *sim.Report) error {
	if r.Breach == nil {
		_, err := fmt.Fprintf(out, "seed %d: %d effects, every invariant holds\n", r.Seed, r.Count.Effects)
		return err
	}
	if _, err := fmt.Fprintf(out, "seed %d violates %s after %d effects: %s\n", r.Seed, story.Invariant(r.Breach.Law), r.Count.Effects, r.Breach.What); err != nil {
		return err
	}
	return cli.Exit(1)
}
