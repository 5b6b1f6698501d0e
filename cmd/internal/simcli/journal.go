package simcli

import (
	"errors"
	"fmt"
	"io"
	"os"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"nova/cmd/internal/cli"
	"nova/internal/remedy"
	"nova/sim/record"
	"nova/sim/replay"
)

// recordingFlags say how a journal of production is replayed.
type recordingFlags struct {
	process  string
	key      string
	record   string
	to, from uint64
	seed     uint64
	whole    bool
	clients  bool
}

func (r *recordingFlags) register(f *pflag.FlagSet) {
	f.StringVar(&r.process, "process", "", "with a journal: replay only this star, auditor, process or role")
	f.StringVar(&r.key, "key", "", "with journals: only list the turns that read or write this object or row; a part of a key will do")
	f.StringVar(&r.record, "record", "records", "with journals: the folder for the replay file of a violation (empty: write none)")
	f.Uint64Var(&r.to, "to", 0, "with a journal: stop after this turn (0: at its end)")
	f.Uint64Var(&r.from, "from", 0, "with a journal: replay up to this turn, and continue from there in the simulator, under the faults of --seed or --plan")
	f.Uint64Var(&r.seed, "seed", 0, "with --from: the seed that decides the simulated part of the run")
	f.BoolVar(&r.clients, "clients", false, "with --from: also simulate clients, which append, trim, delete and read")
	f.BoolVar(&r.whole, "whole", false, "with --from: check more invariants, because the journal covers every process since the cluster was empty (nova demo, nova dev)")
}

// Which flags would be ignored, and why.
var (
	ofJournals = ignoredFlags{}.because("it applies only to a journal", "process", "to", "from", "seed", "whole", "clients", "key", "record")
	ofSeeds    = ignoredFlags{}.because("the file already contains the inputs of its run", "plan", "at", "effects", "instant", "restores")
	ofReplay   = ignoredFlags{}.
			because("it applies only to the simulated run that --from starts", "seed", "plan", "at", "effects", "instant", "restores", "whole", "clients").
			because("only the simulated run that --from starts has events; a divergence is always printed in full", "log").
			because("a page shows only the run of a seed or a replay file", "html", "picture")
	ofKey    = ignoredFlags{}.because("--key only lists turns", "process", "from", "record")
	ofFleet  = ignoredFlags{}.because("each journal numbers its own turns", "to")
	ofOnward = ignoredFlags{}.
			because("--from replays every machine up to its turn", "to", "process").
			because("the simulator does not know for which duty a journal's machine reaches a step", "at").
			because("a journal does not hold the backups", "restores").
			because("such a run always ends after its fault phase", "instant").
			because("a page shows only the run of a seed or a replay file", "html", "picture")
)

// replayJournals replays and judges the journals of a cluster, or does what the flags ask for instead.
func replayJournals(c *cobra.Command, dirs []string, r *recordingFlags, s *simFlags, log bool) error {
	if err := r.check(c, dirs); err != nil {
		return err
	}
	if c.Flags().Changed("from") {
		return r.continueInSimulator(c, dirs, s, log)
	}
	if err := ofReplay.check(c, "a journal"); err != nil {
		return err
	}
	out := c.OutOrStdout()
	if c.Flags().Changed("key") {
		return replay.PrintKey(out, dirs, r.to, r.key)
	}
	same, err := r.compare(out, dirs)
	if err != nil {
		return err
	}
	holds, err := r.judge(out, dirs)
	if err == nil && (!same || !holds) {
		return cli.Exit(1)
	}
	return err
}

// check refuses arguments and flags that do not go together.
func (r *recordingFlags) check(c *cobra.Command, dirs []string) error {
	for _, dir := range dirs {
		if info, err := os.Stat(dir); err != nil || !info.IsDir() {
			return cli.Usage(c, fmt.Errorf("%q is no directory: give one seed, one replay file, or the directories of journals", dir))
		}
	}
	if len(dirs) > 1 {
		if err := ofFleet.check(c, "several journals"); err != nil {
			return err
		}
	}
	switch {
	case !c.Flags().Changed("key"):
		return nil
	case r.key == "":
		return cli.Usage(c, fmt.Errorf("--key is empty: %w", replay.ErrNoSuchKey))
	}
	return ofKey.check(c, "--key")
}

