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
	among         *pflag.FlagSet
}

func (l *LogFlags) Register(f *pflag.FlagSet, level string) {
	l.among = f
	f.StringVar(&l.Level, "log-level", level, "lowest level that is logged: debug, info, warn or error")
	f.StringVar(&l.Format, "log-format", "text", "text or json")
}

// Logger logs to standard error.
func (l *LogFlags) Logger() (*slog.Logger, error) {
	var level slog.Level
	if err := level.UnmarshalText([]byte(l.Level)); err != nil {
		return nil, fmt.Errorf("--log-level %q: give debug, info, warn or error", l.Level)
	}
	o := &slog.HandlerOptions{Level: level, ReplaceAttr: SpellerOf(l.among).Attr(TargetOf(l.among).Setup())}
	switch l.Format {
	case "text":
		return slog.New(slog.NewTextHandler(os.Stderr, o)), nil
	case "json":
		return slog.New(slog.NewJSONHandler(os.Stderr, o)), nil
	}
	return nil, fmt.Errorf("--log-format %q: give text or json", l.Format)
}
