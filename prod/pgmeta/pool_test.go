package pgmeta

import (
	"context"
	"errors"
	"fmt"
	"net"
	"slices"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/jackc/pgx/v5/pgconn"
	"github.com/jackc/pgx/v5/pgproto3"

	"nova/internal/wait"
)

const loginTakes = 10 * time.Millisecond

// Conditions of a simulatedServer. Any other is the code with which it refuses a login.
const works, isDown, hangs = "", "down", "hangs"

// simulatedServer gives a pool connections in simulated time.
type simulatedServer struct {
	*Database
	answer func(args [][]byte) (numbers []int64, breaks bool) // of a query, a row for each

	mu        sync.Mutex
	condition string
	limit     int
	open      map[*conn]time.Time // since when

	logins    []time.Time
	refusedAt time.Time   // since when every login has been refused; or zero
	retries   []time.Time // the logins that have begun since
}

func newSimulatedServer(ctx context.Context) *simulatedServer {
	d, err := newDatabase(Config{URL: "postgres://nova:unused@server.invalid/nova?sslmode=disable", Log: quiet})
	if err != nil {
		panic(err)
	}
	context.AfterFunc(ctx, d.end)
	s := &simulatedServer{Database: d, limit: 100, open: map[*conn]time.Time{}}
	s.pool.login, s.answer = s.login, func([][]byte) ([]int64, bool) { return nil, false }
	return s
}

func (s *simulatedServer) set(condition string, limit int) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.condition, s.limit = condition, limit
}

func (s *simulatedServer) login(ctx context.Context) (*conn, error) {
	s.mu.Lock()
	condition, takes := s.condition, loginTakes
	s.logins = append(s.logins, time.Now())
	if !s.refusedAt.IsZero() && time.Now().After(s.refusedAt) {
		s.retries = append(s.retries, time.Now())
	}
	s.mu.Unlock()
	if condition == hangs {
		takes = connectTimeout
	}
	_ = wait.Sleep(ctx, takes) // The pool notices its own end.
	s.mu.Lock()
	defer s.mu.Unlock()
	if condition == works && len(s.open) >= s.limit {
		condition = codeTooMany
	}
	if condition != works && condition != isDown && condition != hangs {
		if s.refusedAt.IsZero() {
			s.refusedAt = time.Now()
		}
		err := s.config.explainLogin(&pgconn.PgError{Code: condition, Message: "refused"})
		if !isRefusal(err) {
			err = refusal{error: err}
		}
		return nil, err
	}
	s.refusedAt, s.retries = time.Time{}, nil
	if condition != works {
		return nil, ErrUnavailable
	}
	return s.accept(), nil
}

// serve answers queries. Scripts wait for a lock in vain.
func (s *simulatedServer) serve(socket net.Conn) {
	defer func() { _ = socket.Close() }()
	backend := pgproto3.NewBackend(socket, socket)
	for message, err := backend.Receive(); err == nil; message, err = backend.Receive() {
		switch m := message.(type) {
		case *pgproto3.Bind:
			numbers, breaks := s.answer(m.Parameters)
			if breaks {
				return
			}
			for _, n := range numbers {
				backend.Send(&pgproto3.DataRow{Values: [][]byte{bigint(n)}})
			}
			continue
		case *pgproto3.Query:
			time.Sleep(time.Second)
			backend.Send(&pgproto3.ErrorResponse{Code: codeLockTimedOut})
		case *pgproto3.Sync:
		default:
			continue
		}
		backend.Send(&pgproto3.ReadyForQuery{TxStatus: 'I'})
		_ = backend.Flush() // The next Receive fails too.
	}
}

func (s *simulatedServer) accept() *conn {
	client, server := net.Pipe()
	forget := context.AfterFunc(s.life, func() { _ = client.Close() })
	go s.serve(server)
	c := &conn{socket: client, frontend: pgproto3.NewFrontend(client, client), used: time.Now()}
	c.forget = func() bool {
		s.mu.Lock()
		defer s.mu.Unlock()
		delete(s.open, c)
		return forget()
	}
	s.open[c] = time.Now()
	return c
}

