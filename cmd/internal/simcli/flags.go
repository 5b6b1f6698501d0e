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
	"nova/internal/simrun"
)

// simFlags say which run belongs to a seed.
type simFlags struct{ simrun.Options }

func (s *simFlags) register(f *pflag.FlagSet) {
	f.StringVar(&s.Plan, "plan", "", "the fault plan, instead of the seed's own; commas or blanks between the kinds")
	f.StringVar(&s.At, "at", "", `also inject a crash at a row of the crash table ("put-before-commit"), or a boundary of faults/boundaries/list.txt, optionally with @ROLE, and with =before, =after or =silent, or with another fault: =pause, =slow, =late, =lost-reply, =refusal or =jump (=every-pause: each time, not only the first, the second, the fourth, the eighth …)`)
	f.IntVar(&s.Effects, "effects", 0, "effects of a run before its requests stop, and all faults but a few crashes of auditors (0: drawn)")
	f.BoolVar(&s.Restores, "restores", false, "lose the metastore or set it back several times in every run")
	f.BoolVar(&s.NoBackups, "no-backups", false, "keep no backups in any run, so that no delete waits for one")
	f.BoolVar(&s.NoGuard, "no-guard", false, "judge by the invariants alone, without the auditors' guard")
	f.BoolVar(&s.Instant, "instant", false, "end a run where its requests would stop: only immediate violations are found")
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
