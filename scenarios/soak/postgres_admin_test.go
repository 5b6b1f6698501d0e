package soak

import (
	"context"
	"fmt"
	"net/http"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/jackc/pgx/v5/pgconn"

	"nova/internal/testkit/pgtest"
	"nova/internal/testkit/poll"
	"nova/internal/testkit/tier"
	"nova/prod/client"
	"nova/prod/s2"
	"nova/scenarios/internal/fleet"
)

// keepThree ends the connections of Nova's user, but for the three that were last used.
const keepThree = `SELECT count(pg_terminate_backend(pid, 60000)) FROM
	(SELECT pid FROM pg_stat_activity WHERE usename = 'nova' ORDER BY state_change DESC OFFSET 3) others`

// registration is the revision of the star's row, which changes if its lease is lost.
const registration = `SELECT coalesce(max(rev), 0) FROM nova.kv WHERE key = 'star/serve-1-standard'`

// administered is one server under load, whose clients repeat no request.
type administered struct {
	*trio
	t        *testing.T
	server   *fleet.Process
	load     *fleet.Load
	password string // the server's file
	streams  int
}

func newAdministered(t *testing.T) *administered {
	t.Parallel()
	a := &administered{t: t, password: filepath.Join(t.TempDir(), "password")}
	a.trio = newTrio(t, "--postgres-password-file", a.password)
	a.server = a.servers[0]
	a.givePassword(pgtest.Password)
	a.Postgres.SQL("CREATE USER guest PASSWORD '" + pgtest.Password + "'")
	return a
}

func (a *administered) begin() {
	a.start(a.server)
	a.load = a.NewLoad(a.Client(time.Minute, a.server), 8)
	a.load.ReadFrom(a.Client(fleet.NoRetries, a.server))
}

func (a *administered) givePassword(password string) {
	a.must(os.WriteFile(a.password+".new", []byte(password), 0o600))
	a.must(os.Rename(a.password+".new", a.password))
}

// expectService appends and creates streams until a condition has held, and requires that no request fails.
func (a *administered) expectService(what string, holds func() bool) {
	a.t.Helper()
	before, registered, stop := a.load.Stats(), a.Number(registration), a.load.Offer(30)
	began, creator := time.Now(), a.Client(fleet.NoRetries, a.server)
	poll.Within(3*time.Minute).Until(a.t, what, func() bool {
		a.streams++
		a.must(creator.Stream(client.DefaultBasin, fmt.Sprint("new/", a.streams)).Create(a.t.Context(), s2.StreamConfig{}))
		time.Sleep(time.Second)
		return holds() && a.load.StatsSince(before).Acked > 300 // That takes two leases.
	})
	stop()
	got := a.load.StatsSince(before)
	a.t.Logf("%s, within %v: %v", what, time.Since(began), got)
	if now := a.Number(registration); len(got.Failed) > 0 || now != registered || now == 0 {
		a.t.Errorf("%v; the star was registered at revision %d, and is at %d", got, registered, now)
	}
}

func (a *administered) guestURL() string { return a.Postgres.URL() + "&user=guest" }

// statusOfGuest runs nova status with a role that may only read.
func (a *administered) statusOfGuest() (text string, healthy bool) {
	a.Postgres.SQL("GRANT USAGE ON SCHEMA nova TO guest; GRANT SELECT ON ALL TABLES IN SCHEMA nova TO guest")
	text, err := a.Run(a.nova, "status", "--bucket=nova-standard", "--postgres", a.guestURL())
	return text, err == nil
}

func (a *administered) connectGuest() (*pgconn.PgConn, error) {
	c, err := pgconn.Connect(a.t.Context(), a.guestURL()+"&application_name=report")
	if err == nil {
		a.t.Cleanup(func() { _ = c.Close(context.Background()) })
	}
	return c, err
}

func (a *administered) reportsProblem() bool { return a.server.Metric("nova_credential_problems") == 1 }

