package meta

import (
	"cmp"
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"log/slog"
	"time"

	"nova/core"
	"nova/core/backup"
	"nova/internal/retry"
)

const (
	prefix = backup.EndKey + "lock/"
	// lockTTL is how long the lock of a killed process stays.
	lockTTL       = 15 * time.Second
	retryEvery    = 250 * time.Millisecond
	releaseWithin = 2 * time.Second
)

// ErrLockLost says that another process has the lock.
var ErrLockLost = fmt.Errorf("this server was stalled or cut off for over %v, and another has taken its name: start it again", lockTTL)

// Lock lets servers that share a metastore take turns, or gives one its number. It is held until Release. If its lease
// runs out, it is taken again, or lost.
//
// A lock is a leased row above backup.EndKey. So it is in no backup, and a restore takes a metastore
// with nothing else for empty. A lock can run out while its holder lives, so no record's safety
// depends on one: restores and stars exclude each other by their own rows.
type Lock struct {
	session     Session
	key, holder string
	log         *slog.Logger
	stop        context.CancelFunc
	lost        chan error
}

// TakeTurn waits until no other server is preparing the cluster, and tells waits why.
func TakeTurn(ctx context.Context, db Database, log *slog.Logger, waits func(why string)) (*Lock, error) {
	const why = "another server is opening, making or restoring the cluster"
	return takeLock(ctx, db, log, func(try int) string {
		if try%240 == 1 {
			waits(why)
			log.Info(why + ": waiting for it")
		}
		if try > 0 {
			_ = retry.Sleep(ctx, retryEvery)
		}
		return "turn"
	})
}

// TakeNumber takes the lowest number from 1 that no other server has, and that is not retired.
func TakeNumber(ctx context.Context, db Database, log *slog.Logger, retired func(number int) bool) (l *Lock, number int, err error) {
	l, err = takeLock(ctx, db, log, func(int) string {
		number++
		for retired(number) {
			number++
		}
		return fmt.Sprint("number/", number)
	})
	return l, number, err
}

// takeLock tries one name after another, until a lock is free.
func takeLock(ctx context.Context, db Database, log *slog.Logger, name func(try int) string) (*Lock, error) {
	session, err := db.Session(core.Ms(lockTTL.Milliseconds()), log)
	if err != nil {
		return nil, err
	}
	life, stop := context.WithCancel(context.Background())
	l := &Lock{session: session, holder: rand.Text(), log: log, stop: stop, lost: make(chan error, 1)}
	for try := 0; ctx.Err() == nil; try++ {
		l.key = prefix + name(try)
		if l.acquire(ctx) {
			go l.keep(life)
			return l, nil
		}
	}
	l.Release()
	return nil, fmt.Errorf("wait for a lock in the metastore: %w", context.Cause(ctx))
}

// acquire writes the row if it is missing. It returns false if another process has it, or ctx ends.
func (l *Lock) acquire(ctx context.Context) bool {
	for failures := 0; ctx.Err() == nil; {
		holder, err := l.readOrWrite(ctx)
		if holder != "" {
			return holder == l.holder
		}
		if err != nil {
			failures++
			if failures%240 == 20 {
				l.log.Warn("the server's lock cannot be read or written: waiting for the metastore", "err", err)
			}
			_ = retry.Sleep(ctx, retryEvery)
		}
	}
	return false
}

// readOrWrite returns the holder. If there is none it tries to write the row, and the next read tells.
func (l *Lock) readOrWrite(ctx context.Context) (holder string, err error) {
	ctx, cancel := context.WithTimeout(ctx, lockTTL)
	defer cancel()
	rows, err := l.session.Get(ctx, []string{l.key})
	if err != nil {
		return "", err
	}
	if rows[0].Outcome == core.OK {
		return rows[0].Val, nil
	}
	reply, err := l.session.Txn(ctx, []core.Write{core.IfMissing(l.key), core.PutLeased(l.key, l.holder)})
	if reply.Outcome == core.OK || reply.Outcome == core.Conflict {
		return "", nil
	}
	return "", cmp.Or(err, errors.New(reply.Outcome.String()))
}

func (l *Lock) keep(life context.Context) {
	for l.acquire(life) {
		_ = retry.Sleep(life, lockTTL/3)
	}
	if life.Err() == nil {
		l.lost <- ErrLockLost
	}
}

// Lost receives an error once another process has the lock.
func (l *Lock) Lost() <-chan error { return l.lost }

// Release frees the lock.
func (l *Lock) Release() {
	l.stop()
	ctx, cancel := context.WithTimeout(context.Background(), releaseWithin)
	defer cancel()
	_ = l.session.Close(ctx) // If this fails, the lease runs out.
}
