package main

import (
	"context"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"os"
	"path/filepath"
	"slices"
	"text/tabwriter"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"nova/core"
	"nova/core/incident"
	"nova/internal/human"
	"nova/internal/remedy"
	"nova/prod/daemon"
	"nova/prod/overview"
)

// registerGuard adds --guard.
func registerGuard(f *pflag.FlagSet, mode *daemon.GuardMode) {
	*mode = daemon.GuardRefuses
	f.Var((*guardFlag)(mode), "guard", "what to do with an auditor's write or delete that its own reads do not justify: refuse, report or off")
}

type guardFlag daemon.GuardMode

func (g *guardFlag) String() string { return string(*g) }
func (g *guardFlag) Type() string   { return "string" }

func (g *guardFlag) Set(text string) error {
	if !slices.Contains([]daemon.GuardMode{daemon.GuardRefuses, daemon.GuardReports, daemon.GuardOff}, daemon.GuardMode(text)) {
		return errors.New("give refuse, report or off")
	}
	*g = guardFlag(text)
	return nil
}

func newIncident() *cobra.Command {
	c := &cobra.Command{
		Use: "incident", Short: "List and save the evidence of jobs that the auditors' guard has refused", Args: args(cobra.NoArgs),
		Long: fmt.Sprintf(`Each auditor has a guard, which refuses a write or delete that the job's own reads do not
justify. If it objects to the same job twice, the auditor writes an incident file into the
bucket. The file has what the job has read: rows, keys and names, but no record data. The
newest %d are kept. nova sim shrink turns one into a test. The server may be stopped.`, incident.Kept),
		RunE: func(c *cobra.Command, _ []string) error { return c.Help() },
	}
	var output string
	var get *cobra.Command
	get = incidentCommand("get [NAME]", "Save an incident file, by default the newest", cobra.MaximumNArgs(1),
		func(out io.Writer, files []daemon.IncidentFile, names []string) error {
			return saveIncident(out, files, names, output, spellerOf(get.Flags()))
		})
	get.Flags().StringVarP(&output, "output", "o", "", "the file to write, or - for standard output (default: its name, in this directory)")
	c.AddCommand(incidentCommand("ls", "List the incident files", cobra.NoArgs, printIncidents), get)
	return c
}

func incidentCommand(use, short string, takes cobra.PositionalArgs, do func(io.Writer, []daemon.IncidentFile, []string) error) *cobra.Command {
	cl := clusterFlags{looks: true}
	var logs logFlags
	c := &cobra.Command{
		Use: use, Short: short, Args: args(takes),
		RunE: action(func(ctx context.Context, c *cobra.Command, given []string) error {
			log, dials, err := cl.parsed(&logs, nil)
			if err != nil {
				return usage(c, err)
			}
			on, err := cl.openForIncidents(ctx, dials, log)
			if err != nil {
				return err
			}
			defer func() { _ = on.close() }() // Nothing was written.
			files, err := on.IncidentFiles(ctx)
			if err != nil {
				return err
			}
			return do(c.OutOrStdout(), files, given)
		}),
	}
	cl.register(c.Flags())
	logs.register(c.Flags(), "warn")
	return c
}

// openForIncidents opens the cluster, or its buckets alone if the metastore does not answer. Only the
// metastore knows which cluster of a shared bucket is meant, and which buckets are retired.
func (c *clusterFlags) openForIncidents(ctx context.Context, dials core.Dials, log *slog.Logger) (*cluster, error) {
	cfg, done, unanswered := c.config(ctx, dials, log)
	if unanswered == nil {
		return openConfig(ctx, cfg, done)
	}
	c.withoutEtcd = true
	cfg, done, err := c.config(ctx, dials, log)
	if err != nil {
		return nil, err
	}
	on, err := daemon.OpenBackups(ctx, cfg, "")
	if err != nil { // Its remedy may be a flag that this command does not have.
		return nil, errors.Join(fmt.Errorf("the buckets do not show exactly one cluster, so the metastore is needed: %w", unanswered), done())
	}
	return &cluster{on, func() error { on.Close(); return done() }}, nil
}

func printIncidents(out io.Writer, files []daemon.IncidentFile, _ []string) error {
	if len(files) == 0 {
		_, err := fmt.Fprintln(out, "there is no incident file")
		return err
	}
	table := "NAME\tWRITTEN\tBUILD\tOBJECTION\n"
	for _, file := range files {
		about := "-\t-\tit is damaged, or of a newer release"
		if f, err := incident.Decode(file.Bytes); err == nil {
			about = fmt.Sprintf("%s\t%s\t%s", overview.Moment(f.Objection.At), human.EscapeLine(f.Build), human.EscapeLine(f.Objection.String()))
		}
		table += human.EscapeLine(file.Name) + "\t" + about + "\n"
	}
	w := tabwriter.NewWriter(out, 0, 0, 2, ' ', 0)
	if _, err := io.WriteString(w, table); err != nil {
		return err
	}
	return w.Flush()
}

func saveIncident(out io.Writer, files []daemon.IncidentFile, names []string, path string, spell remedy.Speller) error {
	if len(files) == 0 {
		return errors.New("there is no incident file: an auditor writes one when its guard objects to a job twice")
	}
	i := len(files) - 1
	if len(names) > 0 {
		if i = slices.IndexFunc(files, func(f daemon.IncidentFile) bool { return f.Name == names[0] }); i < 0 {
			return fmt.Errorf("there is no incident file %q: %s lists them", names[0], spell.Command("nova incident ls"))
		}
	}
	switch path {
	case "-":
		_, err := io.WriteString(out, files[i].Bytes)
		return err
	case "":
		path = filepath.Base(files[i].Name)
	}
	if err := os.WriteFile(path, []byte(files[i].Bytes), 0o600); err != nil {
		return fmt.Errorf("save the incident file: %w: give another --output, or - for standard output", err)
	}
	_, err := fmt.Fprintf(out, "saved %s\n", human.EscapeLine(path))
	return err
}