func TestPostgresPasswordIsRotated(t *testing.T) {
	tier.Idle(t)
	a := newAdministered(t)
	a.begin()
	rotate := func(password string) {
		a.Postgres.SQL("ALTER USER nova PASSWORD '" + password + "'")
		a.Postgres.SQL(keepThree)
	}
	rotate("renewed")
	rotated := a.Postgres.SQL("SELECT now()")
	a.givePassword("renewed")
	a.expectService("the server logs in with the new password", func() bool {
		return a.Number("SELECT count(*) FROM pg_stat_activity WHERE usename = 'nova' AND backend_start > '"+rotated+"'") > 0
	})

	rotate("withheld")
	a.expectService("a stale password is reported", a.reportsProblem)
	poll.Within(time.Minute).Match(t, "(?s)^LOOK HERE.*refuses new connections.*password authentication failed", func() string {
		text, _ := a.statusOfGuest()
		return text
	})
	if log := logOf(a.server); !strings.Contains(log, "PostgreSQL refuses new connections") || strings.Contains(log, "renewed") {
		t.Errorf("the log lacks the refusal, or has the password:\n%s", log)
	}

	refusals := func() int { return strings.Count(a.Postgres.Log(), "FATAL:  password authentication failed") }
	began, before, stop := time.Now(), refusals(), a.load.Offer(10)
	a.Postgres.Restart()
	time.Sleep(30 * time.Second)
	logins, took := refusals()-before, time.Since(began)
	t.Logf("%d logins in %v", logins, took)
	if logins == 0 || logins > int(took.Seconds()) || a.server.Probe("/healthz") != http.StatusOK || !a.reportsProblem() {
		t.Errorf("%d logins in %v; the server must stay alive, and report the problem", logins, took)
	}

	a.givePassword("withheld")
	began = time.Now()
	a.must(a.Client(time.Minute, a.server).Stream(client.DefaultBasin, "after").Create(t.Context(), s2.StreamConfig{}))
	acked := a.load.Stats().Acked
	await(t, "an append is acknowledged", func() bool { return a.load.Stats().Acked > acked })
	t.Logf("the server serves %v after the remedy", time.Since(began))
	stop()
	await(t, "the problem ends", func() bool { return !a.reportsProblem() })
	a.load.ReadFrom(a.Client(time.Minute, a.server))
	a.must(a.load.ReadBack(8))
}

func TestPostgresConnectionsAreUsedUp(t *testing.T) {
	tier.Idle(t)
	a := newAdministered(t)
	a.Postgres.SQL("ALTER SYSTEM SET max_connections = 25")
	a.Postgres.Restart()
	a.begin()
	a.Postgres.SQL("ALTER USER nova CONNECTION LIMIT 3") // So the server takes none back before the others have them.
	a.Postgres.SQL(keepThree)
	useUp := func() {
		for _, err := a.connectGuest(); err == nil; _, err = a.connectGuest() {
		}
	}
	useUp()
	a.expectService("the lack of connections is reported", func() bool {
		useUp()
		return a.reportsProblem() && strings.Contains(a.Postgres.Log(), "remaining connection slots")
	})
	if n := a.Number("SELECT count(*) FROM pg_stat_activity WHERE usename = 'nova'"); n > 3 {
		t.Errorf("the server has %d connections", n)
	}
	a.must(a.load.ReadBack(8))
}

func TestPostgresStatusNamesAnOldSnapshot(t *testing.T) {
	tier.Soak(t)
	a := newAdministered(t)
	a.start(a.server)
	report, err := a.connectGuest()
	a.must(err)
	a.must(report.Exec(t.Context(), "BEGIN ISOLATION LEVEL REPEATABLE READ; SELECT 1").Close())
	a.Postgres.SQL("DO $$ BEGIN FOR i IN 1..6000 LOOP PERFORM txid_current(); COMMIT; END LOOP; END $$")
	poll.Within(3*time.Minute).Until(t, "the metric is set", func() bool {
		time.Sleep(time.Second)
		return a.server.Metric("nova_postgres_vacuum_blocked") == 1
	})
	note := fmt.Sprintf(`(?s)^true HEALTHY.*note: PostgreSQL: process %d of user guest \(report\) holds back vacuum`, report.PID())
	poll.Within(3*time.Minute).Match(t, note, func() string {
		text, healthy := a.statusOfGuest()
		return fmt.Sprint(healthy, " ", text)
	})
}
