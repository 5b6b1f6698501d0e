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
func setupOf(f *pflag.FlagSet) remedy.Setup {
	if f == nil {
		return remedy.Fleet
	}
	serve := false
	if data := f.Lookup("data"); data != nil {
		_, serve = data.Annotations[ofServe]
	}
	switch postgres := hasValue(f, "postgres"); {
	case postgres && serve:
		return remedy.ServePostgres
	case postgres:
		return remedy.Postgres
	case serve:
		return remedy.Directory
	}
	return remedy.Fleet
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
