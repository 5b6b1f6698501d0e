package host

import (
	"cmp"
	"fmt"
	"maps"
	"math/rand/v2"
	"sync"
	"sync/atomic"
	"time"

	"nova/core"
)

// fault is one kind of thing that goes wrong around a process.
type fault int

const (
	slowRequest    fault = iota
	requestLost          // on its way to the server
	answerLost           // the request has done its work
	landedLate           // its sender had gone before
	keepAliveBroke       // a lease runs out under a living process
	processFroze         // for longer than its lease, and then went on
	starKilled
	auditorKilled
	metastoreAway
	storeAway
	storeHung      // it takes requests, and never answers
	storeEmpty     // another server answers at its address
	refusedOnce    // 403
	busyOnce       // 503
	bodyBroke      // an answer ended half-way
	clientLeft     // half-way through a request
	clientCut      // a star's answer is lost, with the connection
	starCut        // a star cannot reach the metastore, and its clients can reach the star
	starRestarted  // in good order
	slowAnswer     // so that requests end out of order
	keyRefused     // one key of a multi-delete is refused, or left out of the answer
	pageCut        // a listing has fewer keys than were asked for
	completeFailed // the end of an upload is answered with 200 and an error
	bucketAway     // one bucket of several
	logSlow        // writes of the change log take long
	cacheAway
	metastoreReconnected // all connections to it are lost
	metastoreFull
	metastoreNearlyFull
	auditorRestarted     // in good order
	bodyDamaged          // a byte of a slot or a settled object changes on its way to a reader
	numFaults        int = iota
)

var faultNames = [numFaults]string{"slow request", "request lost", "answer lost", "landed late", "keep-alive broke", "process froze",
	"star killed", "auditor killed", "metastore away", "store away", "store hung", "store empty", "refused once", "busy once", "body broke", "client left", "client cut", "star cut",
	"star restarted", "slow answer", "key refused", "page cut", "complete failed", "bucket away", "log slow", "cache away",
	"metastore reconnected", "metastore full", "metastore nearly full", "auditor restarted", "body damaged"}

func (f fault) String() string { return faultNames[f] }

// odds is how often a request is struck, in parts of a thousand.
var odds = map[fault]int{slowRequest: 20, requestLost: 8, answerLost: 8, landedLate: 6, keepAliveBroke: 15, refusedOnce: 2, busyOnce: 4, bodyBroke: 10, clientCut: 5,
	clientLeft: 30, slowAnswer: 20, keyRefused: 150, pageCut: 100, completeFailed: 100, bodyDamaged: 15}

// network is what lies between the processes of a run, and what goes wrong there.
type network struct {
	faulty  atomic.Bool
	strikeN [numFaults]atomic.Int64
	names   atomic.Int64
	silent  atomic.Bool    // the metastore takes requests, and answers none
	landing sync.WaitGroup // what a server is still at, whoever waits for it

	cuts cuts

	percentFull atomic.Int64           // during metastoreNearlyFull
	awayBucket  atomic.Pointer[string] // during bucketAway

	mu    sync.Mutex
	rng   *rand.Rand
	odds  map[fault]int
	until [numFaults]time.Time // while this fault lasts
	hung  string               // a bucket that takes requests and answers none, for as long as it stands here
	wires []*wire              // to the object stores
}

func newNetwork(seed uint64) *network {
	return &network{rng: rand.New(rand.NewPCG(seed, 1)), odds: maps.Clone(odds)}
}

func (n *network) name() string { return fmt.Sprintf("lease%04d", n.names.Add(1)) }

// struck counts a fault.
func (n *network) struck(f fault) { n.strikeN[f].Add(1) }

// strikes draws whether a request is struck by a fault, and counts it.
func (n *network) strikes(f fault) bool {
	if !n.faulty.Load() {
		return false
	}
	n.mu.Lock()
	defer n.mu.Unlock()
	if n.rng.IntN(1000) >= n.odds[f] {
		return false
	}
	n.struck(f)
	return true
}

