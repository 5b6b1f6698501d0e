package driver

import (
	"context"
	"io"
	"strings"
	"sync"
	"time"

	"nova/core"
	"nova/core/keys"
	"nova/internal/latency"
	"nova/internal/retry"
)

// A request that takes much longer than the recent ones is hedged: a copy is sent, and the first
// definite answer counts.
const (
	hedgeFactor   = 3                      // times the 90th percentile
	minHedgeDelay = 200 * time.Millisecond // below this, a pause of the process looks like a slow store
	firstHedge    = time.Second            // the delay while no latency is known
	hedgeRate     = 10 << 20               // bytes a second: the delay grows with the request's size
	maxCopies     = 4                      // of one request, the first included

	// Writes to a store that is steadily fast are hedged before minHedgeDelay: appends wait for them.
	fastHedgeFactor = 7                     // times the median
	fastHedgeDelay  = 50 * time.Millisecond // at least

	// Hedges add at most one request in hedgeCost, after a burst: an overloaded store must not get
	// twice the load.
	hedgeCost  = 20
	hedgeBurst = 16

	// bodyStall is how long a read of an answer's body may bring nothing.
	bodyStall = 3 * time.Second
)

// hedger hedges one kind of request to one store.
type hedger struct {
	off bool // a copy is sent only after a failure

	mu        sync.Mutex
	latencies latency.Window
	debt      int // answers that must come before the whole burst is available again
}

func (h *hedger) delay(r *hedged) time.Duration {
	h.mu.Lock()
	defer h.mu.Unlock()
	transfer := time.Duration(r.bytes) * (time.Second / hedgeRate)
	if h.latencies.Empty() {
		return firstHedge + transfer
	}
	least := minHedgeDelay
	if r.backoff > 0 && h.latencies.Full() {
		median, slowest := h.latencies.Percentile(50), h.latencies.Percentile(100)
		least = min(least, max(fastHedgeDelay, fastHedgeFactor*median, hedgeFactor*slowest))
	}
	return max(hedgeFactor*h.latencies.Percentile(90), least+transfer)
}

func (h *hedger) answered(took time.Duration) {
	h.mu.Lock()
	defer h.mu.Unlock()
	h.latencies.Add(took)
	h.debt = max(h.debt-1, 0)
}

func (h *hedger) hasCredit() bool {
	h.mu.Lock()
	defer h.mu.Unlock()
	return h.debt+hedgeCost <= hedgeBurst*hedgeCost
}

// allow reports whether another copy may be sent, and counts it.
func (h *hedger) allow() bool {
	h.mu.Lock()
	defer h.mu.Unlock()
	if h.debt+hedgeCost > hedgeBurst*hedgeCost {
		return false
	}
	h.debt += hedgeCost
	return true
}

// hedged is a request that may be sent several times.
type hedged struct {
	bytes   int64
	budget  *Budget       // pays for the copies after the first
	backoff time.Duration // from a failure to the next copy; 0: the caller retries
	send    func(context.Context) attempt
}

// attempt is the result of one copy.
type attempt struct {
	reply core.Reply
	err   error
	body  io.ReadCloser // or nil
	index int
	took  time.Duration
}

