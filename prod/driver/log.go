package driver

import (
	"log/slog"
	"sync/atomic"
	"time"

	"golang.org/x/time/rate"

	"nova/core"
)

// limitedLog logs why effects were not answered OK. When a store or etcd is away, thousands of
// effects fail: that is told as one incident. What else is refused, or keeps failing on one
// object, is told now and then.
type limitedLog struct {
	logger    *slog.Logger
	incidents *Incidents
	limiter   *rate.Limiter
	dropped   atomic.Int64
}

func newLimitedLog(to *slog.Logger, incidents *Incidents) *limitedLog {
	return &limitedLog{logger: to, incidents: incidents, limiter: rate.NewLimiter(rate.Every(10*time.Second), 10)}
}

// logReply logs an answer that an operator may want to explain. Outcomes that machines
// expect in ordinary work are not logged.
func (l *limitedLog) logReply(op *core.Op, r core.Reply, err error) {
	told := l.incidents.Hear(l.logger, op, r, err)
	l.logFailing(op, r, err)
	if told {
		l.logger.Debug("an effect was not answered OK", "op", op.String(), "outcome", r.Outcome.String(), "err", err)
		return
	}
	switch r.Outcome {
	case core.OK, core.Absent, core.Exists, core.Conflict, core.OutOfRange:
		return
	case core.Unknown:
		if err == nil {
			return
		}
	}
	l.warn("an effect was not answered OK", op, r, err)
}

// logFailing logs the requests that an answer shows to keep failing; see failingObjects.
func (l *limitedLog) logFailing(op *core.Op, r core.Reply, err error) {
	failing, more := l.incidents.hearObject(op, r, err)
	if more > 0 {
		l.dropped.Add(more)
	}
	for _, f := range failing {
		l.write("a request keeps failing on one object, while the store answers others", f.op, core.Unknown, f.err)
	}
}

func (l *limitedLog) warn(msg string, op *core.Op, r core.Reply, err error) {
	l.write(msg, op.String(), r.Outcome, err)
}

func (l *limitedLog) write(msg, op string, outcome core.Outcome, err error) {
	if l.limiter.Allow() {
		l.logger.Warn(msg, "op", op, "outcome", outcome.String(), "err", err, "more", l.dropped.Swap(0))
	} else {
		l.dropped.Add(1)
	}
}
