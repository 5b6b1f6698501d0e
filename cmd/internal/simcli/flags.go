package simcli

import (
	"errors"
	"fmt"
	"io/fs"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"nova/cmd/internal/cli"
	"nova/faults"
	"nova/sim"
	"nova/sim/clients"
)

// simFlags say which run belongs to a seed.
type simFlags struct {
	plan     string
	at       string
	effects  int
	instant  bool
	restores bool
	bare     bool
	noGuard  bool
}

func (s *simFlags) register(f *pflag.FlagSet) {
	f.StringVar(&s.plan, "plan", "", "the fault plan, instead of the seed's own; commas or blanks between the kinds")
	f.StringVar(&s.at, "at", "", `also inject a crash at a row of the crash table ("put-before-commit"), or a boundary of faults/boundaries/list.txt, optionally with @ROLE, and with =before, =after or =silent, or with another fault: =pause, =slow, =late, =lost-reply, =refusal or =jump (=every-pause: each time, not only the first, the second, the fourth, the eighth …)`)
	f.IntVar(&s.effects, "effects", 0, "effects of a run before its requests stop, and all faults but a few crashes of auditors (0: drawn)")
	f.BoolVar(&s.restores, "restores", false, "lose the metastore or set it back several times in every run")
	f.BoolVar(&s.bare, "no-backups", false, "keep no backups in any run, so that no delete waits for one")
	f.BoolVar(&s.noGuard, "no-guard", false, "judge by the invariants alone, without the auditors' guard")
	f.BoolVar(&s.instant, "instant", false, "end a run where its requests would stop: only immediate violations are found")
}

// maxEffects is the most effects that a run may have: it would take a day. A record refuses more,
// too.
const maxEffects = 1 << 24

// config is the run of a seed.
func (s *simFlags) config(seed uint64) (sim.Config, error) {
	cfg := sim.Config{Seed: seed, Effects: s.effects, Instant: s.instant, Restores: s.restores, NoBackups: s.bare, NoGuard: s.noGuard, Scene: clients.Nova}
	if s.restores && s.bare {
		return cfg, errors.New("--restores needs backups: leave --no-backups out")
	}
	if s.effects < 0 || s.effects > maxEffects {
		return cfg, fmt.Errorf("--effects %d: give how many, up to %d, or 0 for what the seed draws", s.effects, maxEffects)
	}
	if s.plan != "" {
		p, err := faults.Parse(strings.ReplaceAll(s.plan, ",", " "))
		if err != nil {
			return cfg, fmt.Errorf("--plan: %w", err)
		}
		cfg.Plan = &p
	}
	if row, side, sided := strings.Cut(s.at, "="); sided {
		if _, is := faults.RowNamed(row); is {
			return cfg, fmt.Errorf("--at %q: %q is a row of the crash table, and says itself on which side to cut: leave %q out", s.at, row, "="+side)
		}
	}
	at, err := faults.ParseAim(s.at)
	if err != nil {
		return cfg, fmt.Errorf("--at: %w", err)
	}
	cfg.At = at
	return cfg, nil
}

// seedArguments are the arguments of replay and shrink that repeat a run to the byte. If the run had a
// target, that is part of the plan in its report.
func seedArguments(c *sim.Config, r *sim.Report) string {
	plan := c.Plan
	if c.At != (faults.Aim{}) {
		plan = &r.Plan
	}
	return fmt.Sprint(c.Seed) + flagsOf(c, plan)
}

// flagsOf returns the flags of a run with a plan, which may be nil. A blank precedes each.
func flagsOf(c *sim.Config, plan *faults.Plan) (s string) {
	if plan != nil {
		s = " --plan " + shellWord(plan.String())
	}
	if c.Effects > 0 {
		s += " --effects " + strconv.Itoa(c.Effects)
	}
	if c.Restores {
		s += " --restores"
	}
	if c.NoBackups {
		s += " --no-backups"
	}
	if c.NoGuard {
		s += " --no-guard"
	}
	if c.Instant {
		s += " --instant"
	}
	return s
}

// shellWord is a text as one word of a shell's command line.
func shellWord(s string) string {
	if s != "" && !strings.ContainsAny(s, " \t\n\"'`$\\&|;<>()*?[]#~{}!") {
		return s
	}
	return "'" + strings.ReplaceAll(s, "'", `'\''`) + "'"
}

// ignoredFlags are flags that have no effect on a command, each with the reason.
type ignoredFlags map[string]string

// because adds flags that have no effect for the same reason.
func (m ignoredFlags) because(why string, flags ...string) ignoredFlags {
	for _, f := range flags {
		m[f] = why
	}
	return m
}

// check refuses a flag that was given and would be ignored.
func (m ignoredFlags) check(c *cobra.Command, what string) error {
	var errs []error
	for _, name := range slices.Sorted(maps.Keys(m)) {
		if c.Flags().Changed(name) {
			errs = append(errs, fmt.Errorf("--%s does not go with %s: %s", name, what, m[name]))
		}
	}
	if errs == nil {
		return nil
	}
	return cli.Usage(c, errors.Join(errs...))
}

// canWrite reports why a file cannot be written. It is asked before a long run whose result goes
// there, and leaves nothing behind.
func canWrite(flag, path string) error {
	info, err := os.Stat(path)
	switch {
	case path == "":
		return nil
	case err == nil && info.IsDir():
		err = errors.New("it is a directory")
	case err == nil:
		var f *os.File
		if f, err = os.OpenFile(path, os.O_WRONLY, 0); err == nil {
			err = f.Close()
		}
	case errors.Is(err, fs.ErrNotExist):
		err = canMake(filepath.Dir(path))
	}
	if err != nil {
		return fmt.Errorf("%s %s cannot be written: %w", flag, path, err)
	}
	return nil
}

// canFill is canWrite of a folder that is made when the first file comes into it.
func canFill(flag, dir string) error {
	if dir == "" {
		return nil
	}
	for at := filepath.Clean(dir); ; at = filepath.Dir(at) {
		_, err := os.Stat(at)
		if errors.Is(err, fs.ErrNotExist) && at != filepath.Dir(at) {
			continue
		}
		if err == nil {
			err = canMake(at)
		}
		if err != nil {
			return fmt.Errorf("%s %s cannot be written: %w", flag, dir, err)
		}
		return nil
	}
}

// canMake reports why no file can be made in a folder.
func canMake(dir string) error {
	f, err := os.CreateTemp(dir, ".nova-*")
	if err != nil {
		return err
	}
	return errors.Join(f.Close(), os.Remove(f.Name()))
}
