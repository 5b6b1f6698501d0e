package clientcmd

import (
	"fmt"

	"github.com/spf13/cobra"

	"nova/cmd/internal/cmdio"
	"nova/internal/human"
	"nova/prod/client"
	"nova/prod/s2"
	"nova/prod/status"
)

func (s *streamCommand) list() *cobra.Command {
	var asJSON, withUsage bool
	c := s.call("ls [PREFIX]", "List the streams of a basin", nil, func(c *cmdio.Call, cl *client.Client, prefix string) error {
		if withUsage {
			return s.listUsage(c, cl, prefix, asJSON)
		}
		return printList(c.OutOrStdout(), asJSON, cl.Streams(c.Context(), s.basin, prefix), "STREAM\tCREATED", streamCells)
	})
	c.Flags().BoolVar(&asJSON, "json", false, "a JSON object a line")
	c.Flags().BoolVar(&withUsage, "usage", false, "show the stored bytes of each stream, and their sum; the last seconds' appends may be missing")
	return c
}

func streamCells(info s2.StreamInfo) []string {
	return []string{human.Quote(info.Name), cmdio.TimeCell(&info.CreatedAt)}
}

// listUsage prints the sum after the table. Beside JSON it goes to standard error, so that every line is a stream.
func (s *streamCommand) listUsage(c *cmdio.Call, cl *client.Client, prefix string, asJSON bool) error {
	var streams, bytes int64
	counted := func(yield func(s2.StreamInfo, error) bool) {
		progress := newProgress()
		for info, err := range cl.StreamsWithUsage(c.Context(), s.basin, prefix) {
			if err == nil {
				streams, bytes = streams+1, bytes+*info.StoredBytes
			}
			if progress.isDue() {
				c.PrintErrln("so far: measured", human.Count(streams, "stream"))
			}
			if !yield(info, err) {
				return
			}
		}
	}
	if err := printList(c.OutOrStdout(), asJSON, counted, "STREAM\tCREATED\tSTORED", func(info s2.StreamInfo) []string {
		return append(streamCells(info), status.Bytes(*info.StoredBytes).String())
	}); err != nil {
		return err
	}
	to := c.OutOrStdout()
	if asJSON {
		to = c.ErrOrStderr()
	}
	_, err := fmt.Fprintf(to, "total: %s in %s\n", human.Count(bytes, "byte"), human.Count(streams, "stream"))
	return err
}
