package cmdio

import (
	"fmt"
	"io"
	"log/slog"
	"os"
	"strings"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"nova/cmd/internal/target"
	"nova/internal/human"
)

// LogFlags say how a process logs.
type LogFlags struct {
	Level, Format string
}

func (l *LogFlags) Register(f *pflag.FlagSet, level string) {
	f.StringVar(&l.Level, "log-level", level, "lowest level that is logged: debug, info, warn or error")
	f.StringVar(&l.Format, "log-format", "text", "text or json")
}

// LogsJSON reports whether a command line asks for a log in JSON. It does not need the line to be right, since
// its errors belong into that log.
func LogsJSON(root *cobra.Command, args []string) bool {
	if c, _, err := root.Find(args); err != nil || c.Flag("log-format") == nil {
		return false
	}
	f := pflag.NewFlagSet("", pflag.ContinueOnError)
	f.SetOutput(io.Discard)
	f.ParseErrorsAllowlist.UnknownFlags = true
	format := f.String("log-format", os.Getenv(target.VariableOf("log-format")), "")
	_ = f.Parse(args) // The command reports what is wrong.
	return strings.EqualFold(human.Clean(*format), "json")
}

// Logger logs to standard error.
func (l *LogFlags) Logger(c *Call) (*slog.Logger, error) {
	var level slog.Level
	if err := level.UnmarshalText([]byte(l.Level)); err != nil {
		return nil, fmt.Errorf("--log-level %q: give debug, info, warn or error", l.Level)
	}
	o := &slog.HandlerOptions{Level: level, ReplaceAttr: c.Speller().Attr(c.Target.Setup())}
	switch l.Format {
	case "text":
		return slog.New(slog.NewTextHandler(os.Stderr, o)), nil
	case "json":
		return slog.New(slog.NewJSONHandler(os.Stderr, o)), nil
	}
	return nil, fmt.Errorf("--log-format %q: give text or json", l.Format)
}
