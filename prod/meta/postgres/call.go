package postgres

import (
	"cmp"
	"context"
	"math"
	"math/rand/v2"
	"strconv"
	"strings"
	"sync/atomic"
	"time"

	"nova/internal/retry"
	"nova/prod/meta"
)

// reconnectPause delays the failure of a call that gets no connection, so that retries do not spin.
const reconnectPause = 200 * time.Millisecond

// readOnlyFor is how long a connection to a read-only database is kept. Only a new one shows whether the
// database, or another host, has become writable.
const readOnlyFor = 3 * time.Second

// run is one uninterrupted run of one copy of the data; see the table boot.
type run struct {
	token  int64
	number uint64       // for meta.MayUseConnection
	seen   atomic.Int64 // the highest revision in any answer
}

func (r *run) saw(rev int64) {
	for seen := r.seen.Load(); rev > seen && !r.seen.CompareAndSwap(seen, rev); {
		seen = r.seen.Load()
	}
}

// lane bounds the calls in flight.
type lane chan struct{}

func (l lane) enter(ctx context.Context) error {
	if ctx.Err() != nil {
		return ctx.Err()
	}
	select {
	case l <- struct{}{}:
		return nil
	case <-ctx.Done():
		return ctx.Err()
	}
}

func (l lane) leave() { <-l }

// request is a call of a function in schema.sql.
type request struct {
	function string
	args     [][]byte      // after the two that all functions take
	timeout  time.Duration // 0: callTimeout
	priority priority
}

// call performs a request that may be repeated.
func (d *Database) call(ctx context.Context, l lane, r request) ([]row, error) {
	return l.perform(ctx, func() ([]row, error) {
		return d.send(true, r.priority, func(run uint64) (request, bool) {
			return r, ctx.Err() == nil && meta.MayUseConnection(ctx, run)
		})
	})
}

// perform runs send in the lane. If ctx ends, send goes on, which saves its connection.
func (l lane) perform(ctx context.Context, send func() ([]row, error)) ([]row, error) {
	if err := l.enter(ctx); err != nil {
		return nil, err
	}
	var rows []row
	var err error
	done := make(chan struct{})
	go func() {
		defer close(done)
		defer l.leave()
		rows, err = send()
	}()
	select {
	case <-done:
		return rows, err
	case <-ctx.Done():
		return nil, ctx.Err()
	}
}

// send performs the request that admit returns once the connection and the run are chosen. It tries
// again if the request met another run, where it did nothing, or is repeatable and met a closed connection.
// So a request that is given up while it waits for a connection is never sent.
func (d *Database) send(repeatable bool, rank priority, admit func(run uint64) (request, bool)) ([]row, error) {
	const tries = 3
	for try := 1; ; try++ {
		c, err := d.pool.take(d.life, rank)
		if err != nil {
			_ = retry.Sleep(d.life, reconnectPause)
			return nil, err
		}
		known := d.run.Load()
		r, ok := admit(known.number)
		if !ok {
			d.pool.give(c)
			return nil, errNotAllowed
		}
		rows, err := d.invoke(c, known, r)
		again := repeatable && c.broken && !c.silent
		switch codeOf(err) {
		case codeOtherRun, codeNoFunction:
			failed := d.identify(d.life, c, known)
			again, err = failed == nil, cmp.Or(failed, err)
		case codeReadOnly, codeUnsupported, codeIsolation: // A new connection may have another host, or new settings.
			again, c.broken = true, true
			d.pool.closeIdle()
		}
		d.pool.give(c)
		if err == nil {
			known.saw(rows[len(rows)-1].number(0))
			return rows, nil
		}
		if !again || try == tries {
			return nil, explain(err)
		}
	}
}

func (d *Database) invoke(c *conn, known *run, r request) ([]row, error) {
	args := append([][]byte{bigint(known.token), bigint(known.seen.Load())}, r.args...)
	places := make([]string, len(args))
	for i := range places {
		places[i] = "$" + strconv.Itoa(i+1)
	}
	sql := `SELECT * FROM "` + d.config.Schema + `".` + r.function + "(" + strings.Join(places, ",") + ")"
	rows, err := c.query(sql, args, cmp.Or(r.timeout, callTimeout))
	switch code := codeOf(err); {
	case code == codeLockTimedOut:
		d.endAbandonedCalls(c)
	case code == codeReadOnly && time.Since(c.readOnly) < readOnlyFor:
		err = errReadOnly
	}
	if lacksSpace(err) {
		d.alarm.raise()
	}
	return rows, err
}

// inspect runs statements that touch no row of the cluster, and so need no check of the run. Unlike
// functions, they need no new version of the schema. The result is text.
func (d *Database) inspect(ctx context.Context, l lane, sql string) ([]row, error) {
	return l.perform(ctx, func() ([]row, error) {
		c, err := d.pool.take(d.life, ordinary)
		if err != nil {
			return nil, err
		}
		defer d.pool.give(c)
		return c.script(d.expand("SET LOCAL " + lockTimeout + ";" + sql))
	})
}

// identify checks the server of a connection, and makes its run the successor of the known one.
func (d *Database) identify(ctx context.Context, c *conn, known *run) error {
	if err := d.identifying.enter(ctx); err != nil {
		return err
	}
	defer d.identifying.leave()
	if d.run.Load() != known {
		return nil
	}
	if err := d.checkServer(c); err != nil {
		return err
	}
	if err := d.checkSchema(c); err != nil {
		return err
	}
	rows, err := d.invoke(c, known, request{function: "identify", args: [][]byte{bigint(randomID())}})
	if code := codeOf(err); d.onlyReads.Load() && (code == codeNoRight || code == codeReadOnly) {
		return errUnusedRun
	} else if err != nil {
		return err
	}
	d.pool.closeIdle()
	d.run.Store(&run{token: rows[0].number(0), number: known.number + 1})
	if known.number > 0 {
		d.config.Log.Warn("PostgreSQL was restarted or replaced", "address", d.pool.lastAddress())
	}
	return nil
}

// randomID is never 0.
func randomID() int64 { return 1 + rand.Int64N(math.MaxInt64) }
