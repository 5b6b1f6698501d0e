package roster

import (
	"context"
	"encoding/json"
	"maps"
	"net/http"
	"reflect"
	"slices"
	"sync"
	"time"

	"nova/core"
	"nova/prod/meta"
)

const (
	// readEvery is the time between two reads of the rows. Those on demand are readGap apart.
	readEvery, readGap = time.Second, 20 * time.Millisecond
	// requestTimeout bounds a request to the metastore.
	requestTimeout = 2 * time.Second
	// A row is written at once if its state has changed, after countsEvery if only its counts have,
	// and otherwise after rewriteEvery.
	countsEvery, rewriteEvery = 5 * time.Second, 20 * time.Second
	// A process is Process.Slow after slowReads reads in a row that took over slowRead. Its readiness
	// needs up to three reads in two seconds.
	slowRead, slowReads = 500 * time.Millisecond, 4
	// currentFor is how long decisions rest on one read.
	currentFor = 5 * time.Second
	// rememberFor is how long a process stays known without its row: it may only have lost its lease.
	rememberFor = time.Minute
)

// Config is what a Roster needs of its process.
type Config struct {
	ID      string
	Meta    meta.Database
	Session meta.Session // holds the row
	Now     func() core.Ms
	Buckets Buckets
	Peers   http.RoundTripper // to other servers
}

// Roster is one process's part in the roster, and its copy of the rows.
type Roster struct {
	config   Config
	describe func(*Process) // see Join
	outcomes outcomes
	rowless  sync.Map // URLs for which Identify has read the rows since the last regular read
	answered sync.Map // IDs of the servers that have answered a forwarded request since the last check

	reading chan struct{} // holds a token during a read
	writing chan struct{} // holds a token during a write, and guards written
	written Process

	mu        sync.Mutex
	self      Process
	others    []Process              // replaced, never changed
	listed    bool                   // the last read has found the process's own row
	read      time.Time              // when that read began
	known     map[string]seenProcess // by ID
	confirmed int                    // checks in a row after which a peer has reached more buckets
}

// seenProcess is the last row that was read of a process.
type seenProcess struct {
	Process
	missed time.Time // when a read first lacked the row; zero: the last read had it
}

// New returns a roster that has read and written nothing.
func New(c Config) *Roster {
	return &Roster{
		config: c, self: Process{ID: c.ID, Started: c.Now()}, known: map[string]seenProcess{},
		reading: make(chan struct{}, 1), writing: make(chan struct{}, 1),
	}
}

// Join tries once to write the process's row and to read the others. From now on, describe fills in
// what the roster cannot know: name, roles, led streams and settings.
func (r *Roster) Join(ctx context.Context, describe func(*Process)) {
	r.describe = describe
	ctx, cancel := context.WithTimeout(ctx, requestTimeout)
	defer cancel()
	r.update(describe)
	r.publish(ctx)
	_ = r.Refresh(ctx) // Run tries again.
}

// Run keeps the row and the copy current until ctx ends.
func (r *Roster) Run(ctx context.Context) {
	var all sync.WaitGroup
	all.Go(func() { r.checkBuckets(ctx) })
	all.Go(func() { r.checkServers(ctx) })
	slow := 0
	for range Ticks(ctx, readEvery) {
		began := time.Now()
		err := r.Refresh(ctx)
		if time.Since(began) > slowRead {
			slow++
		} else if err == nil {
			slow = 0
		}
		r.update(func(m *Process) { m.Slow = slow >= slowReads })
		if err == nil {
			r.rowless.Clear()
			r.publish(ctx)
		}
	}
	all.Wait()
}

// Ticks yields at an interval until ctx ends.
func Ticks(ctx context.Context, every time.Duration) func(yield func() bool) {
	return func(yield func() bool) {
		for tick := time.Tick(every); ; {
			select {
			case <-tick:
			case <-ctx.Done():
			}
			if ctx.Err() != nil || !yield() {
				return
			}
		}
	}
}

// Close removes the row. If ctx has ended, the row stays until its lease runs out.
func (r *Roster) Close(ctx context.Context) error { return r.config.Session.Close(ctx) }

// Announce changes the process's row, and tries to write it at once.
func (r *Roster) Announce(ctx context.Context, change func(*Process)) {
	r.update(change)
	r.publish(ctx)
}

func (r *Roster) update(change func(*Process)) {
	r.mu.Lock()
	defer r.mu.Unlock()
	change(&r.self)
}

// publish writes the row if that is due. After a failure it is still due.
func (r *Roster) publish(ctx context.Context) {
	ctx, cancel := context.WithTimeout(ctx, requestTimeout)
	defer cancel()
	select {
	case r.writing <- struct{}{}:
		defer func() { <-r.writing }()
	case <-ctx.Done():
		return
	}
	r.mu.Lock()
	r.describe(&r.self)
	r.self.Forwards, r.self.Failures = r.outcomes.summary()
	r.self.Written = r.config.Now()
	next, listed := r.self, r.listed
	r.mu.Unlock()
	if listed && !isDue(r.written, next) {
		return
	}
	text, _ := json.Marshal(next) // It has only strings and finite numbers.
	reply, _ := r.config.Session.Txn(ctx, []core.Write{core.PutLeased(processKey(next.ID), string(text))})
	if reply.Outcome == core.OK {
		r.written = next
	}
}

