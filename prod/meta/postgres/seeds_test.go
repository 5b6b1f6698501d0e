package postgres

import (
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"regexp"
	"testing"
	"testing/synctest"
	"time"

	"pgregory.net/rapid"

	"nova/core"
	"nova/internal/testkit/steptest"
)

const leftUnsent, failedAtLogin = "a caller gives up while it waits", "a call fails for a refused login"

// Reads, renewals and transactions come while the server refuses logins, has few connections to give, is down or
// hangs, and connections break. Each gets its own answer, and none is sent after its caller has given up. Renewals
// go first, connections that cannot be replaced stay open, and the database's own jobs run on time.
func TestSeedsOfLogins(t *testing.T) {
	coverage := steptest.Cover(t, leftUnsent, failedAtLogin)
	rapid.Check(t, steptest.Property(func(c *steptest.Case) {
		s := newSeed(c, coverage)
		d := s.server.Database
		watch := steptest.NewWatch(c, d, "pool.idle", "pool.aside", "pool.refusals", "run.seen", "queue.filled", "txn", "Database.blocker",
			"Database.life", "pool.life") // Each idle connection has a callback there.
		watch.CheckWaiters(s.wake)
		c.Step("call", 10, s.call)
		c.Pauses(6, time.Millisecond, 20*time.Millisecond, time.Second, 3*time.Second, 10*time.Second, 50*time.Second)
		c.Step("server", 2, func() {
			s.server.set(steptest.Pick(c, "condition", works, codePassword, works, codeProtocol, isDown, hangs), steptest.Pick(c, "limit", 100, 5, 3, 1, 0))
		})
		c.Step("check the next start", 1, func() { c.Go(d.checkStart) })
		if !s.roleOnlyReads {
			c.Step("administer", 1, s.administer)
			c.Step("read a revision", 1, s.readRevision)
		}
		c.Run(s.check)
		s.rest()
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
	administration
}

func newSeed(c *steptest.Case, coverage *steptest.Coverage) *seed {
	s := &seed{Case: c, coverage: coverage, calls: map[string]*seedCall{}}
	s.administration = administration{fsync: "on", expired: time.Now(), compactAt: time.Now(), unpinned: map[int64]time.Time{}}
	config := Config{
		Schema: steptest.Pick(c, "schema", "", "other"), History: steptest.Pick(c, "history", 0, 50*time.Second, time.Hour), Log: c.Logger(),
		AllowReader: c.Below("allows a reader", 3) < 2, AllowFsyncOff: c.Below("allows fsync off", 4) == 3,
	}
	steptest.Options(coverage, c, &config, "URL", "ReadPassword", "Create", "Quota") // Only a real server shows their effects.
	s.roleOnlyReads = config.AllowReader && c.Below("the role only reads", 2) == 0   // Then no job's traffic hides a stall.
	s.server = newSimulatedServer(c.Context(), config)
	s.server.answer, s.server.script, s.server.onClose = s.answer, s.script, s.checkClose
	if _, err := s.server.start(c.Context()); err != nil {
		c.Fatal(err)
	}
	synctest.Wait()
	return s
}

func (s *seed) check() {
	s.checkLogins()
	s.checkJobs()
	s.checkReports()
}

// rest lets the last condition go on without clients, and then ends it.
func (s *seed) rest() {
	time.Sleep(idleFor + 3*callTimeout)
	synctest.Wait()
	s.Locked(s.check)
	s.server.pool.mu.Lock()
	if idle := len(s.server.pool.idle); idle > 4 && s.server.condition != codePassword && !s.roleOnlyReads {
		s.Errorf("the connections of a burst must be closed, since others may need them: %d are idle", idle)
	}
	s.server.pool.mu.Unlock()
	s.server.set(works, 100)
	s.Locked(func() { s.fsync, s.isLocked = "on", false })
	length := 80 * time.Second
	if s.Below("a long rest", 16) == 7 {
		length = 11 * time.Minute
	}
	time.Sleep(length)
	synctest.Wait()
	s.Lock()
	defer s.Unlock()
	s.check()
	if !s.roleOnlyReads && (s.toldBlocker != s.blocker || min(length, time.Since(s.checked)) == 11*time.Minute) {
		s.Errorf("the vacuum and the next start must be checked regularly: %+v", s.administration)
	}
}

type seedCall struct {
	number          int64 // its answer
	kind            string
	takes           time.Duration
	breaks          bool // its connection, at the first try
	began, deadline time.Time
	sent            int
	overtaken       time.Time // when another kind of call was first sent, while this one waited for a connection
}

func (s *seed) call() {
	d, began := s.server.Database, time.Now()
	c := &seedCall{
		began: began, number: int64(len(s.calls) + 1), kind: steptest.Pick(s.Case, "kind", "read", "transaction", "renewal", "count"),
		takes:    steptest.Pick(s.Case, "takes", time.Millisecond, 50*time.Millisecond, callTimeout-time.Second, 2*callTimeout),
		breaks:   s.Below("breaks", 7) == 6,
		deadline: began.Add(steptest.Pick(s.Case, "patience", 24*time.Hour, 24*time.Hour, loginTakes/2, time.Second)),
	}
	name := fmt.Sprintf("<%06d>", c.number) // It is as long as the id of a lease.
	s.calls[name] = c
	ctx, cancel := context.WithDeadline(s.Context(), c.deadline)
	own := &session{db: d, lease: int64(binary.BigEndian.Uint64([]byte(name))), ttl: time.Minute, life: ctx}
	perform := func() (int64, error) {
		in, r := d.reads, request{function: c.kind, args: [][]byte{[]byte(name)}}
		switch c.kind {
		case "transaction":
			reply, err := own.Txn(ctx, []core.Write{core.Put(name, "value")})
			return reply.Rev, err
		case "renewal":
			_, err := own.renew(make(lane, 1))
			return c.number, err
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
		case c.sent == 0 && !errors.Is(err, context.DeadlineExceeded) && s.server.calmFor() > time.Since(began):
			s.Errorf("a call must be sent while the server works: %v", err)
		case isRefusal(err) && s.server.oldest().Before(began):
			s.Errorf("a call fails although a connection works: %v", err)
		}
	})
}

var callName = regexp.MustCompile(`<\d{6}>`)

// answer returns the numbers of the calls in a query.
func (s *seed) answer(sql string, args []byte) (numbers []int64, breaks bool) {
	var takes time.Duration
	s.Lock()
	for _, name := range callName.FindAllString(string(args), -1) {
		s.Trace(name)
		c := s.calls[name]
		if time.Now().After(c.deadline) || (c.kind == "transaction" && c.sent > 0) {
			s.Errorf("no call is sent after its caller has left, and no transaction twice: %+v", c)
		}
		s.checkTurn(c)
		c.sent++
		numbers, takes, breaks = append(numbers, c.number), max(takes, c.takes), breaks || (c.breaks && c.sent == 1)
	}
	if numbers == nil {
		s.Trace(sql)
		numbers = append(numbers, s.answerJob(sql, args))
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
		least, most := 500*time.Millisecond, 3600*time.Millisecond
		if min(retries[i-1].Sub(s.server.changed), retries[i-1].Sub(s.server.refusedAt)) > loginWindow {
			least = 2500 * time.Millisecond
			if s.server.condition == codeProtocol { // The end of a failover must soon be noticed.
				least, most = 900*time.Millisecond, 1300*time.Millisecond
			}
		}
		if pause := retries[i].Sub(retries[i-1]); pause < least || pause > most {
			s.Errorf("refused logins must be spaced, and are %v apart", pause)
		}
	}
}

// checkTurn judges a call that is being sent. A renewal waits only for its login, or for the first free connection.
func (s *seed) checkTurn(c *seedCall) {
	if c.kind == "renewal" {
		waited, wasOvertaken := time.Since(c.began), !c.overtaken.IsZero() && time.Now().After(c.overtaken)
		if c.sent == 0 && (wasOvertaken || (waited > loginTakes && s.server.calmFor() > waited)) {
			s.Errorf("a renewal must wait for no other call: it is sent after %v", waited)
		}
		return
	}
	s.server.mu.Lock()
	defer s.server.mu.Unlock()
	for _, other := range s.calls {
		if other.overtaken.IsZero() && time.Now().After(other.began) && time.Now().After(s.server.loginsEnd) {
			other.overtaken = time.Now()
		}
	}
}

// checkClose judges a connection that the pool closes. The server's mutex is held.
func (s *seed) checkClose(c *conn) {
	isLast := func(outcome string) bool {
		for other, at := range s.server.outcomes {
			if other != outcome && !at.Before(s.server.outcomes[outcome]) {
				return false
			}
		}
		return true
	}
	isUnused := time.Since(c.used) > idleFor
	switch {
	case c.broken, s.server.life.Err() != nil:
	case isUnused && time.Since(s.server.lastRefusal) == 0: // The pool may not know of the refusal yet.
	case isLast(codePassword), isLast(codeTooMany) && (!isUnused || len(s.server.open) <= 3):
		s.Errorf("a connection that works and cannot be replaced must stay open: it is one of %d", len(s.server.open))
	}
}