// oldest returns when the oldest open connection was made, or now.
func (s *simulatedServer) oldest() time.Time {
	s.mu.Lock()
	defer s.mu.Unlock()
	oldest := time.Now()
	for _, made := range s.open {
		if made.Before(oldest) {
			oldest = made
		}
	}
	return oldest
}

func (s *simulatedServer) take(t *testing.T) *conn {
	c, err := s.pool.take(t.Context(), ordinary)
	must(t, err)
	return c
}

func TestARefusalIsReportedAndRetriedWithBackoff(t *testing.T) {
	const allCalls = 16 // all lanes, and the renewals of four sessions
	for _, c := range []struct {
		code         string
		calls        int
		lasts, pause time.Duration
	}{
		{codePassword, allCalls, loginWindow, longestPause},
		{codeTooMany, allCalls, loginWindow, longestPause},
		{codeProtocol, allCalls, 2 * loginWindow, outagePause},
		{codeProtocol, 1, loginWindow / 2, outagePause},
		{codeProtocol, 1, 2 * loginWindow, outagePause},
	} {
		t.Run(fmt.Sprint(c), func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				s := newSimulatedServer(t.Context())
				s.set(c.code, 100)
				var served sync.WaitGroup
				for range c.calls {
					served.Go(s.callUntilServed)
				}
				time.Sleep(refusedFor / 2)
				equal(t, "the problem after a short refusal", s.StartProblem(), nil)
				time.Sleep(c.lasts - refusedFor/2)
				problem := s.StartProblem()
				equal(t, "the problem is the refusal", isRefusal(problem), true)
				equal(t, "it has advice on passwords", strings.Contains(problem.Error(), "Files are read again"), c.code == codePassword)

				s.set(works, 100)
				mended, logins := time.Now(), s.loginTimes()
				for i := mostLogins; i < len(logins); i++ {
					equal(t, "30 seconds have at most 30 logins", logins[i].Sub(logins[i-mostLogins]) > loginWindow, true)
				}
				pause := logins[len(logins)-1].Sub(logins[len(logins)-2])
				equal(t, fmt.Sprint("a pause of ", pause, " is about ", c.pause), (pause-c.pause).Abs() < c.pause/8, true)
				served.Wait()
				equal(t, fmt.Sprint("all are served soon, after ", time.Since(mended)), time.Since(mended) < c.pause*12/10+reconnectPause, true)
				equal(t, "the problem after its remedy", s.StartProblem(), nil)
			})
		})
	}
}

func (s *simulatedServer) callUntilServed() {
	for s.life.Err() == nil {
		if c, err := s.pool.take(s.life, ordinary); err == nil {
			c.used = time.Now()
			s.pool.give(c)
			return
		}
		_ = wait.Sleep(s.life, reconnectPause) // The loop notices the end.
	}
}

func (s *simulatedServer) loginTimes() []time.Time {
	s.mu.Lock()
	defer s.mu.Unlock()
	return slices.Clone(s.logins)
}

func TestABurstDoesNotKeepAllConnections(t *testing.T) {
	for _, c := range []struct {
		name        string
		condition   string
		limit, want int
	}{
		{"the pool has used up the limit", works, 10, 1},
		{"others have used it up", works, 0, fewestKept},
		{"the password is stale", codePassword, 10, 10},
	} {
		synctest.Test(t, func(t *testing.T) {
			s := newSimulatedServer(t.Context())
			var burst []*conn
			for range 10 {
				burst = append(burst, s.take(t))
			}
			s.set(c.condition, c.limit)
			go s.callUntilServed()
			time.Sleep(time.Second)
			for _, held := range burst {
				s.pool.give(held)
			}
			for range 3 * idleFor / upkeepEvery {
				time.Sleep(upkeepEvery)
				s.callUntilServed()
			}
			synctest.Wait()
			equal(t, "connections if "+c.name, len(s.open), c.want)
			equal(t, "a problem if "+c.name, s.StartProblem() != nil, c.want > 1)
		})
	}
}

