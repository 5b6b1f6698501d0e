//go:build server

package main

import (
	"context"
	"errors"
	"log/slog"

	"github.com/spf13/cobra"

	"nova/prod/daemon"
)

var errServerOnly = errors.New("this is the server-only build, without the embedded S3 server and the simulator: use the full nova")

// localCommands returns commands that say where dev, demo and sim are.
func localCommands() (commands []*cobra.Command) {
	for _, name := range []string{"dev", "demo", "sim"} {
		commands = append(commands, &cobra.Command{
			Use: name, Short: "Not in the server-only build", DisableFlagParsing: true,
			RunE: func(*cobra.Command, []string) error { return errServerOnly },
		})
	}
	return commands
}

func dataConfig(context.Context, *cobra.Command, string, *slog.Logger) (daemon.Config, func() error, error) {
	return daemon.Config{}, nil, errServerOnly
}
