package steptest

import (
	"fmt"
	"log/slog"
	"strings"
	"sync"
	"time"
)

// Logf begins a line of the case's log with the simulated time.
func (c *Case) Logf(format string, args ...any) {
	c.Helper()
	c.T.Logf("%v: %s", time.Since(c.began), fmt.Sprintf(format, args...))
}

// Logger returns a log for the code under test. The first violation prints its last lines.
func (c *Case) Logger() *slog.Logger {
	return slog.New(slog.NewTextHandler(&c.logTail, &slog.HandlerOptions{ReplaceAttr: func(_ []string, a slog.Attr) slog.Attr {
		if a.Key == slog.TimeKey && a.Value.Kind() == slog.KindTime {
			a.Value = slog.DurationValue(a.Value.Time().Sub(c.began))
		}
		return a
	}}))
}

const tailLines = 40

// logTail keeps the last writes, each of which is a line.
type logTail struct {
	mu    sync.Mutex
	lines []string
}

func (l *logTail) Write(line []byte) (int, error) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.lines = append(l.lines[max(len(l.lines)+1-tailLines, 0):], string(line))
	return len(line), nil
}

func (l *logTail) String() string {
	l.mu.Lock()
	defer l.mu.Unlock()
	return strings.Join(l.lines, "")
}
