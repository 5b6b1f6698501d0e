package simcli

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"nova/cmd/internal/cli"
	"nova/core/incident"
	"nova/internal/wholefile"
	"nova/sim"
	"nova/sim/record"
	"nova/sim/replay"
	"nova/sim/story"
)

// isIncident reports whether a path is that of an incident file.
func isIncident(path string) bool {
	if info, err := os.Stat(path); err != nil || !info.Mode().IsRegular() { // A pipe would lose its first bytes.
		return false
	}
	file, err := os.Open(path)
	if err != nil {
		return false
	}
	defer func() { _ = file.Close() }()             // It was only read.
	head, _ := io.ReadAll(io.LimitReader(file, 64)) // Whoever reads it as a record reports the error.
	return incident.Is(string(head))
}

func readIncident(path string) (*incident.File, error) {
	text, err := wholefile.Replay.Read(path)
	if err != nil {
		return nil, err
	}
	f, err := incident.Decode(string(text))
	if err != nil {
		return nil, fmt.Errorf("%s: %w", path, err)
	}
	return f, nil
}

var ofIncidents = ignoredFlags{}.
	because("the file already contains the inputs of the run", "plan", "at", "effects", "instant", "restores", "no-backups", "no-guard").
	because("it needs a replay file, which nova sim shrink makes from the incident file", "log", "story", "html", "picture")

// replayIncident prints an incident file, and whether this build repeats it.
func replayIncident(c *cobra.Command, path string) error {
	if err := ofIncidents.check(c, "an incident file"); err != nil {
		return err
	}
	out := c.OutOrStdout()
	f, err := readIncident(path)
	if err == nil {
		err = replay.PrintIncident(out, f)
	}
	if err != nil {
		return cli.Fail(c, err)
	}
	if _, err := replay.RecordOfIncident(f); errors.Is(err, replay.ErrNotReproduced) {
		_, err = fmt.Fprintln(out, "this build does not repeat it")
		return err
	}
	if _, err := fmt.Fprintln(out, "this build repeats it: nova sim shrink makes a test of the file"); err != nil {
		return err
	}
	return cli.Exit(1)
}

// shrinkIncident is story.Shrink for an incident file.
func shrinkIncident(ctx context.Context, out io.Writer, path, into string, budget time.Duration, scene func(*sim.Sim)) error {
	f, err := readIncident(path)
	if err != nil {
		return err
	}
	var rec *record.Record
	if err := unlessInterrupted(ctx, "replaying "+path, func() (err error) {
		rec, err = replay.RecordOfIncident(f)
		return err
	}); err != nil {
		return err
	}
	return story.ShrinkRecord(ctx, out, rec, cmp.Or(into, strings.TrimSuffix(path, filepath.Ext(path))+record.Ext), budget, scene)
}
