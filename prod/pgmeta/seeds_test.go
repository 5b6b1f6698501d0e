package pgmeta

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"regexp"
	"testing"
	"testing/synctest"
	"time"

	"pgregory.net/rapid"

	"nova/core"
	"nova/internal/testkit/steptest"
	"nova/prod/exec"
)

const leftUnsent, failedAtLogin = "a caller gives up while it waits", "a call fails for a refused login"

// Reads, renewals and transactions come while the server refuses logins, has few connections to give, is down or
// hangs, and connections break. Each gets its own answer, and none is sent after its caller has given up.
func TestSeedsOfLogins(t *testing.T) {
	coverage := steptest.Cover(t, leftUnsent, failedAtLogin)
	rapid.Check(t, steptest.Property(func(c *steptest.Case) {
		s := &seed{Case: c, coverage: coverage, server: newSimulatedServer(c.Context()), calls: map[string]*seedCall{}}
		d := s.server.Database
		s.server.answer = s.answer
		session, err := d.Session(10_000, nil)
		if err != nil {
			c.Fatal(err)
		}
		go d.sendWrites()
		synctest.Wait()
		watch := steptest.NewWatch(c, d, "pool.idle", "pool.aside", "pool.refusals", "run.seen", "queue.filled", "txn")
		watch.CheckWaiters(s.wake)
		c.Step("call", 10, func() { s.call(session) })
		c.Pauses(6, time.Millisecond, 20*time.Millisecond, time.Second, 10*time.Second, time.Minute)
		c.Step("server", 2, func() {
			s.server.set(steptest.Pick(c, "condition", works, codePassword, works, codeProtocol, isDown, hangs), steptest.Pick(c, "limit", 100, 5, 3, 1, 0))
		})
		c.Step("check the next start", 1, func() { c.Go(d.checkStart) })
		c.Run(s.checkLogins)
		s.server.set(works, 100)
		time.Sleep(connectTimeout + longestPause*12/10 + 2*callTimeout)
		watch.CheckAsNew(d)
		d.pool.closeIdle()
		if s.server.oldest().Before(time.Now()) {
			c.Fatal("at rest the pool must know every open connection")
		}
	}))
}

type seed struct {
	*steptest.Case
	coverage *steptest.Coverage
	server   *simulatedServer
	calls    map[string]*seedCall // by the name that each sends
}

type seedCall struct {
	number   int64 // its answer
	kind     string
	takes    time.Duration
	breaks   bool // its connection, at the first try
	deadline time.Time
	sent     int
}

func (s *seed) call(session exec.Session) {
	d, began := s.server.Database, time.Now()
	c := &seedCall{
		number: int64(len(s.calls) + 1), kind: steptest.Pick(s.Case, "kind", "read", "transaction", "renewal", "count"),
		takes:    steptest.Pick(s.Case, "takes", time.Millisecond, 50*time.Millisecond, callTimeout-time.Second, 2*callTimeout),
		breaks:   s.Below("breaks", 7) == 6,
		deadline: began.Add(steptest.Pick(s.Case, "patience", 24*time.Hour, 24*time.Hour, loginTakes/2, time.Second)),
	}
	name := fmt.Sprintf("<call %d>", c.number)
	s.calls[name] = c
	ctx, cancel := context.WithDeadline(s.Context(), c.deadline)
	perform := func() (int64, error) {
		in, r := d.reads, request{function: c.kind, args: [][]byte{[]byte(name)}}
		switch c.kind {
		case "transaction":
			reply, err := session.Txn(ctx, []core.Write{core.Put(name, "value")})
			return reply.Rev, err
		case "renewal":
			in, r.priority = make(lane, 1), urgent
		case "count":
			in = d.counts
		}
		rows, err := d.call(ctx, in, r)
		if err != nil {
			return 0, err
		}
		return rows[0].number(0), nil
	}
	s.Go(func() {
		defer cancel()
		got, err := perform()
		s.Lock()
		defer s.Unlock()
		s.coverage.Event(s.Case, leftUnsent, c.sent == 0 && errors.Is(err, context.DeadlineExceeded))
		s.coverage.Event(s.Case, failedAtLogin, isRefusal(err))
		switch {
		case err == nil && got != c.number:
			s.Errorf("a call must get its own answer: %s gets %d", name, got)
		case time.Now().After(c.deadline):
			s.Errorf("a call must end with its context: %s is %v late", name, time.Since(c.deadline))
		case isRefusal(err) && s.server.oldest().Before(began):
			s.Errorf("a call fails although a connection works: %v", err)
		}
	})
}

var callName = regexp.MustCompile(`<call \d+>`)

// answer returns the numbers of the calls in a query.
func (s *seed) answer(args [][]byte) (numbers []int64, breaks bool) {
	var takes time.Duration
	s.Lock()
	for _, name := range callName.FindAllString(string(bytes.Join(args, nil)), -1) {
		s.Trace(name)
		c := s.calls[name]
		if time.Now().After(c.deadline) || (c.kind == "transaction" && c.sent > 0) {
			s.Errorf("no call is sent after its caller has left, and no transaction twice: %+v", c)
		}
		c.sent++
		numbers, takes, breaks = append(numbers, c.number), max(takes, c.takes), breaks || (c.breaks && c.sent == 1)
	}
	s.Unlock()
	time.Sleep(takes)
	return numbers, breaks
}

func (s *seed) wake() {
	select {
	case s.server.queue.filled <- struct{}{}:
	default:
	}
	s.server.pool.mu.Lock()
	defer s.server.pool.mu.Unlock()
	s.server.pool.endTurns()
}

func (s *seed) checkLogins() {
	s.server.mu.Lock()
	defer s.server.mu.Unlock()
	for i, retries := 1, s.server.retries; i < len(retries); i++ {
		if pause := retries[i].Sub(retries[i-1]); pause < firstPause || pause > longestPause*12/10 {
			s.Errorf("refused logins must be spaced, and are %v apart", pause)
		}
	}
}