// do returns the first definite answer, or else the last, once all other copies have ended. The
// caller calls cancel when it has read the answer's body.
func (h *hedger) do(ctx context.Context, r hedged) (_ attempt, cancel context.CancelFunc) {
	results := make(chan attempt, maxCopies)
	var cancels []context.CancelFunc
	flying := 0
	start := func() {
		ctx, cancel := context.WithCancel(ctx)
		index := len(cancels)
		cancels, flying = append(cancels, cancel), flying+1
		go func() { results <- r.sendCopy(ctx, index) }()
	}
	start()
	delay := h.delay(&r)
	next := time.NewTimer(delay)
	defer next.Stop()
	last := attempt{reply: unknown}
	for retry := false; last.reply.Outcome == core.Unknown && (flying > 0 || retry); {
		select {
		case last = <-results:
			flying--
			if isConflict(last.err) && len(cancels) < maxCopies && h.hasCredit() { // An older copy may hold the key.
				for _, cancel := range cancels[:last.index] {
					cancel()
				}
			}
			// A refusal of one copy says nothing of the others, which may still land.
			if last.reply.Outcome == core.Refused && len(cancels) > 1 {
				last.reply = unknown
			}
			if retry = r.backoff > 0 && len(cancels) < maxCopies && ctx.Err() == nil; retry {
				next.Reset(r.backoff << (len(cancels) - 1))
			}
		case <-next.C:
			if retry = false; len(cancels) < maxCopies && ctx.Err() == nil && (!h.off || flying == 0) {
				// Without credit a write gets one copy after some seconds: all appends wait for
				// it, so that no answer brings new credit.
				if h.allow() || flying == 1 && delay > 2*firstHedge && r.backoff > 0 {
					if start(); len(cancels) == maxCopies && r.backoff > 0 { // The others may wait for the first.
						cancels[0]()
					}
				}
				delay *= 2
				next.Reset(delay)
			}
		}
	}
	if last.reply.Outcome != core.Unknown {
		h.answered(last.took)
	}
	for i, cancel := range cancels {
		if i != last.index {
			cancel()
		}
	}
	for ; flying > 0; flying-- {
		if lost := <-results; lost.body != nil {
			_ = lost.body.Close()
		}
	}
	return last, cancels[last.index]
}

func (r *hedged) sendCopy(ctx context.Context, index int) attempt {
	if index > 0 {
		if err := r.budget.Wait(ctx, 1); err != nil {
			return attempt{reply: unknown, err: err, index: index}
		}
	}
	began := time.Now()
	a := r.send(ctx)
	a.index, a.took = index, time.Since(began)
	return a
}

// isRepeatable reports whether a write may be sent several times. Whoever creates a slot or a fence
// and hears Exists reads what is there. The publisher of a settled object may resolve its intent
// only if no copy can land later. For an object of the change log, Exists is success.
func isRepeatable(op *core.Op) bool {
	return op.Kind == core.KCreate && (isSlot(op.Obj()) || strings.HasPrefix(op.Key, keys.LogsPrefix))
}

// Do hedges listings, reads of objects and repeatable writes.
func (s *boundedStore) Do(ctx context.Context, op core.Op, body *Body) (core.Reply, error) {
	h, r := &s.readHedger, hedged{bytes: op.Len, budget: s.requests, send: func(ctx context.Context) (a attempt) {
		a.reply, a.err = s.ObjectStore.Do(ctx, op, body)
		return a
	}}
	switch {
	case isRepeatable(&op):
		h, r.bytes, r.backoff = &s.writeHedger, body.N, s.backoff
	case op.Kind == core.KList:
		h = &s.listHedger
	case op.Kind != core.KStat && op.Kind != core.KReadTail && op.Kind != core.KReadRange:
		return s.ObjectStore.Do(ctx, op, body)
	}
	send := func() (core.Reply, error) {
		a, cancel := h.do(ctx, r)
		cancel()
		return a.reply, a.err
	}
	if op.Kind == core.KCreate && strings.HasPrefix(op.Key, keys.LogsPrefix) {
		return s.logWrites.once(ctx, op.Key, send)
	}
	return send()
}

// Open hedges the wait for the head of the answer. A body that stalls fails, so that its reader
// asks for the rest.
func (s *boundedStore) Open(ctx context.Context, key string, off, n int64) (io.ReadCloser, core.Reply, error) {
	a, cancel := s.readHedger.do(ctx, hedged{budget: s.requests, send: func(ctx context.Context) (a attempt) {
		a.body, a.reply, a.err = s.ObjectStore.Open(retry.Once(ctx), key, off, n) // The caller turns to the next replica.
		return a
	}})
	if a.reply.Outcome != core.OK {
		cancel()
		return nil, a.reply, a.err
	}
	return &timedBody{a.body, cancel}, a.reply, a.err
}

// timedBody cancels its request when a Read stalls.
type timedBody struct {
	body   io.ReadCloser
	cancel context.CancelFunc
}

func (b *timedBody) Read(p []byte) (int, error) {
	defer time.AfterFunc(bodyStall, b.cancel).Stop()
	return b.body.Read(p)
}

func (b *timedBody) Close() error {
	defer b.cancel()
	return b.body.Close()
}
