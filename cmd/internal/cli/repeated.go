package cli

import (
	"fmt"
	"log/slog"
	"slices"
	"strings"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"
)

// servers take the last value of a repeated flag, with a warning. A unit may override a setting in that way, and
// must start without a person.
var servers = []string{"nova serve", "nova star", "nova auditor", "nova cache"}

// addsUp reports whether all values of a repeated flag count.
func addsUp(f *pflag.Flag) bool {
	kind := f.Value.Type()
	return strings.HasSuffix(kind, "Slice") || strings.HasSuffix(kind, "Array") || kind == "limits"
}

// refuseRepeated makes a command refuse a flag that has lost one of its values. The message shows no value, because
// it may be a secret.
func refuseRepeated(c *cobra.Command) {
	run := c.RunE
	if run == nil {
		return
	}
	c.RunE = func(c *cobra.Command, given []string) error {
		var repeated []string
		c.Flags().Visit(func(f *pflag.Flag) {
			if v, ok := f.Value.(*tolerant); ok && v.differs && !addsUp(f) {
				repeated = append(repeated, f.Name)
			}
		})
		for _, name := range repeated {
			cause := fmt.Sprintf("--%s is given more than once, but takes only one value", name)
			if !slices.Contains(servers, c.CommandPath()) {
				return Usage(c, fmt.Errorf("%s: give one, or run the command for each", cause))
			}
			Say(c.ErrOrStderr(), slog.LevelWarn, "nova: warning:", cause+": the last one counts")
		}
		return run(c, given)
	}
}
