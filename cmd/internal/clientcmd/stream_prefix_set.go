package clientcmd

import (
	"context"
	"errors"
	"fmt"
	"sync/atomic"

	"nova/cmd/internal/cli"
	"nova/cmd/internal/cmdio"
	"nova/internal/human"
	"nova/prod/client"
	"nova/prod/s2"
)

const aboutSet = `Changes a stream's configuration, and shows it.

To change all streams whose names begin with P, give --prefix P instead of NAME. The
command shows what it will do, and asks; without a terminal it needs --yes. It prints the
former settings of each stream that it changes. Streams that are created later get the
basin's defaults.`

// setPrefix is nova stream set --prefix.
func (s *streamCommand) setPrefix(ctx context.Context, c *cmdio.Call, prefix *client.Prefix, flags *streamFlags) error {
	patch, err := flags.patch(c.Flags())
	settings := flags.given(c.Flags())
	if err == nil && settings == "" {
		err = errors.New("--prefix needs a setting to change, such as --max-age")
	}
	if err != nil {
		return cli.Usage(c, err)
	}
	extent, err := prefix.PlanConfigure(ctx)
	if err != nil {
		return err
	}
	if extent.Streams == 0 {
		return errNoMatch(extent, "stream")
	}
	c.PrintErrf("This sets %s on %s.\n", settings, describeExtent(extent))
	if flags.maxAge > 0 {
		c.PrintErrln("Their older records are dropped within a minute. Setting the age back returns none: only a recovery does.")
	}
	if err := askForPrefix(c); err != nil {
		return err
	}
	var done atomic.Int64
	stop := every(progressEvery, func() { c.PrintErrf("so far: set %d of %d\n", done.Load(), extent.Streams) })
	err = prefix.Configure(ctx, patch, func(change client.Reconfigured) error {
		done.Add(1)
		return printFormerSettings(c, change.Stream, change.Is, change.Was)
	})
	stop()
	if err != nil {
		return fmt.Errorf("%w\nOnly %d of %s are set. To go on, run the command again", err, done.Load(), human.Count(extent.Streams, "stream"))
	}
	c.PrintErrf("set %s\n", human.Count(done.Load(), "stream"))
	return nil
}

// printFormerSettings prints a line for a stream that has changed, or may have.
func printFormerSettings(c *cmdio.Call, stream string, is s2.StreamConfig, was *s2.StreamConfig) error {
	former := "settings that this token may not read"
	if was != nil {
		former = flagsBack(is, *was)
	}
	if former == "" {
		return nil
	}
	_, err := fmt.Fprintf(c.OutOrStdout(), "%s\thad %s\n", human.Quote(stream), former)
	return err
}
