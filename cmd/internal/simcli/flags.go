package simcli

import (
	"errors"
	"fmt"
	"io/fs"
	"maps"
	"os"
	"path/filepath"
	"slices"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"nova/cmd/internal/cli"
	"nova/sim/runner"
)

// simFlags say which run belongs to a seed.
type simFlags struct{ runner.Options }

func (s *simFlags) register(f *pflag.FlagSet) {
	f.StringVar(&s.Plan, "plan", "", `which faults to inject, and how often, such as "late=5000,slow=2500" or "none"; commas or blanks separate the kinds (default: the seed chooses)`)
	f.StringVar(&s.At, "at", "", `also crash a process at this target: a row of the crash table, such as "put-before-commit", or a step of faults/boundaries/list.txt. `+
		`"nova help sim run" explains the suffixes that select a role or another fault`)
	f.IntVar(&s.Effects, "effects", 0, "length of the fault phase, in effects; then clients stop, and only a few auditor crashes follow (0: the seed chooses)")
	f.BoolVar(&s.Restores, "restores", false, "lose or roll back the metastore several times in every run")
	f.BoolVar(&s.NoBackups, "no-backups", false, "run without backups of the metastore, so that auditors keep no object for a backup")
	f.BoolVar(&s.NoGuard, "no-guard", false, "check only the invariants, and turn off the guard that checks each write and delete of an auditor")
	f.BoolVar(&s.Instant, "instant", false, "end each run after its fault phase, without checking that the remaining work finishes")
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
