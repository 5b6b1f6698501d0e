package main

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"slices"
	"time"

	"nova/cmd/internal/locks"
	"nova/core"
	"nova/core/format"
	"nova/core/keys"
	"nova/internal/wait"
	"nova/prod/exec"
	"nova/prod/overview"
	"nova/prod/pgmeta"
)

// sharedDatabase is the PostgreSQL of any number of servers with the same flags.
type sharedDatabase struct {
	*postgresFlags
	clients *clientFlags
	db      *pgmeta.Database // from start on; the console shares it
}

// usualStart is how long a server on PostgreSQL keeps the clients' port closed while it starts. A balancer
// without probes passes over a closed port, and would pass refusals on to its clients.
const usualStart = 5 * time.Second

// start waits for a database that does not answer, which may be starting too.
func (d *sharedDatabase) start(ctx context.Context, log *slog.Logger, serveProbes func(time.Duration) error, undo *cleanup) (err error) {
	if err := serveProbes(usualStart); err != nil {
		return err
	}
	d.creates = true
	for pause := time.Second; ; pause = min(2*pause, 8*time.Second) {
		if d.db, err = d.open(ctx, log); err == nil {
			undo.add(d.db.Close)
		}
		if !errors.Is(err, pgmeta.ErrUnavailable) {
			return err
		}
		log.Warn("PostgreSQL does not answer: waiting for it", "err", err)
		if wait.Sleep(ctx, pause) != nil {
			return err
		}
	}
}

func (d *sharedDatabase) connect(context.Context, *slog.Logger) (exec.MeasuredDatabase, func() error, error) {
	return d.db, keepOpen, nil
}

func (d *sharedDatabase) observe(cfg *overview.Config) (done func(), err error) {
	cfg.Postgres = func(context.Context) (overview.Metastore, error) { return primary{d.db}, nil }
	return func() {}, nil
}

// inTurn keeps two servers with --restore from taking the restore over from each other at every restart.
func (d *sharedDatabase) inTurn(ctx context.Context, log *slog.Logger, prepare func() error) error {
	turn, err := locks.TakeTurn(ctx, d.db, log)
	if err != nil {
		return err
	}
	defer turn.Release()
	if err := prepare(); err != nil {
		return err
	}
	markPlace(ctx, d.db, log)
	return nil
}

// join takes the lowest free number as the name, because the metastore keeps rows for every name, and a
// pod's is new each time.
func (d *sharedDatabase) join(ctx context.Context, log *slog.Logger, undo *cleanup) (member, error) {
	d.awaitPredecessor(ctx)
	lock, name, err := takeName(ctx, d.db, log)
	if err != nil {
		return member{}, err
	}
	undo.add(lock.Release)
	return member{name, lock.Lost(), slog.String("postgres", d.db.String())}, nil
}

// takeName passes over the names that have a decommissioned star, which could not register.
func takeName(ctx context.Context, db exec.Database, log *slog.Logger) (*locks.Lock, string, error) {
	from, end := keys.DecommissionsRange()
	decommissioned := map[string]bool{}
	for more := true; more; {
		page, err := db.Rows(ctx, 0, from, end, 1000)
		if err != nil {
			return nil, "", fmt.Errorf("read which stars are decommissioned: %w", err)
		}
		for _, row := range page.Rows {
			decommissioned[row.Key], from = true, row.Key+"\x00"
		}
		more = page.More
	}
	name := func(number int) string { return fmt.Sprint("serve-", number) }
	lock, number, err := locks.TakeNumber(ctx, db, log, func(n int) bool {
		return decommissioned[keys.Decommission(name(n)+"-standard")] || decommissioned[keys.Decommission(name(n)+"-express")]
	})
	return lock, name(number), err
}

// predecessorWithin is a little longer than a killed star stays registered.
const predecessorWithin = 8 * time.Second

// awaitPredecessor waits while a star is registered with this server's URL, since the server would
// forward that star's requests to itself. If the star stays, it lives, and nova status reports the two.
func (d *sharedDatabase) awaitPredecessor(ctx context.Context) {
	url, err := d.clients.ownURL(d.clients.listen, d.clients.cert != "")
	if err != nil {
		return // The start of the stars reports it.
	}
	hasURL := func(r core.Row) bool {
		star, err := format.DecodeStar(r.Val)
		return err == nil && star.URL == url
	}
	ctx, cancel := context.WithTimeout(ctx, predecessorWithin)
	defer cancel()
	for from, end := keys.StarsRange(); ctx.Err() == nil; time.Sleep(100 * time.Millisecond) {
		stars, err := d.db.Rows(ctx, 0, from, end, 1000)
		if err == nil && !slices.ContainsFunc(stars.Rows, hasURL) {
			return
		}
	}
}
