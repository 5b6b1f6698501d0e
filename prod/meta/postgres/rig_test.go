package postgres

import (
	"context"
	"fmt"
	"log/slog"
	"strings"
	"testing"
	"time"

	"nova/core"
	"nova/internal/testkit/pgtest"
	"nova/prod/meta"
)

const hour = core.Ms(3_600_000)

var quiet = slog.New(slog.DiscardHandler)

// client is one process.
type client struct {
	meta.Session
	db *Database
	t  testing.TB
}

func open(t testing.TB, c Config) client {
	t.Helper()
	c.Create, c.Log = true, quiet
	db, err := Open(t.Context(), c)
	must(t, err)
	t.Cleanup(db.Close)
	return client{db: db, t: t}.session(hour)
}

func (c client) session(ttl core.Ms) client {
	s, err := c.db.Session(ttl, quiet)
	must(c.t, err)
	return client{s, c.db, c.t}
}

func (c client) txn(want core.Outcome, ws ...core.Write) (rev int64) {
	c.t.Helper()
	r, err := c.Txn(c.t.Context(), ws)
	if r.Outcome != want {
		c.t.Fatalf("%s: %s, not %s: %v", core.Txn(ws...), r.Outcome, want, err)
	}
	return r.Rev
}

// rows returns all rows at a revision as text, or the outcome.
func (c client) rows(rev int64) string {
	page, err := c.db.Rows(c.t.Context(), rev, "", "", 1000)
	if err != nil {
		return page.Outcome.String()
	}
	var rows []string
	for _, r := range page.Rows {
		rows = append(rows, r.Key+"="+r.Val)
	}
	return strings.Join(rows, " ")
}

// trusting returns a context that admits only the current run, as the gate's does.
func (c client) trusting() context.Context {
	checked := c.db.run.Load().number
	return meta.WithConnectionCheck(c.t.Context(), func(n uint64) bool { return n == checked })
}

func must(t testing.TB, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

func equal[T comparable](t testing.TB, what string, got, want T) {
	t.Helper()
	if got != want {
		t.Fatalf("%s: %v, not %v", what, got, want)
	}
}

func await(t testing.TB, what string, holds func() bool) {
	t.Helper()
	for began := time.Now(); !holds(); time.Sleep(20 * time.Millisecond) {
		if time.Since(began) > 2*time.Minute {
			t.Fatalf("never: %s", what)
		}
	}
}

// refused insists that Open fails with all these words, and without the password.
func refused(t *testing.T, c Config, words ...string) error {
	t.Helper()
	c.Log = quiet
	db, err := Open(t.Context(), c)
	if err == nil {
		db.Close()
		t.Fatalf("opened, but should fail with %q", words)
	}
	for _, w := range words {
		equal(t, fmt.Sprintf("%q in %q", w, err), strings.Contains(err.Error(), w), true)
	}
	equal(t, fmt.Sprintf("the password in %q", err), strings.Contains(err.Error(), pgtest.Password), false)
	return err
}
