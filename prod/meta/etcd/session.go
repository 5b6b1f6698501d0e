package etcd

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"sync"
	"time"

	"go.etcd.io/etcd/api/v3/v3rpc/rpctypes"
	clientv3 "go.etcd.io/etcd/client/v3"

	"nova/core"
)

// grantTimeout bounds one request for a lease.
const grantTimeout = 5 * time.Second

// session holds the lease of the process: one at a time, granted when a row first needs it,
// and kept alive until Close.
type session struct {
	client     *clientv3.Client
	ttlSeconds int64 // seconds
	log        *slog.Logger
	ctx        context.Context
	cancel     context.CancelFunc
	background sync.WaitGroup

	mu         sync.Mutex
	leaseID    clientv3.LeaseID // NoLease if there is none
	grantEnded chan struct{}    // closed when the grant in flight has ended; nil if none is in flight
	grantErr   error            // why the last grant failed
}

func newSession(client *clientv3.Client, ttl core.Ms, log *slog.Logger) *session {
	s := &session{client: client, ttlSeconds: max(1, int64(ttl+999)/1000), log: log}
	s.ctx, s.cancel = context.WithCancel(context.Background())
	return s
}

// lease returns the lease of the session. If there is none, lease takes a new one, and
// waits for it until ctx ends. The outcome of the error is the outcome of the transaction
// that needs the lease: NoSpace if etcd has no space for leases, Refused if the session is
// closed, otherwise Unknown.
func (s *session) lease(ctx context.Context) (clientv3.LeaseID, error) {
	s.mu.Lock()
	if s.leaseID != clientv3.NoLease {
		defer s.mu.Unlock()
		return s.leaseID, nil
	}
	if s.ctx.Err() != nil {
		defer s.mu.Unlock()
		return clientv3.NoLease, fmt.Errorf("take the session's lease: the session is closed: %w", rpctypes.ErrLeaseNotFound)
	}
	if s.grantEnded == nil {
		s.grantEnded = make(chan struct{})
		s.background.Go(s.grantLease)
	}
	done := s.grantEnded
	s.mu.Unlock()
	select {
	case <-done:
	case <-ctx.Done():
		return clientv3.NoLease, fmt.Errorf("wait for the session's lease: %w", ctx.Err())
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.leaseID == clientv3.NoLease {
		return clientv3.NoLease, fmt.Errorf("take the session's lease: %w", s.grantErr)
	}
	return s.leaseID, nil
}

// grantLease asks etcd for a lease once, and begins to keep the lease alive.
func (s *session) grantLease() {
	ctx, cancel := context.WithTimeout(s.ctx, grantTimeout)
	defer cancel()
	resp, err := s.client.Grant(ctx, s.ttlSeconds)
	s.mu.Lock()
	defer s.mu.Unlock()
	close(s.grantEnded)
	s.grantEnded, s.grantErr = nil, err
	if err == nil {
		s.leaseID = resp.ID
		s.background.Go(func() { s.keepAlive(resp.ID) })
	}
}

// keepAlive keeps a lease alive until etcd says that it is gone, or the session closes. etcd's
// client gives up after one TTL without an answer, but a new leader extends every lease.
func (s *session) keepAlive(id clientv3.LeaseID) {
	for ; s.ctx.Err() == nil; sleepFor(s.ctx, retryPause) {
		alive, err := s.client.KeepAlive(s.ctx, id)
		if err != nil { // the client is closed
			s.forgetLease(id, err)
			return
		}
		for range alive { //nolint:revive // an answer only says that the lease lives
		}
		if s.ctx.Err() != nil {
			return
		}
		ctx, cancel := context.WithTimeout(s.ctx, time.Second)
		_, err = s.client.KeepAliveOnce(ctx, id)
		cancel()
		if errors.Is(err, rpctypes.ErrLeaseNotFound) {
			s.forgetLease(id, errors.New("the lease was not kept alive in time, or was revoked"))
			return
		}
	}
}

// checkRefusal forgets the lease if a transaction failed because the lease is gone. The
// keep-alive may find out later.
func (s *session) checkRefusal(id clientv3.LeaseID, err error) {
	if id != clientv3.NoLease && etcdError(err) == rpctypes.ErrLeaseNotFound {
		s.forgetLease(id, err)
	}
}

// forgetLease forgets a lost lease, and logs the loss once.
func (s *session) forgetLease(id clientv3.LeaseID, err error) {
	s.mu.Lock()
	held := s.leaseID == id
	if held {
		s.leaseID = clientv3.NoLease
	}
	s.mu.Unlock()
	if held && s.ctx.Err() == nil {
		s.log.Warn("the session's lease is lost, and its keys with it: the next leased put takes a new lease", "lease", int64(id), "err", err)
	}
}

// Close ends the session and revokes its lease, so that the leased rows of the process go
// at once. The client stays open.
func (s *Store) Close(ctx context.Context) error {
	s.session.mu.Lock()
	id := s.session.leaseID
	s.session.leaseID = clientv3.NoLease
	s.session.cancel()
	s.session.mu.Unlock()
	s.session.background.Wait()
	if id == clientv3.NoLease {
		return nil
	}
	if ctx.Err() != nil { // a server in this process would take the request all the same
		return fmt.Errorf("the session's lease is not revoked: its keys go within its TTL: %w", ctx.Err())
	}
	if _, err := s.session.client.Revoke(ctx, id); err != nil && !errors.Is(err, rpctypes.ErrLeaseNotFound) {
		return fmt.Errorf("revoke the session's lease: its keys go within its TTL: %w", err)
	}
	return nil
}
