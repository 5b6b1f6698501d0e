package driver

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"log/slog"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"nova/core"
)

var errOneObject = errors.New("input/output error")

// storeLog is the log of a process with one store.
type storeLog struct {
	*limitedLog
	text bytes.Buffer
}

func withStoreLog(t *testing.T, name string, test func(*testing.T, *storeLog)) {
	t.Run(name, func(t *testing.T) {
		synctest.Test(t, func(t *testing.T) {
			l := &storeLog{}
			l.limitedLog = newLimitedLog(slog.New(slog.NewTextHandler(&l.text, nil)), &Incidents{})
			test(t, l)
		})
	})
}

func (l *storeLog) fail(op core.Op) { l.logReply(&op, unknown, errOneObject) }

// answerOthers answers some reads and writes of a healthy object.
func (l *storeLog) answerOthers() {
	healthy := core.Obj{Store: "s", Key: "healthy"}
	for range backRequests {
		l.logReply(new(core.Stat(healthy)), core.Reply{}, nil)
		l.logReply(new(core.Create(healthy, nil, 0)), core.Reply{}, nil)
	}
}

func (l *storeLog) expect(t *testing.T, lines int, with ...string) {
	t.Helper()
	text := l.text.String()
	for _, want := range with {
		if !strings.Contains(text, want) {
			t.Errorf("the log lacks %q:\n%s", want, text)
		}
	}
	if got := strings.Count(text, "\n"); got != lines {
		t.Errorf("the log has %d lines, want %d:\n%s", got, lines, text)
	}
	l.text.Reset()
}

func TestARequestThatKeepsFailingOnOneObjectIsLogged(t *testing.T) {
	o := core.Obj{Store: "s", Key: "data/sick"}
	for _, op := range []core.Op{
		core.Delete(o), core.Stat(o), core.ReadRange(o, 8, 8), core.ReadTail(o, 8), core.ListUploads(o), core.Abort(o, "u"), core.List("s", o.Key, "", 1),
		core.Create(o, nil, 0), core.CreateUpload(o, 0), core.UploadPart(o, "u", 2, nil, 0), core.Complete(o, "u", nil, 0),
	} {
		withStoreLog(t, op.Kind.String(), func(t *testing.T, l *storeLog) {
			l.fail(op)
			l.logReply(&op, core.Reply{}, nil)
			l.logReply(&op, unknown, context.Canceled)
			l.logReply(&op, unknown, context.Canceled)
			l.answerOthers()
			l.expect(t, 0)

			if bringsBytes(&op) { // The driver has not repeated it.
				l.fail(op)
				l.answerOthers()
				l.expect(t, 0)
				time.Sleep(10 * time.Minute)
				l.logReply(new(core.UploadPart(o, "u", 1, nil, 0)), core.Reply{}, nil)
			}
			l.fail(op)
			l.answerOthers()
			l.expect(t, 1, "level=WARN", "s/data/sick", errOneObject.Error())
		})
	}
}

func TestFailingObjectsAreBounded(t *testing.T) {
	for name, request := range map[string]func(core.Obj) core.Op{
		"deletes": core.Delete, "writes": func(o core.Obj) core.Op { return core.Create(o, nil, 0) },
	} {
		withStoreLog(t, name, func(t *testing.T, l *storeLog) {
			for range 2 {
				for i := range 3 * mostSuspects {
					l.fail(request(core.Obj{Store: "s", Key: fmt.Sprint("data/", i)}))
					l.answerOthers()
				}
			}
			l.expect(t, 10, "s/data/0")
			if f := &l.incidents.failing; len(f.suspects) > mostSuspects || len(f.waiting) > 0 {
				t.Errorf("%d writes are remembered, and failures of %d stores wait", len(f.suspects), len(f.waiting))
			}
			time.Sleep(suspectLife)
			for range 2 {
				l.fail(request(core.Obj{Store: "s", Key: "data/later"}))
				l.answerOthers()
			}
			if text := l.text.String(); !strings.Contains(text, "s/data/later") || strings.HasSuffix(strings.SplitN(text, "\n", 2)[0], "more=0") {
				t.Errorf("a later failure, or the count of those left out, is missing:\n%s", text)
			}
		})
	}
}

func TestAnOutageHasNoLinesForItsObjects(t *testing.T) {
	withStoreLog(t, "of a store that answers one request in five", func(t *testing.T, l *storeLog) {
		for i := range 100 {
			op := core.Delete(core.Obj{Store: "s", Key: fmt.Sprint("data/", i)})
			if i > outageRequests && i%5 == 0 {
				l.logReply(&op, core.Reply{}, nil)
			} else {
				l.fail(op)
			}
		}
		time.Sleep(backAfter)
		l.answerOthers()
		l.answerOthers()
		l.expect(t, 2, "an outage begins", "key=data/9", "an outage is over")
	})
	withStoreLog(t, "of its writes", func(t *testing.T, l *storeLog) {
		o := core.Obj{Store: "s", Key: "data/1"}
		for range 20 {
			l.fail(core.Create(o, nil, 0))
			l.logReply(new(core.Stat(o)), core.Reply{Outcome: core.Absent}, nil)
		}
		time.Sleep(backAfter)
		l.answerOthers()
		l.answerOthers()
		l.expect(t, 2, "an outage begins: s (writes)", "key=data/1", "an outage is over")
	})
}
