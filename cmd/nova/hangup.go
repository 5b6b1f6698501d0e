package main

import (
	"os"
	"os/signal"
	"syscall"

	"github.com/spf13/cobra"

	"nova/internal/reload"
)

// reloadOnHangup lets SIGHUP reload a server's files, until done is called. It never stops the
// server: a closed terminal cannot be told from a renewal hook.
func reloadOnHangup(c *cobra.Command) (done func()) {
	var logs logFlags
	logs.level, _ = c.Flags().GetString("log-level")
	logs.format, _ = c.Flags().GetString("log-format")
	log, err := logs.logger()
	if err != nil { // The command reports it.
		return func() {}
	}
	hangups := make(chan os.Signal, 1)
	signal.Notify(hangups, syscall.SIGHUP)
	go func() {
		for range hangups {
			log.Info("SIGHUP: credentials, certificates and tokens are read again")
			reload.Request()
		}
	}()
	return func() {
		signal.Stop(hangups)
		close(hangups)
	}
}