// compare steps the machines through each journal, and reports whether they did as recorded.
func (r *recordingFlags) compare(out io.Writer, dirs []string) (same bool, err error) {
	same, compared := true, false
	for _, dir := range dirs {
		res, err := replay.Replay(dir, replay.Options{Process: r.process, To: r.to})
		if err == nil && len(dirs) > 1 {
			_, err = fmt.Fprintf(out, "%s:\n", remedy.ShellWord(dir))
		}
		if err == nil {
			err = res.Print(out)
		}
		if err != nil {
			return false, err
		}
		elsewhere := r.process != "" && res.Turns == 0 && res.Whole() // The process may be in another journal.
		same, compared = same && (res.OK() || elsewhere), compared || res.Turns > 0
	}
	return same && compared, nil
}

// judge reports whether the recorded writes keep the invariants. If not, it tries to write a record.
func (r *recordingFlags) judge(out io.Writer, dirs []string) (holds bool, err error) {
	verdict, err := replay.Judge(dirs, r.to)
	if err != nil {
		return false, err
	}
	holds = verdict.Violation == nil && verdict.Objection == nil
	if err := verdict.Print(out); err != nil || holds || r.record == "" {
		return holds, err
	}
	var rec *record.Record
	if verdict.Violation != nil {
		rec, err = verdict.Violation.Record()
	}
	if rec == nil && verdict.Objection != nil {
		rec, err = replay.RecordOfIncident(&verdict.Objection.Incident)
	}
	if errors.Is(err, replay.ErrNotReproduced) {
		_, err = fmt.Fprintf(out, "no replay file: %v\n", err)
	} else if err == nil {
		err = r.writeRecord(out, rec)
	}
	return false, err
}

// writeRecord writes a record, unless --record is empty.
func (r *recordingFlags) writeRecord(out io.Writer, rec *record.Record) error {
	if r.record == "" {
		return nil
	}
	path, err := rec.Write(r.record)
	if err == nil {
		_, err = fmt.Fprintf(out, "its record: %s (nova sim replay, nova sim shrink)\n", path)
	}
	return err
}

// continueInSimulator replays journals up to a turn of the first, and lets the simulator go on from there.
func (r *recordingFlags) continueInSimulator(c *cobra.Command, dirs []string, s *simFlags, log bool) error {
	if err := ofOnward.check(c, "--from"); err != nil {
		return err
	}
	cfg, err := s.Config(r.seed)
	switch {
	case err != nil:
		return cli.Usage(c, err)
	case r.from == 0:
		return cli.Usage(c, errors.New("--from 0: turns are counted from 1"))
	case cfg.Plan != nil && cfg.Plan.Aimed():
		return cli.Usage(c, fmt.Errorf("--plan: at=… does not go with --from: %s", ofOnward["at"]))
	}
	out := c.OutOrStdout()
	g := replay.ContinueOptions{From: r.from, Seed: r.seed, Plan: cfg.Plan, Effects: s.Effects, Whole: r.whole, Clients: r.clients}
	if log {
		g.Log = withHeading(out)
	}
	on, err := replay.Continue(dirs, g)
	if err != nil {
		return err
	}
	if err := on.Print(out); err != nil {
		return err
	}
	if on.Report != nil && on.Report.Breach != nil {
		if _, err := fmt.Fprintf(out, "again: %s\n", r.showCommand(dirs, s)); err != nil {
			return err
		}
		if err := r.writeRecord(out, on.Record); err != nil {
			return err
		}
	}
	if !on.Replay.OK() || on.Report == nil || on.Report.Breach != nil {
		return cli.Exit(1)
	}
	return nil
}

// showCommand is the command line that repeats such a run and shows each of its events.
func (r *recordingFlags) showCommand(dirs []string, s *simFlags) string {
	b := "nova sim replay"
	for _, dir := range dirs {
		b += " " + remedy.ShellWord(dir)
	}
	b += fmt.Sprintf(" --from %d --seed %d", r.from, r.seed)
	if s.Plan != "" {
		b += " --plan " + remedy.ShellWord(s.Plan)
	}
	if s.Effects > 0 {
		b += fmt.Sprintf(" --effects %d", s.Effects)
	}
	if r.whole {
		b += " --whole"
	}
	if r.clients {
		b += " --clients"
	}
	return b + " --log"
}
