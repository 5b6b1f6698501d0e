package dir

import (
	"cmp"
	"context"
	"fmt"
	"log/slog"
	"maps"
	"math"
	"math/rand/v2"
	"slices"
	"strings"
	"sync"
	"syscall"
	"testing"
	"testing/synctest"

	"nova/core"
	"nova/internal/testkit/memfs"
	"nova/internal/testkit/tier"
	"nova/internal/vfs"
)

// A seed has a server and commands send requests to one directory. It draws the order of their system
// calls, kills, power cuts, failed syncs and a full disk. Host seeds run a whole server on this store.
const movesOfASeed = 600

func TestAPowerCutTakesBackNoAnswer(t *testing.T) {
	tier.Computing(t)
	places := map[string]bool{}
	if broken := firstViolation(t, 200, "", places); broken != "" {
		t.Fatal(broken)
	}
	if len(places) < 9 {
		t.Errorf("only these syncs were reached: %v", places)
	}
	for _, place := range slices.Sorted(maps.Keys(places)) {
		broken := firstViolation(t, 2000, place, map[string]bool{})
		if t.Logf("without the sync in%s: %s", place, broken); broken == "" {
			t.Errorf("nothing fails without the sync in%s", place)
		}
	}
}

// firstViolation runs seeds without the syncs of one place, and notes the places of all.
func firstViolation(t *testing.T, seeds uint64, omitted string, places map[string]bool) (broken string) {
	for seed := uint64(0); seed < seeds && broken == ""; seed++ {
		synctest.Test(t, func(*testing.T) {
			r := &run{disk: memfs.New(700 << 20), random: rand.New(rand.NewPCG(seed, 0)), omitted: omitted, places: places, trace: func(string) {}}
			if r.live(); r.broken != "" {
				broken = fmt.Sprintf("seed %d: %s", seed, r.broken)
			}
		})
	}
	return broken
}

// run is one seed.
type run struct {
	disk       *memfs.Disk // too small for a ballast
	random     *rand.Rand
	omitted    string
	trace      func(call string)
	server     *memfs.Process
	ofCluster  int  // so many first requests are about the cluster's object, which is replaced
	replacing  bool // the other objects are replaced too, so that many first versions are
	overtaking int  // one call in so many is not the newest
	calm       bool // calls neither wait nor fail

	mu       sync.Mutex
	places   map[string]bool
	arrived  []*systemCall // since the last move
	waiting  []*systemCall
	requests int    // that have begun
	running  int    // of them
	owner    *Owner // nil: the server has not started
	objects  []*object
	broken   string // the first answer that a power cut would take back
}

// systemCall waits until it is drawn.
type systemCall struct {
	kind    memfs.Call
	path    string
	process *memfs.Process
	result  chan error
}

// object is what was asked and answered about a key. As in a cluster, no create follows its deletion.
type object struct {
	key      string
	written  int      // versions that were sent; only an object that is replaced has several
	named    []string // their bytes, in the order in which they got the name
	answered int      // the last of those that an answer has shown, from 1; 0: none
	writing  int      // requests
	doomed   bool
	gone     bool // by an answer of the server
}

func (o *object) bytes(version int) string { return fmt.Sprintf("%s has version %d.", o.key, version) }

func (r *run) live() {
	r.objects = []*object{{key: "id/nova/cluster"}}
	faulty := r.random.IntN(2) == 0
	theme := r.random.IntN(4)
	r.ofCluster, r.replacing, r.overtaking = [...]int{0, 0, 16, 64}[theme], theme == 1, [...]int{6, 6, 2}[r.random.IntN(3)]
	r.disk.Changed = r.noteName
	for move := 0; move < movesOfASeed && r.broken == ""; move++ {
		switch n := r.random.IntN(400); {
		case r.server == nil || r.server.Ended():
			r.startServer()
		case n == 0 || r.owner != nil && r.owner.failed.Load() != nil && n < 20:
			r.disk.Cut(r.random)
		case n < 4:
			r.server.Kill()
		case r.waiting != nil && (n < 8 || n >= 320 && r.newest().kind == memfs.SyncFolder && r.newest().process != r.server):
			r.newest().process.Kill()
		case n < 12 && faulty:
			r.disk.Fill(r.random.Int64N(40))
		case n < 30:
			r.disk.Empty()
		case r.waiting == nil || n < 80 && r.running < 4:
			r.request()
		default:
			r.proceed(faulty && n < 100)
		}
		r.settle()
		r.judge(r.objects[:1])
		r.judge(r.objects[max(len(r.objects)-3, 0):])
	}
	r.disk.Cut(r.random)
	r.judge(r.objects)
	for ; r.waiting != nil; r.settle() {
		r.proceed(false)
	}
}

