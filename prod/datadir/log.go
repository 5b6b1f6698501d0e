package datadir

import (
	"errors"
	"log/slog"
	"os"
	"strings"
	"sync/atomic"

	"go.uber.org/zap"
	"go.uber.org/zap/zapcore"
)

// errorLog passes on etcd's errors, except those with which it reports its own orderly end, and
// one of a first start: etcd may look for its storage version before its first commit, and looks again.
type errorLog struct {
	log     *slog.Logger
	dir     string
	closing atomic.Bool
	fatal   chan error    // StartEtcd receives from it,
	started chan struct{} // until this is closed
}

func newEncoder() zapcore.Encoder {
	return zapcore.NewConsoleEncoder(zapcore.EncoderConfig{MessageKey: "msg", ConsoleSeparator: " "})
}

func (l *errorLog) logger(level zapcore.Level) *zap.Logger {
	return zap.New(zapcore.NewCore(newEncoder(), zapcore.AddSync(l), level), zap.WithFatalHook(l), zap.WithPanicHook(l))
}

func (l *errorLog) Write(line []byte) (int, error) {
	if text := string(line); !l.closing.Load() && !strings.Contains(text, "cannot detect storage schema version: missing term information") {
		l.log.Error("etcd reports an error", "err", strings.TrimSpace(text))
	}
	return len(line), nil
}

// OnWrite follows an error after which etcd must not go on. During a start it becomes the error of
// StartEtcd, and etcd's goroutine stays blocked.
func (l *errorLog) OnWrite(entry *zapcore.CheckedEntry, fields []zapcore.Field) {
	text := entry.Message
	if line, err := newEncoder().EncodeEntry(entry.Entry, fields); err == nil {
		text = strings.TrimSpace(line.String())
	}
	select {
	case l.fatal <- unreadable(l.dir, EtcdDir(l.dir), errors.New(text)):
		select {}
	case <-l.started:
	}
	if entry.Level == zap.FatalLevel {
		os.Exit(1)
	}
	panic(text)
}
