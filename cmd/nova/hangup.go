package main

import (
	"context"
	"os"
	"os/signal"
	"syscall"

	"github.com/spf13/cobra"

	"nova/internal/reload"
)

// reloadOnHangup lets SIGHUP reload a server's files, until done is called. If the signal means that
// the server's terminal was closed, it ends the command's context, except under nohup.
func reloadOnHangup(c *cobra.Command) (done func()) {
	ctx, stop := context.WithCancel(c.Context())
	c.SetContext(ctx)
	attached := !signal.Ignored(syscall.SIGHUP) && hasTerminal()
	var logs logFlags
	logs.level, _ = c.Flags().GetString("log-level")
	logs.format, _ = c.Flags().GetString("log-format")
	log, err := logs.logger()
	if err != nil { // The command reports it.
		return stop
	}
	hangups := make(chan os.Signal, 1)
	signal.Notify(hangups, syscall.SIGHUP)
	go func() {
		for range hangups {
			if attached && !hasTerminal() {
				stop()
				continue
			}
			log.Info("SIGHUP: credentials, certificates and tokens are read again")
			reload.Request()
		}
	}()
	return func() {
		signal.Stop(hangups)
		close(hangups)
		stop()
	}
}

func hasTerminal() bool {
	terminal, err := os.Open("/dev/tty")
	return err == nil && terminal.Close() == nil
}
