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
	"nova/sim"
	"nova/sim/html"
	"nova/sim/record"
	"nova/sim/replay"
	"nova/sim/runner"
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
			return cli.Usage(c, fmt.Errorf("--story needs a replay file, and %q is not one", given[0]))
		}
		if (gone == nil && info.IsDir()) || len(given) > 1 {
			return replayJournals(c, given, &recording, &flags, log)
		}
		if err := errors.Join(ofJournals.check(c, "a seed or a replay file"), canWrite("--html", page), canWrite("--picture", picture)); err != nil {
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
			if err := ofSeeds.check(c, "a replay file"); err != nil {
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
		Short: "Repeat a run from its seed, its replay file, or a journal from production",
		Long: `Given a seed, the command runs it and prints every event. With --html or --picture it prints
an overview instead, unless you add --log.

Given a replay file, which "nova sim run" writes for a failing run, the command repeats that
run and reports the result. With unchanged code the run is identical. Otherwise the command
follows each saved choice that still matches an effect, and reports those that do not. An
effect without a saved choice takes its default course. The command also says if the build
differs from the one that wrote the file.

A journal is a directory in which a real process has logged each turn of its machines: what a
machine received, and which effects it asked for. nova star and nova auditor write one with
--journal; nova demo and nova dev keep one under "journal" in their data directory.

Given the journals of all processes of a cluster, the command passes the logged inputs to this
build's machines, and names the first turn in which one diverges by asking for other effects.
It also checks the invariants on the logged writes, and names the first turn that violates one.
It then tries to reproduce that violation in the simulator, and writes a replay file that you
can shrink. --key only lists the turns that touch one object or row. --from continues in the
simulator from a given turn.

Given an incident file, which an auditor's guard saves when it objects to a write or delete, the
command prints the file, and says whether this build repeats the objection.

The command exits with 1 if an invariant is violated, the guard objects, or a machine diverges.`,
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
	f.BoolVar(&log, "log", false, "also print every event (the default for a seed, unless you give --html or --picture)")
	f.BoolVar(&tell, "story", false, "with a replay file: explain which events led to the violation")
	f.StringVar(&page, "html", "", "with a seed or a replay file: write the run to this file as a web page")
	f.StringVar(&picture, "picture", "", "with a seed or a replay file: draw the life of a slot, and of the object that replaces it, as an SVG")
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
		Short: "Reduce a failing run to the events that cause the failure, and explain them",
		Long: `The command removes faults, processes, requests, restarts and reorderings from a failing run, for
as long as the run still violates the same invariant, or panics at the same line. It writes the
result as a replay file, and prints its story: the events that led to the failure.

Ctrl-C ends the search early. The file always holds the smallest failing run so far, even if a
run kills the process.

FILE is a replay file, or an incident file from "nova incident get". Use the build that has the
bug. With --output scenarios/regress/NAME.record the result is a regression test, which fails
until you fix the bug.`,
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
				if err := unlessInterrupted(ctx, "running seed "+runner.Arguments(cfg, nil), func() error {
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
				return cli.Usage(c, fmt.Errorf("%q is a directory: give a seed, a replay file or an incident file", path))
			} else if err := ofSeeds.check(c, "a replay file"); err != nil {
				return err
			}
			sim.CollectSeldom()
			shrinkFile := story.Shrink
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
	f.DurationVar(&budget, "budget", time.Minute, "the most processor time to spend on shrinking")
	f.StringVarP(&into, "output", "o", "", "the replay file to write (none: FILE with .shrunk in its name)")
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
