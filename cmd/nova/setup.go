package main

import (
	"context"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"nova/cmd/internal/cli"
	"nova/internal/remedy"
)

// ofServe marks the --data of nova serve, and of a command that has joined one.
const ofServe = "of nova serve"

// setupOf says how Nova is run, by a command's parsed flags.
func setupOf(f *pflag.FlagSet) (s remedy.Setup) {
	if f == nil {
		return s
	}
	if data := f.Lookup("data"); data != nil {
		_, s.Serve = data.Annotations[ofServe]
	}
	if postgres := f.Lookup("postgres"); postgres != nil && postgres.Value.String() != "" {
		s.Metastore = remedy.Postgres
	} else if s.Serve {
		s.Metastore = remedy.Embedded
	}
	return s
}

// action makes a function a command's action. Its error gets the remedies that work for the command.
func action(f func(ctx context.Context, c *cobra.Command, given []string) error) func(*cobra.Command, []string) error {
	return cli.Action(func(ctx context.Context, c *cobra.Command, given []string) error {
		if err := chooseMetastore(c); err != nil {
			return err
		}
		return setupOf(c.Flags()).Error(f(ctx, c, given))
	})
}
