package cmdio

import (
	"fmt"
	"log/slog"
	"os"

	"github.com/spf13/pflag"
)

// LogFlags say how a process logs.
type LogFlags struct {
	Level, Format string
}

func (l *LogFlags) Register(f *pflag.FlagSet, level string) {
	f.StringVar(&l.Level, "log-level", level, "lowest level that is logged: debug, info, warn or error")
	f.StringVar(&l.Format, "log-format", "text", "text or json")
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
