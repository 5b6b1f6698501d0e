package etcd

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"time"

	clientv3 "go.etcd.io/etcd/client/v3"

	"nova/core"
	"nova/prod/meta"
)

// Config says how the metastore is reached.
type Config struct {
	// Client calls etcd. The store does not close it.
	Client *clientv3.Client
	// Prefix stands before every key, for example "/nova/main/". It may be empty.
	Prefix string
	// SessionTTL is how long the leased rows of the process outlive it; a dial.
	SessionTTL core.Ms
	// Log gets transactions that break their contract, and lost leases; nil is slog's
	// default.
	Log *slog.Logger
}

// Store is a metastore with a session. It implements meta.Session. All methods may be
// called from many goroutines.
type Store struct {
	client  *clientv3.Client
	prefix  string
	log     *slog.Logger
	session *session
}

var _ meta.Session = (*Store)(nil)

// Open makes a store. No request is sent yet: the first leased row takes the session's
// lease.
func Open(c Config) (*Store, error) {
	if c.Client == nil {
		return nil, errors.New("open the metastore: no etcd client given")
	}
	if c.SessionTTL <= 0 {
		return nil, fmt.Errorf("open the metastore: the session TTL must be more than 0, it is %d ms", c.SessionTTL)
	}
	if c.Log == nil {
		c.Log = slog.Default()
	}
	s := &Store{client: c.Client, prefix: c.Prefix, log: c.Log}
	s.session = newSession(c.Client, c.SessionTTL, c.Log)
	return s, nil
}

// pointRead is copied for each key, since clientv3.OpGet allocates several operations to make one.
var pointRead = clientv3.OpGet("")

// Get reads at most core.TxnOps rows in one transaction, so at one revision. There is
// one reply for each key.
func (s *Store) Get(ctx context.Context, keys []string) ([]core.Reply, error) {
	replies := make([]core.Reply, len(keys))
	ops := make([]clientv3.Op, len(keys))
	for i, k := range keys {
		ops[i] = pointRead
		ops[i].WithKeyBytes([]byte(s.prefix + k))
	}
	resp, err := s.client.Txn(ctx).Then(ops...).Commit()
	if err == nil && len(resp.Responses) != len(keys) {
		err = fmt.Errorf("get %d keys: %d answers", len(keys), len(resp.Responses))
	}
	if err != nil {
		for i := range replies {
			replies[i].Outcome = outcome(err)
		}
		return replies, fmt.Errorf("get %d keys: %w", len(keys), err)
	}
	for i := range keys {
		kvs := resp.Responses[i].GetResponseRange().GetKvs()
		if len(kvs) == 0 {
			replies[i].Outcome = core.Absent
			continue
		}
		replies[i] = core.Reply{Val: string(kvs[0].Value), Rev: kvs[0].ModRevision}
	}
	return replies, nil
}

// Scan reads at most limit rows of [from, end), ascending. An empty end reads to the last
// row of the store's prefix.
func (s *Store) Scan(ctx context.Context, from, end string, limit int) (core.Reply, error) {
	return Database{s.client, s.prefix}.Rows(ctx, 0, from, end, limit)
}

// Txn applies a transaction completely or not at all. A transaction that breaks its
// contract is a bug of the core: Txn logs it, and refuses it without sending it.
func (s *Store) Txn(ctx context.Context, ws []core.Write) (core.Reply, error) {
	if err := core.CheckTxn(ws); err != nil {
		s.log.Error("a transaction breaks its contract: this is a bug", "err", err, "txn", core.Txn(ws...).String())
		return core.Reply{Outcome: core.Refused}, err
	}
	lease, err := s.leaseIfNeeded(ctx, ws)
	if err != nil {
		return core.Reply{Outcome: outcome(err)}, err
	}
	compares := 0
	for i := range ws {
		if ws[i].Verb == core.VIf {
			compares++
		}
	}
	ifs, thens := make([]clientv3.Cmp, 0, compares), make([]clientv3.Op, 0, len(ws)-compares)
	for i := range ws {
		w := &ws[i]
		key := s.prefix + w.Version.Key
		switch w.Verb {
		case core.VIf:
			ifs = append(ifs, clientv3.Compare(clientv3.ModRevision(key), "=", w.Version.Rev))
		case core.VPut:
			thens = append(thens, clientv3.OpPut(key, w.Val))
		case core.VPutLeased:
			thens = append(thens, clientv3.OpPut(key, w.Val, clientv3.WithLease(lease)))
		case core.VDel:
			thens = append(thens, clientv3.OpDelete(key))
		case core.VDelRange:
			thens = append(thens, clientv3.OpDelete(key, clientv3.WithRange(s.prefix+w.Val)))
		}
	}
	resp, err := s.client.Txn(ctx).If(ifs...).Then(thens...).Commit()
	if err != nil {
		s.session.checkRefusal(lease, err)
		return core.Reply{Outcome: outcome(err)}, fmt.Errorf("transaction of %d compares and %d writes: %w", len(ifs), len(thens), err)
	}
	if !resp.Succeeded {
		return core.Reply{Outcome: core.Conflict}, nil
	}
	return core.Reply{Rev: resp.Header.GetRevision()}, nil
}

// leaseIfNeeded returns the session's lease if the transaction puts a leased row, and
// NoLease if not.
func (s *Store) leaseIfNeeded(ctx context.Context, ws []core.Write) (clientv3.LeaseID, error) {
	for i := range ws {
		if ws[i].Verb == core.VPutLeased {
			return s.session.lease(ctx)
		}
	}
	return clientv3.NoLease, nil
}

// Watch calls wrote with the key of every row that is put in [from, end), until ctx ends.
// The calls are hints that a queue has grown: they save time, and nothing relies on them.
// After a broken watch has begun again, Watch calls wrote("") once for all rows that it
// may have missed.
func (s *Store) Watch(ctx context.Context, from, end string, wrote func(key string)) {
	ctx = clientv3.WithRequireLeader(ctx)
	for ctx.Err() == nil {
		for resp := range s.client.Watch(ctx, s.prefix+from, clientv3.WithRange(s.prefix+end), clientv3.WithFilterDelete()) {
			for _, ev := range resp.Events {
				wrote(string(ev.Kv.Key[len(s.prefix):]))
			}
		}
		sleepFor(ctx, 200*time.Millisecond)
		wrote("")
	}
}

// sleepFor sleeps for d, or until ctx ends.
func sleepFor(ctx context.Context, d time.Duration) {
	t := time.NewTimer(d)
	defer t.Stop()
	select {
	case <-t.C:
	case <-ctx.Done():
	}
}
