package host

import (
	"cmp"
	"fmt"
	"maps"
	"math/rand/v2"
	"net/http"
	"sync"
	"sync/atomic"
	"time"

	"nova/core"
	"nova/internal/testkit/memstores"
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
	auditorRestarted // in good order
	bodyDamaged      // a byte of a slot or a settled object changes on its way to a reader
	metastoreSilent  // it takes requests, and answers none
	pathCut          // or slow; see cuts
	metastoreLost    // or set back, copied or replaced
	objectsLost      // or damaged, or misplaced
	streamDeleted    // by a client. It lasts until all stars must have noticed
	classChanged     // or a star leads a stream of another class; see misplaced.go
	strayAdded       // a row or an object that no process has written
	powerCut
	syncFailed
	diskFull
	readFailed     // of one of Pebble's tables
	numFaults  int = iota
)

var faultNames = [numFaults]string{"slow request", "request lost", "answer lost", "landed late", "keep-alive broke", "process froze",
	"star killed", "auditor killed", "metastore away", "store away", "store hung", "store empty", "refused once", "busy once", "body broke", "client left", "client cut", "star cut",
	"star restarted", "slow answer", "key refused", "page cut", "complete failed", "bucket away", "log slow", "cache away",
	"metastore reconnected", "metastore full", "metastore nearly full", "auditor restarted", "body damaged",
	"metastore silent", "path cut", "metastore lost", "objects lost", "stream deleted", "class changed",
	"stray added", "power cut", "sync failed", "disk full", "read failed"}

func (f fault) String() string { return faultNames[f] }

// odds is how often a request is struck, in parts of a thousand.
var odds = map[fault]int{slowRequest: 20, requestLost: 8, answerLost: 8, landedLate: 6, keepAliveBroke: 15, refusedOnce: 2, busyOnce: 4, bodyBroke: 10, clientCut: 5,
	clientLeft: 30, slowAnswer: 20, keyRefused: 150, pageCut: 100, completeFailed: 100, bodyDamaged: 15}

// network is what lies between the processes of a run, and what goes wrong there.
type network struct {
	*faultLog
	*parts
	faulty  atomic.Bool
	aims    atomic.Pointer[aims] // or nil
	names   atomic.Int64
	landing sync.WaitGroup // what a server is still at, whoever waits for it

	cuts cuts

	percentFull atomic.Int64 // during metastoreNearlyFull

	mu    sync.Mutex
	rng   *rand.Rand
	odds  map[fault]int
	wires []*memstores.Conn // to the object stores
}

func newNetwork(seed uint64) *network {
	log := &faultLog{}
	return &network{faultLog: log, cuts: cuts{log: log}, rng: rand.New(rand.NewPCG(seed, 1)), odds: maps.Clone(odds)}
}

func (n *network) name() string { return fmt.Sprintf("lease%04d", n.names.Add(1)) }

// site is where a fault may strike: one request of a process. nil is a client, or the object cache.
type site struct {
	net     *network
	p       *process
	hop     hop
	touched string
}

func (n *network) at(p *process, h hop, key string) site { return site{n, p, h, key} }

func (s site) note(f fault, d time.Duration) *injection {
	return s.net.add(&injection{fault: f, hop: s.hop, touched: s.touched, seenBy: []*process{s.p}, over: time.Now().Add(d)})
}

// meets reports whether the request meets a fault that lasts. A bucket's name begins the key.
func (s site) meets(f fault) bool { return s.net.meets(f, s.p, firstPart(s.touched)) }

// strikes draws whether the request is struck by a fault, and records that.
func (s site) strikes(f fault) bool { return s.draw(f) != nil }

// draw is strikes, and returns the record or nil.
func (s site) draw(f fault) *injection {
	n := s.net
	if !n.faulty.Load() {
		return nil
	}
	n.mu.Lock()
	defer n.mu.Unlock()
	if n.rng.IntN(1000) >= n.odds[f] || !n.has(f.String()) {
		return nil
	}
	return s.note(f, 0)
}

// between draws a time.
func (n *network) between(least, most time.Duration) time.Duration {
	n.mu.Lock()
	defer n.mu.Unlock()
	return least + time.Duration(n.rng.Int64N(int64(most-least)+1))
}

// forGood is longer than any run.
const forGood = 1000 * time.Hour