// noteName takes a change of the disk.
func (r *run) noteName(path, bytes string, exists bool) {
	r.locked(func() {
		for _, o := range r.objects {
			if exists && path == "/data/local/"+o.key && !slices.Contains(o.named, bytes) {
				o.named = append(o.named, bytes)
			}
		}
	})
}

// settle waits until every request waits. Those that a deletion has held up arrive in any order.
func (r *run) settle() {
	synctest.Wait()
	slices.SortFunc(r.arrived, func(a, b *systemCall) int { return cmp.Or(cmp.Compare(a.path, b.path), cmp.Compare(a.kind, b.kind)) })
	r.waiting, r.arrived = append(r.waiting, r.arrived...), nil
}

func (r *run) newest() *systemCall { return r.waiting[len(r.waiting)-1] }

// proceed lets a call go on, mostly the newest: so one request overtakes another.
func (r *run) proceed(failsSync bool) {
	i := len(r.waiting) - 1
	if r.random.IntN(r.overtaking) == 0 {
		i = r.random.IntN(len(r.waiting))
	}
	// A sync is slow, and a reader that has just opened its file is often overtaken by a rename.
	for try := 0; r.replacing && try < 4 && (r.waiting[i].kind == memfs.SyncFolder || r.waiting[i].kind == memfs.Read); try++ {
		i = r.random.IntN(len(r.waiting))
	}
	call := r.waiting[i]
	if r.waiting = slices.Delete(r.waiting, i, i+1); len(r.waiting) == 0 {
		r.waiting = nil
	}
	if failsSync && strings.HasPrefix(string(call.kind), "sync") {
		call.result <- syscall.EIO
	}
	close(call.result)
}

// start starts a process. A removal of a folder does not wait, since its caller holds a mutex.
func (r *run) start() (p *memfs.Process, in vfs.FS) {
	p = r.disk.Start(func(kind memfs.Call, path string) error {
		r.trace(string(kind) + " " + path)
		if r.calm || kind == memfs.RemoveDir || p.Ended() {
			return nil
		}
		call := &systemCall{kind, path, p, make(chan error)}
		r.locked(func() { r.arrived = append(r.arrived, call) })
		return <-call.result
	})
	return p, omitting{p, r}
}

func (r *run) locked(do func()) {
	r.mu.Lock()
	defer r.mu.Unlock()
	do()
}

func (r *run) startServer() {
	var in vfs.FS
	r.server, in = r.start()
	r.calm = true
	r.owner = newOwner(Config{Dir: "/data", Log: slog.New(slog.DiscardHandler), FS: in})
	if r.owner.prepare(context.Background()) != nil {
		r.server.Kill()
		r.owner = nil
		if r.disk.Empty(); r.random.IntN(2) == 0 {
			r.disk.Cut(r.random)
		}
	}
	r.calm = false
}