func isDue(last, next Process) bool {
	age := (time.Duration(next.Written-last.Written) * time.Millisecond).Abs()
	last.Written = next.Written
	if age < countsEvery {
		last.Leads, last.Forwards, last.Failures = next.Leads, next.Forwards, next.Failures
	}
	return age >= rewriteEvery || !reflect.DeepEqual(last, next)
}

// Refresh returns once the copy is no older than the call. Concurrent calls share a read.
func (r *Roster) Refresh(ctx context.Context) error {
	if r.isSolitary() {
		return nil
	}
	called := time.Now()
	ctx, cancel := context.WithTimeout(ctx, requestTimeout)
	defer cancel()
	select {
	case r.reading <- struct{}{}:
		defer func() { <-r.reading }()
	case <-ctx.Done():
		return ctx.Err()
	}
	if !r.read.Before(called) { // Only the holder of the token writes r.read, so this needs no lock.
		return nil
	}
	time.Sleep(time.Until(r.read.Add(readGap)))
	began := time.Now()
	all, err := Read(ctx, r.config.Meta)
	if err != nil {
		return err
	}
	r.mu.Lock()
	defer r.mu.Unlock()
	for id, seen := range r.known {
		if seen.missed.IsZero() {
			r.known[id] = seenProcess{seen.Process, began}
		} else if began.Sub(seen.missed) > rememberFor {
			delete(r.known, id)
		}
	}
	for _, m := range all {
		r.known[m.ID] = seenProcess{Process: m}
	}
	r.others = slices.DeleteFunc(all, func(m Process) bool { return m.ID == r.config.ID })
	r.listed, r.read = len(r.others) < len(all), began
	return nil
}

// View is the roster at one moment. Nobody may change its slices.
type View struct {
	Self    Process
	Others  []Process
	Current bool // the rows were read a moment ago
}

// View returns what the process knows now.
func (r *Roster) View() View {
	r.mu.Lock()
	defer r.mu.Unlock()
	return View{r.self, r.others, time.Since(r.read) < currentFor}
}

// remembered is View with the processes whose rows have gone a short while ago.
func (r *Roster) remembered() View {
	r.mu.Lock()
	defer r.mu.Unlock()
	view := View{Self: r.self}
	for _, id := range slices.Sorted(maps.Keys(r.known)) {
		if id != r.self.ID {
			view.Others = append(view.Others, r.known[id].Process)
		}
	}
	return view
}

// At returns the server at a URL, or nil. Of two, it is the one that works: a server that was given another's
// URL steps aside. Of a killed process and its successor, it is the latter.
func (v *View) At(url string) (found *Process) {
	if url == v.Self.URL {
		return &v.Self
	}
	for i := range v.Others {
		switch m := &v.Others[i]; {
		case m.URL != url:
		case found == nil, m.Works() && !found.Works(), m.Works() == found.Works() && m.rev > found.rev:
			found = m
		}
	}
	return found
}

// Reaches reports whether a server answers this process, as far as it knows.
func (v *View) Reaches(m *Process) bool { return !slices.Contains(v.Self.Unreached, m.ID) }

// TakesStreams reports whether streams may be sent to the server at a URL. A slow one gets some only for
// lack of a better one.
func (v *View) TakesStreams(url string) bool {
	takes := func(m *Process) bool { return m != nil && m.IsServer() && m.Works() && v.Reaches(m) }
	m := v.At(url)
	better := func(other Process) bool { return takes(&other) && !other.Slow && other.canReplace(m) }
	return takes(m) && (!m.Slow || !better(v.Self) && !slices.ContainsFunc(v.Others, better))
}

// IsNeeded reports whether no peer can do all that this process can.
func (v *View) IsNeeded() bool {
	return !slices.ContainsFunc(v.Peers(), func(m Process) bool { return m.canReplace(&v.Self) })
}

// HasOtherServer reports whether another server takes streams.
func (v *View) HasOtherServer() bool {
	return slices.ContainsFunc(v.Others, func(m Process) bool { return m.URL != v.Self.URL && v.TakesStreams(m.URL) })
}

// HasOtherAuditor reports whether another process takes duties.
func (v *View) HasOtherAuditor() bool {
	return slices.ContainsFunc(v.Others, func(m Process) bool { return m.Audits && m.Works() })
}

// Peers returns the processes that could do this one's work: servers for a server, and otherwise those
// with an auditor.
func (v *View) Peers() []Process {
	return slices.DeleteFunc(slices.Clone(v.Others), func(m Process) bool {
		if v.Self.IsServer() {
			return m.Stopping || !m.IsServer() || m.URL == v.Self.URL
		}
		return m.Stopping || !m.Audits
	})
}