// hang has a bucket answer nothing from now on; "" has all of them answer.
func (n *network) hang(bucket string) { n.beginForGood(storeHung, bucket) }

// beginForGood has a fault last at one bucket until another is named; "" names none.
func (n *network) beginForGood(f fault, bucket string) {
	if n.endAll(f); bucket != "" {
		n.beginAt(f, bucket, forGood)
	}
}

// joined notes a connection to the object stores.
func (n *network) joined(w *memstores.Conn) {
	n.mu.Lock()
	defer n.mu.Unlock()
	n.wires = append(n.wires, w)
}

// cut breaks every connection to the object stores.
func (n *network) cut() {
	n.mu.Lock()
	defer n.mu.Unlock()
	for _, w := range n.wires {
		w.BreakOff()
	}
	n.wires = nil
}

// delay draws whether the request is delayed, and by how much. The fault lasts for that long.
func (s site) delay(f fault, most time.Duration) time.Duration {
	i := s.draw(f)
	if i == nil {
		return 0
	}
	d := s.net.between(0, most)
	s.net.faultLog.mu.Lock()
	defer s.net.faultLog.mu.Unlock()
	i.over = i.from.Add(d)
	return d
}

func (s site) way() memstores.Trip {
	n := s.net
	w := memstores.Trip{There: n.between(time.Millisecond, 4*time.Millisecond), Back: n.between(time.Millisecond, 4*time.Millisecond)}
	w.There += s.delay(slowRequest, 800*time.Millisecond)
	w.Back += s.delay(slowAnswer, 300*time.Millisecond)
	w.Lost, w.Unanswered = s.strikes(requestLost), s.strikes(answerLost)
	return w
}

// metaWay is what happens to one request of a process to the metastore.
func (s site) metaWay() memstores.Trip {
	n, p, w := s.net, s.p, s.way()
	w.Lost = w.Lost || n.meets(metastoreAway, p, "") || time.Now().UnixNano() < p.cut.Load() || n.cuts.between(p, toMetastore) != intact
	delay := n.cuts.delayOf(p)
	w.There, w.Back = w.There+delay/2, w.Back+delay/2
	return w
}

// process is one process of the cluster, as far as the network sees it.
type process struct {
	name    string
	node    *node // nil: it is a command
	faults  *faultLog
	serves  atomic.Bool  // it has started, and does not stop yet
	address *metaAddress // that it was last given; the lock of the stores guards it
	ahead   core.Ms      // of the true time, by its clock
	runs    atomic.Bool  // it has opened the cluster, and not ended
	frozen  atomic.Int64 // until this true time, in ns
	cut     atomic.Int64 // from the metastore, until this true time, in ns

	misreads func(key string) bool // picks reads of records that arrive damaged; or nil

	strays bool // its address of the buckets leads to empty ones

	ended error // why that has last ended

	// Of a nova serve:
	lives atomic.Bool            // it has not exited
	dead  atomic.Bool            // it was killed during its start, and sends nothing more
	waits atomic.Pointer[string] // why it is not ready; nil: it does not say

	restores   atomic.Uint32 // the generation, while it restores
	meddler    atomic.Pointer[meddler]
	files      *openFiles               // of its machine; or nil
	isPlain    bool                     // it has no --take-over, unlike the others
	tokensFile string                   // in place of the run's
	denied     func(*http.Request) bool // by the buckets' policy; or nil
}

func (p *process) isStar() bool { return p != nil && p.node != nil && len(p.node.class) > 0 }

func (p *process) waitsFor() string { return *cmp.Or(p.waits.Load(), new("")) }

// freeze stops a process for a while: nothing goes out of it, and nothing in.
func (p *process) freeze(d time.Duration) {
	p.faults.note(processFroze, p, p.name, d)
	p.frozen.Store(time.Now().Add(d).UnixNano())
}

// cutOff keeps a process from the metastore for a while.
func (p *process) cutOff(d time.Duration) {
	p.faults.note(starCut, p, p.name, d)
	p.cut.Store(time.Now().Add(d).UnixNano())
}

// Thaw returns when the process is not frozen.
func (p *process) Thaw() {
	for p != nil {
		left := p.frozen.Load() - time.Now().UnixNano()
		if left <= 0 {
			return
		}
		time.Sleep(time.Duration(left))
	}
}