// request begins a request about one of the newest objects.
func (r *run) request() {
	if r.requests++; r.requests%4 == 1 {
		folder := [...]string{"id/chain/a", "id/chain/b/c"}[r.random.IntN(2)]
		r.objects = append(r.objects, &object{key: fmt.Sprint(folder, "/", r.requests)})
	}
	owner, p, s := r.owner, r.server, r.owner.Store
	kind, isServer := r.random.IntN(10), r.random.IntN(3) > 0
	o := r.objects[max(len(r.objects)-1-r.random.IntN(2), 1)]
	if r.random.IntN(6) == 0 || r.requests <= r.ofCluster {
		o = r.objects[0]
	}
	if r.replacing {
		o, kind = r.objects[len(r.objects)-1], kind/2
	}
	if !isServer && kind < 7 {
		var in vfs.FS
		p, in = r.start()
		r.calm = true
		s = newStore(in, "/data", nil)
		r.calm = false
	}
	var do func() (answer func())
	switch isCluster := o == r.objects[0]; {
	case kind < 3 && !o.doomed:
		do = r.write(s, o, isCluster || r.replacing)
	case kind < 5:
		do = r.read(s, o, s == owner.Store)
	case kind < 7:
		do = r.list(s, o, s == owner.Store)
	case kind < 9 && !isCluster && o.writing == 0:
		o.doomed = true
		do = func() func() {
			_, err := s.Delete(context.Background(), []string{o.key})
			return func() { o.gone = o.gone || err == nil }
		}
	default:
		do = func() func() {
			if owner.sweepTemporary() == nil && kind == 9 {
				_ = owner.sweepFolders(context.Background(), "") // Faults may fail it.
			}
			return func() {}
		}
	}
	r.running++
	go func() {
		answer := do()
		r.locked(func() {
			if r.running--; !p.Ended() {
				answer()
			}
		})
	}()
}

func (r *run) write(s *Store, o *object, replaces bool) func() func() {
	if o.writing++; replaces || o.written == 0 {
		o.written++
	}
	version := o.written
	return func() func() {
		defer r.locked(func() { o.writing-- })
		var stored bool
		if body := bodyOf(o.bytes(version)); replaces {
			stored = s.Replace(o.key, body) == nil
		} else {
			reply, _ := s.Do(context.Background(), core.Create(core.Obj{Key: o.key}, nil, math.MaxInt64), body)
			stored = reply.Outcome == core.OK || reply.Outcome == core.Exists
		}
		return func() {
			if stored {
				o.answered = max(o.answered, r.versionOf(o, o.bytes(version)))
			}
		}
	}
}

// read takes only the server's word on absence, since only that knows of its own deletions.
func (r *run) read(s *Store, o *object, isServer bool) func() func() {
	doomed := o.doomed
	return func() func() {
		reply, _ := s.Do(context.Background(), core.ReadTail(core.Obj{Key: o.key}, 100), nil)
		return func() {
			o.gone = o.gone || reply.Outcome == core.Absent && isServer && doomed && o.answered > 0
			if reply.Outcome == core.OK {
				o.answered = max(o.answered, r.versionOf(o, reply.Val))
			}
		}
	}
}

func (r *run) list(s *Store, o *object, isServer bool) func() func() {
	doomed := o.doomed
	return func() func() {
		reply, err := s.Do(context.Background(), core.List(Name, o.key, "", 1), nil)
		return func() {
			listed := len(reply.Items) > 0 && reply.Items[0].Key == o.key
			o.gone = o.gone || err == nil && !listed && isServer && doomed && o.answered > 0
			if listed {
				o.answered = max(o.answered, 1)
			}
		}
	}
}

// versionOf requires that some bytes are a whole version of an object, and returns its place in named.
func (r *run) versionOf(o *object, bytes string) int {
	i := slices.Index(o.named, bytes)
	if i < 0 || !strings.HasSuffix(bytes, ".") {
		r.broken = fmt.Sprintf("%s may have the bytes %q", o.key, bytes)
	}
	return i + 1
}

// judge compares the answers so far with all that a power cut may leave.
func (r *run) judge(objects []*object) {
	for _, o := range objects {
		left, absent := r.disk.Outcomes("/data/local/" + o.key)
		older := slices.ContainsFunc(left, func(bytes string) bool { return r.versionOf(o, bytes) < o.answered })
		switch {
		case older || absent && o.answered > 0 && !o.doomed:
			r.broken = fmt.Sprintf("an answer has shown version %d of %s, and a power cut may leave %q, or nothing: %t", o.answered, o.key, left, absent)
		case o.gone && left != nil:
			r.broken = o.key + " was answered as deleted, and a power cut may bring it back"
		}
	}
}
