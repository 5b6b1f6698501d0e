package host

import (
	"net"
	"regexp"
	"strings"
	"sync"
	"sync/atomic"
	"syscall"
	"time"
)

// The ends of a path that are neither a node nor a bucket.
const (
	toMetastore = "metastore"
	toSlots     = "slots" // in every bucket, as under a policy for one prefix
)

// path leads from a node to another node, to a bucket, or to one of the above.
type path struct{ from, to string }

// cutKind is how a path fails.
type cutKind int

const (
	intact cutKind = iota
	withErrors
	silently
)

// cuts are the paths that fail, or are slow, until they are mended.
type cuts struct {
	log     *faultLog
	mu      sync.Mutex
	kinds   map[path]cutKind
	delays  map[string]time.Duration // of a round trip to the metastore, by node
	stalled []net.Conn               // that have lost bytes
}

func (c *cuts) delay(n *node, by time.Duration) {
	c.log.open(pathCut, n.name+" to "+toMetastore)
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.delays == nil {
		c.delays = map[string]time.Duration{}
	}
	c.delays[n.name] = by
}

func (c *cuts) delayOf(from *process) time.Duration {
	node, _, _ := strings.Cut(from.name, "#")
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.delays[node]
}

func (c *cuts) set(p path, kind cutKind) {
	c.log.open(pathCut, p.from+" to "+p.to)
	if p.to == toMetastore && kind == silently {
		c.log.countAlso(metastoreSilent)
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.kinds == nil {
		c.kinds = map[path]cutKind{}
	}
	c.kinds[p] = kind
}

// between says how a process reaches an end. Clients, which are nil, reach everything.
func (c *cuts) between(from *process, to string) cutKind {
	if from == nil {
		return intact
	}
	if from.dead.Load() {
		return withErrors
	}
	node, _, _ := strings.Cut(from.name, "#")
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.kinds[path{node, to}]
}

func (c *cuts) mend() {
	c.log.endAll(pathCut)
	c.mu.Lock()
	defer c.mu.Unlock()
	for _, conn := range c.stalled {
		_ = conn.Close() // A wire's Close never fails.
	}
	c.kinds, c.delays, c.stalled = nil, nil, nil
}

// cuttable is a connection that obeys the cuts.
type cuttable struct {
	net.Conn
	cuts    *cuts
	from    *process
	to      string // "": the bucket that each request names
	stalled atomic.Bool
}

// cuttable returns a connection as it is, unless the run may cut it.
func (r *run) cuttable(conn net.Conn, from *process, to string) net.Conn {
	if conn == nil || from == nil || r.shape.servers == 0 {
		return conn
	}
	return &cuttable{Conn: conn, cuts: &r.net.cuts, from: from, to: to}
}

var requestLine = regexp.MustCompile(`^[A-Z]{3,6} /(\w+)(/[^/ ]*/chain/)?`)

func (c *cuttable) Write(b []byte) (int, error) {
	kind := intact
	if c.to != "" {
		kind = c.cuts.between(c.from, c.to)
	} else if request := requestLine.FindSubmatch(b); request != nil {
		kind = c.cuts.between(c.from, string(request[1]))
		if request[2] != nil {
			kind = max(kind, c.cuts.between(c.from, toSlots))
		}
	}
	if lost, err := c.obey(kind); lost {
		return len(b), err
	}
	return c.Conn.Write(b)
}

func (c *cuttable) Read(b []byte) (int, error) {
	for {
		n, err := c.Conn.Read(b)
		if err != nil || c.to == "" {
			return n, err
		}
		if lost, err := c.obey(c.cuts.between(c.from, c.to)); !lost {
			return n, nil
		} else if err != nil {
			return 0, err
		}
	}
}

func (c *cuttable) obey(kind cutKind) (lost bool, err error) {
	if kind == withErrors {
		_ = c.Close()
		return true, syscall.ECONNRESET
	}
	if kind == silently && !c.stalled.Swap(true) {
		c.cuts.mu.Lock()
		defer c.cuts.mu.Unlock()
		c.cuts.stalled = append(c.cuts.stalled, c.Conn)
	}
	return c.stalled.Load(), nil
}