// between draws a time.
func (n *network) between(least, most time.Duration) time.Duration {
	n.mu.Lock()
	defer n.mu.Unlock()
	return least + time.Duration(n.rng.Int64N(int64(most-least)+1))
}

// begin has a fault last for a while.
func (n *network) begin(f fault, d time.Duration) {
	n.mu.Lock()
	defer n.mu.Unlock()
	n.until[f] = time.Now().Add(d)
}

// during says whether a fault lasts now.
func (n *network) during(f fault) bool {
	n.mu.Lock()
	defer n.mu.Unlock()
	return time.Now().Before(n.until[f])
}

// hang has a bucket answer nothing from now on; "" has all of them answer.
func (n *network) hang(bucket string) {
	n.mu.Lock()
	defer n.mu.Unlock()
	n.hung = bucket
}

// hangs says whether a bucket answers nothing now.
func (n *network) hangs(bucket string) bool {
	n.mu.Lock()
	defer n.mu.Unlock()
	return bucket == n.hung || time.Now().Before(n.until[storeHung])
}

// lasts says whether a request is struck by a fault that lasts, and counts those.
func (n *network) lasts(f fault) bool {
	if !n.during(f) {
		return false
	}
	n.struck(f)
	return true
}

// joined notes a connection to the object stores.
func (n *network) joined(w *wire) {
	n.mu.Lock()
	defer n.mu.Unlock()
	n.wires = append(n.wires, w)
}

// cut breaks every connection to the object stores.
func (n *network) cut() {
	n.mu.Lock()
	defer n.mu.Unlock()
	for _, w := range n.wires {
		w.breakOff()
	}
	n.wires = nil
}

// way is what happens to one request.
type way struct {
	there, back      time.Duration
	lost, unanswered bool
}

func (n *network) way() way {
	w := way{there: n.between(time.Millisecond, 4*time.Millisecond), back: n.between(time.Millisecond, 4*time.Millisecond)}
	if n.strikes(slowRequest) {
		w.there += n.between(0, 800*time.Millisecond)
	}
	if n.strikes(slowAnswer) {
		w.back += n.between(0, 300*time.Millisecond)
	}
	w.lost, w.unanswered = n.strikes(requestLost), n.strikes(answerLost)
	return w
}

// metaWay is what happens to one request of a process to the metastore.
func (n *network) metaWay(p *process) way {
	w := n.way()
	w.lost = w.lost || n.lasts(metastoreAway) || time.Now().UnixNano() < p.cut.Load() || n.cuts.between(p, toMetastore) != intact
	delay := n.cuts.delayOf(p)
	w.there, w.back = w.there+delay/2, w.back+delay/2
	return w
}

// process is one process of the cluster, as far as the network sees it.
type process struct {
	name    string
	address *metaAddress // that it was last given; the lock of the stores guards it
	ahead   core.Ms      // of the true time, by its clock
	runs    atomic.Bool  // it has opened the cluster, and not ended
	frozen  atomic.Int64 // until this true time, in ns
	cut     atomic.Int64 // from the metastore, until this true time, in ns

	kill  chan fault // ends its service
	ended error      // why that has last ended

	// Of a nova serve:
	lives atomic.Bool            // it has not exited
	dead  atomic.Bool            // it was killed during its start, and sends nothing more
	waits atomic.Pointer[string] // why it is not ready; nil: it does not say
}

func (p *process) waitsFor() string { return *cmp.Or(p.waits.Load(), new("")) }

// freeze stops a process for a while: nothing goes out of it, and nothing in.
func (p *process) freeze(d time.Duration) { p.frozen.Store(time.Now().Add(d).UnixNano()) }

// cutOff keeps a process from the metastore for a while.
func (p *process) cutOff(d time.Duration) { p.cut.Store(time.Now().Add(d).UnixNano()) }

// thaw returns when the process is not frozen.
func (p *process) thaw() {
	for p != nil {
		left := p.frozen.Load() - time.Now().UnixNano()
		if left <= 0 {
			return
		}
		time.Sleep(time.Duration(left))
	}
}
