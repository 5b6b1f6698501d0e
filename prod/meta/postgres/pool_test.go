package postgres

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"fmt"
	"net"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/jackc/pgx/v5/pgconn"
	"github.com/jackc/pgx/v5/pgproto3"

	"nova/internal/retry"
)

const loginTakes = 10 * time.Millisecond

// Conditions of a simulatedServer. Any other is the code with which it refuses a login.
const works, isDown, hangs = "", "down", "hangs"

// simulatedServer gives a pool connections in simulated time.
type simulatedServer struct {
	*Database
	answer  func(sql string, args []byte) (numbers []int64, breaks bool) // of a query, a row for each
	script  func(sql string) (_ pgproto3.BackendMessage, takes time.Duration)
	onClose func(*conn) // is called with mu held, for a connection that has had a query

	mu        sync.Mutex
	condition string
	limit     int
	changed   time.Time           // one of those two
	open      map[*conn]time.Time // since when

	logins    []time.Time
	refusedAt time.Time   // since when every login has been refused; or zero
	retries   []time.Time // the logins that have begun since

	lastRefusal time.Time
	loginsEnd   time.Time            // of all that have begun
	outcomes    map[string]time.Time // when a login has last ended with each condition
}

func newSimulatedServer(ctx context.Context, c Config) *simulatedServer {
	c.URL, c.Log = "postgres://nova:unused@server.invalid/nova?sslmode=disable", cmp.Or(c.Log, quiet)
	d, err := newDatabase(c)
	if err != nil {
		panic(err)
	}
	context.AfterFunc(ctx, d.end)
	s := &simulatedServer{Database: d, limit: 100, open: map[*conn]time.Time{}, outcomes: map[string]time.Time{}, onClose: func(*conn) {}}
	s.pool.login, s.answer = s.login, func(string, []byte) ([]int64, bool) { return nil, false }
	return s
}

func (s *simulatedServer) set(condition string, limit int) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.condition, s.limit, s.changed = condition, limit, time.Now()
}

// refusalEndsWithin is how long a pool may need to notice that: a pause, and a login that hangs.
const refusalEndsWithin = 9 * time.Second

// calmFor returns for how long any new login has succeeded, and the pool has known that.
func (s *simulatedServer) calmFor() time.Duration {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.condition != works || s.limit < 100 {
		return -1
	}
	return min(time.Since(s.changed), time.Since(s.lastRefusal)-refusalEndsWithin)
}

func (s *simulatedServer) login(ctx context.Context) (*conn, error) {
	s.mu.Lock()
	condition, takes := s.condition, loginTakes
	s.logins = append(s.logins, time.Now())
	if !s.refusedAt.IsZero() && time.Now().After(s.refusedAt) {
		s.retries = append(s.retries, time.Now())
	}
	if condition == hangs {
		takes = connectTimeout
	}
	s.loginsEnd = time.Now().Add(max(takes, time.Until(s.loginsEnd)))
	s.mu.Unlock()
	_ = retry.Sleep(ctx, takes) // The pool notices its own end.
	s.mu.Lock()
	defer s.mu.Unlock()
	if condition == works && len(s.open) >= s.limit {
		condition = codeTooMany
	}
	s.outcomes[condition] = time.Now()
	if condition != works && condition != isDown && condition != hangs {
		s.lastRefusal = time.Now()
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

func (s *simulatedServer) serve(socket net.Conn, queried *atomic.Bool) {
	defer func() { _ = socket.Close() }()
	backend, sql := pgproto3.NewBackend(socket, socket), ""
	for message, err := backend.Receive(); err == nil; message, err = backend.Receive() {
		switch m := message.(type) {
		case *pgproto3.Parse:
			sql = m.Query
			continue
		case *pgproto3.Bind:
			queried.Store(true)
			numbers, breaks := s.answer(sql, bytes.Join(m.Parameters, nil))
			if breaks {
				return
			}
			for _, n := range numbers {
				columns := [][]byte{bigint(n)}
				if strings.Contains(sql, ".compact(") { // Its count follows the revision.
					columns = append(columns, bigint(n))
				}
				backend.Send(&pgproto3.DataRow{Values: columns})
			}
			continue
		case *pgproto3.Query:
			answer, takes := s.script(m.String)
			time.Sleep(takes)
			backend.Send(answer)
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
	var queried atomic.Bool
	go s.serve(server, &queried)
	c := &conn{socket: client, frontend: pgproto3.NewFrontend(client, client), used: time.Now()}
	c.forget = func() bool {
		s.mu.Lock()
		defer s.mu.Unlock()
		if queried.Load() {
			s.onClose(c)
		}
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
				s := newSimulatedServer(t.Context(), Config{})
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
		_ = retry.Sleep(s.life, reconnectPause) // The loop notices the end.
	}
}

func (s *simulatedServer) loginTimes() []time.Time {
	s.mu.Lock()
	defer s.mu.Unlock()
	return slices.Clone(s.logins)
}

func TestATimeoutClosesTheOtherConnectionsOnlyIfTheyCanBeReplaced(t *testing.T) {
	for condition, kept := range map[string]bool{works: false, codePassword: true, codeTooMany: true} {
		synctest.Test(t, func(t *testing.T) {
			s := newSimulatedServer(t.Context(), Config{})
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