func TestRenewalsGetTheFirstFreeConnection(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := newSimulatedServer(t.Context())
		s.set(works, 1)
		only := s.take(t)
		var order []int
		for i, rank := range []priority{ordinary, ordinary, urgent, ordinary} {
			go func() {
				if c, err := s.pool.take(t.Context(), rank); err == nil {
					order = append(order, i)
					s.pool.give(c)
				}
			}()
			time.Sleep(time.Second)
		}
		s.pool.give(only)
		synctest.Wait()
		equal(t, "the order", fmt.Sprint(order), "[2 0 1 3]")
	})
}

func TestALoginThatHangsDelaysNoOther(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := newSimulatedServer(t.Context())
		s.set(hangs, 100)
		go func() { _, _ = s.pool.take(t.Context(), ordinary) }()
		synctest.Wait()
		s.set(works, 100)
		began := time.Now()
		s.take(t)
		equal(t, "the time of a second login", time.Since(began), loginTakes)
	})
}

func TestConnectionsThatCannotBeReplacedAreKept(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := newSimulatedServer(t.Context())
		three := []*conn{s.take(t), s.take(t), s.take(t)}
		s.set(codePassword, 100)
		s.checkStart()
		three[2].broken, three[2].silent = true, true
		for _, c := range three {
			s.pool.give(c)
		}
		time.Sleep(10 * idleFor)
		equal(t, "both that work are kept", slices.Equal([]*conn{s.take(t), s.take(t)}, three[:2]), true)
	})
}

func TestATimeoutClosesTheOtherConnectionsOnlyIfTheyCanBeReplaced(t *testing.T) {
	for condition, kept := range map[string]bool{works: false, codePassword: true, codeTooMany: true} {
		synctest.Test(t, func(t *testing.T) {
			s := newSimulatedServer(t.Context())
			idle, slow := s.take(t), s.take(t)
			s.set(condition, 100)
			slow.broken, slow.silent = true, true
			s.pool.give(idle)
			s.pool.give(slow)
			equal(t, "the idle one is used again after "+condition, s.take(t) == idle, kept)
			equal(t, "the open connections", len(s.open), 1)
		})
	}
}

func TestOnlyARefusalIsBackedOff(t *testing.T) {
	for code, want := range map[string]bool{codeTooMany: true, codeProtocol: true, "XX000": true, "57P03": false, "57P01": false} {
		err := new(Config).explainLogin(&pgconn.PgError{Code: code})
		equal(t, code+" is a refusal", isRefusal(err), want)
		equal(t, code+" is worth waiting for", errors.Is(err, ErrUnavailable), true)
	}
}

func TestCompactionsFollowTheirWork(t *testing.T) {
	for _, c := range []struct {
		name               string
		history            time.Duration
		reads, more, fails bool
		want               int // in five minutes
	}{
		{name: "the default history", history: DefaultHistory, want: 10},
		{name: "a long one", history: time.Hour, want: 10},
		{name: "a short one", history: 50 * time.Second, want: 60},
		{name: "a reader", history: DefaultHistory, reads: true, want: 300},
		{name: "a backlog", history: DefaultHistory, more: true, want: 300},
		{name: "a failure", history: DefaultHistory, fails: true, want: 300},
	} {
		synctest.Test(t, func(t *testing.T) {
			d, calls := &Database{config: Config{History: c.history}}, 0
			job := d.paced(func() (bool, error) {
				calls++
				d.read.take()
				if c.fails {
					return false, ErrUnavailable
				}
				return c.more, nil
			})
			for range 300 {
				time.Sleep(upkeepEvery)
				if c.reads {
					d.read.note(7)
				}
				_, _ = job()
			}
			equal(t, "compactions with "+c.name, calls, c.want)
		})
	}
}
