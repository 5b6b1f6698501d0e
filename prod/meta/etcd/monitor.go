package etcd

import (
	"context"
	"log/slog"
	"maps"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"go.etcd.io/etcd/api/v3/etcdserverpb"
	clientv3 "go.etcd.io/etcd/client/v3"
	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/connectivity"
	"google.golang.org/grpc/status"
)

const (
	// checkEvery is the pause between two checks of all members.
	checkEvery = 500 * time.Millisecond
	// checkTimeout ends a check that no member passes.
	checkTimeout = 3 * time.Second
	// maxLag is how much later than the fastest member another may pass. The bound is relative,
	// so that an etcd that is slow as a whole loses no member.
	maxLag = 400 * time.Millisecond
	// maxPenalty is how many checks in a row a member must pass after it has failed one.
	maxPenalty = 10
	// termGrace is how long a call may still take once a new leader is seen.
	termGrace = 150 * time.Millisecond
	// retryPause is the pause before a call is repeated during an election.
	retryPause = 75 * time.Millisecond
)

// monitor finds the members that are connected but cannot reach a majority, and notices elections.
// Either would hold calls until etcd's own timeout of seven seconds.
type monitor struct {
	log *slog.Logger
	// connection counts the connections that were made while there was none; see meta.MayUseConnection.
	connection atomic.Uint64

	mu      sync.Mutex
	running bool
	penalty map[string]int // by address, of every member that was ever connected
	conns   map[*memberConn]struct{}
	broke   time.Time       // when a member last ended a connection
	term    uint64          // the highest raft term seen
	inTerm  context.Context // ends shortly after a higher term is seen
	endTerm context.CancelFunc
}

func newMonitor(log *slog.Logger) *monitor {
	m := &monitor{log: log, penalty: map[string]int{}, conns: map[*memberConn]struct{}{}}
	m.inTerm, m.endTerm = context.WithCancel(context.Background())
	return m
}

// healthiest is the route to the members with the lowest penalty.
func (m *monitor) healthiest(connected []string) (best []string) {
	m.mu.Lock()
	defer m.mu.Unlock()
	lowest := maxPenalty
	for _, address := range connected {
		switch p := m.penalty[address]; {
		case p < lowest:
			lowest, best = p, append(best[:0], address)
		case p == lowest:
			best = append(best, address)
		}
	}
	return best
}

// routeOf returns the route for calls on cc. The checks begin when cc first has a choice of members.
func (m *monitor) routeOf(cc *grpc.ClientConn) route {
	return func(connected []string) []string {
		if len(connected) == 1 {
			return connected
		}
		m.mu.Lock()
		for _, address := range connected {
			if _, known := m.penalty[address]; !known {
				m.penalty[address] = 0
			}
		}
		if !m.running {
			m.running = true
			go m.run(cc)
		}
		m.mu.Unlock()
		return m.healthiest(connected)
	}
}

// run checks the members until cc is closed.
func (m *monitor) run(cc *grpc.ClientConn) {
	for cc.GetState() != connectivity.Shutdown {
		if m.checkAll(cc) {
			time.Sleep(checkEvery)
		}
	}
	m.mu.Lock()
	defer m.mu.Unlock()
	m.running = false
}

// checkAll checks every member, and reports whether one passed. Only then are the others blamed.
func (m *monitor) checkAll(cc *grpc.ClientConn) bool {
	m.mu.Lock()
	addresses := slices.Collect(maps.Keys(m.penalty))
	m.mu.Unlock()
	ctx, cancel := context.WithCancel(context.Background())
	defer cancel()
	deadline := time.AfterFunc(checkTimeout, cancel)
	defer deadline.Stop()
	firstPassed := sync.OnceFunc(func() { deadline.Reset(maxLag) })
	passed := make([]bool, len(addresses))
	var all sync.WaitGroup
	for i, address := range addresses {
		all.Go(func() {
			if passed[i] = m.check(ctx, cc, address); passed[i] {
				firstPassed()
			}
		})
	}
	all.Wait()
	if !slices.Contains(passed, true) || cc.GetState() == connectivity.Shutdown {
		return false
	}
	for i, address := range addresses {
		m.record(address, passed[i])
	}
	return true
}

// check reports whether a member completes a linearizable read before ctx ends. The member list is
// read because it needs no permission on any key.
func (m *monitor) check(ctx context.Context, cc *grpc.ClientConn, address string) bool {
	ctx = withRoute(clientv3.WithRequireLeader(ctx), func(connected []string) []string {
		return slices.DeleteFunc(slices.Clone(connected), func(a string) bool { return a != address })
	})
	for ; ctx.Err() == nil; sleepFor(ctx, retryPause) {
		r, err := etcdserverpb.NewClusterClient(cc).MemberList(ctx, &etcdserverpb.MemberListRequest{Linearizable: true})
		if err == nil || status.Code(err) == codes.PermissionDenied {
			m.noteTerm(r.GetHeader().GetRaftTerm())
			return true
		}
	}
	return false
}

// record updates a member's penalty. It closes the connections of a member that begins to fail,
// which ends the calls that the member holds and moves watches and lease renewals to another.
func (m *monitor) record(address string, passed bool) {
	m.mu.Lock()
	before := m.penalty[address]
	m.penalty[address] = maxPenalty
	if passed {
		m.penalty[address] = max(before-1, 0)
	}
	conns := slices.Collect(maps.Keys(m.conns))
	m.mu.Unlock()
	for _, c := range conns {
		if !passed && before < maxPenalty && c.address == address {
			_ = c.Close()
		}
	}
	switch {
	case !passed && before == 0:
		m.log.Warn("an etcd member is down, slow or cut off from its peers: requests go to the others", "member", address)
	case passed && before == 1:
		m.log.Info("an etcd member is in use again", "member", address)
	}
}

func (m *monitor) noteTerm(term uint64) {
	m.mu.Lock()
	defer m.mu.Unlock()
	if m.term != 0 && term > m.term {
		time.AfterFunc(termGrace, m.endTerm)
		m.inTerm, m.endTerm = context.WithCancel(context.Background())
	}
	m.term = max(m.term, term)
}

// untilElection returns a context that also ends when another leader is elected: what a member
// forwarded to the old leader may never be answered.
func (m *monitor) untilElection(ctx context.Context) (_ context.Context, done func()) {
	m.mu.Lock()
	defer m.mu.Unlock()
	ctx, cancel := context.WithCancel(ctx)
	stop := context.AfterFunc(m.inTerm, cancel)
	return ctx, func() { stop(); cancel() }
}
