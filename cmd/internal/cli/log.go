package cli

import (
	"bytes"
	"context"
	"fmt"
	"io"
	"log/slog"
	"sync"
)

// JSONLog is the standard error of a command with --log-format json. Each line that is written to it
// becomes a line of that log, so that a collector meets nothing else.
type JSONLog struct {
	log *slog.Logger

	mu   sync.Mutex
	line []byte // as far as it is written
}

// NewJSONLog returns one that writes to a stream.
func NewJSONLog(to io.Writer) *JSONLog { return &JSONLog{log: slog.New(slog.NewJSONHandler(to, nil))} }

func (l *JSONLog) Write(b []byte) (int, error) {
	l.mu.Lock()
	defer l.mu.Unlock()
	for part := range bytes.Lines(b) {
		l.line = append(l.line, part...)
		if text, isWhole := bytes.CutSuffix(l.line, []byte("\n")); isWhole {
			l.log.Info(string(text))
			l.line = nil
		}
	}
	return len(b), nil
}

// Say prints an error or a warning after a lead, such as "nova:". A JSONLog gets the level instead.
func Say(to io.Writer, level slog.Level, lead, text string) {
	if l, ok := to.(*JSONLog); ok {
		l.log.Log(context.Background(), level, text)
	} else {
		_, _ = fmt.Fprintln(to, lead, text) // There is no other place to report a failure.
	}
}
