package dirstore

import (
	"fmt"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"testing"

	"nova/core"
)

const absent = "(absent)"

// step is one request of the process whose system calls are interrupted. It deletes if val is absent.
type step struct {
	key, val string
	replaces bool
}

var steps = []step{
	{key: "a/b/1", val: "first"},
	{key: "a/b/2", val: "in a known folder"},
	{key: "a/b/2", val: "replaced", replaces: true},
	{key: "a/b/1", val: absent},
	{key: "a/b/2", val: absent},
	{key: "a/b/3", val: "in a folder that was removed"},
}

// trial performs the steps. After one of their system calls something else happens, and after every
// call the answers so far are compared with what a power cut would leave.
type trial struct {
	*model
	dir     string
	current step
	answers map[string]string // by key
	broken  string            // the first answer that a cut would take back
}

// interruption is what another process does. If it kills, the steps end.
type interruption struct {
	name  string
	kills bool
	run   func(*trial)
}

var interruptions = []interruption{
	{"a read", false, func(r *trial) { r.read(r.command(), false) }},
	{"a listing", false, func(r *trial) {
		listed, _ := r.command().Do(r.t.Context(), core.List(Name, r.current.key, "", 1), nil)
		if len(listed.Items) > 0 {
			r.noteExists()
		}
	}},
	{"the same request", false, func(r *trial) { r.perform(r.command(), r.current) }},
	{"a create in the same folder", false, func(r *trial) { r.perform(r.command(), step{key: "a/b/other", val: "other"}) }},
	{"a sweep", false, func(r *trial) { must(r.t, r.owner().sweepTemporary()); r.read(r.command(), false) }},
	{"a kill and a sweep", true, func(r *trial) { must(r.t, r.owner().sweepTemporary()); r.read(r.command(), false) }},
	{"a kill and a restart", true, func(r *trial) {
		next := r.owner()
		must(r.t, next.takeOver())
		r.read(next.Store, true)
	}},
}

func (r *trial) command() *Store {
	s := newStore(r.dir, nil)
	r.attach(s)
	return s
}

func (r *trial) owner() *Owner {
	o := newOwner(Config{Dir: r.dir})
	r.attach(o.Store)
	return o
}

func (r *trial) perform(s *Store, p step) {
	switch {
	case p.replaces:
		must(r.t, s.Replace(p.key, bodyOf(p.val)))
	case p.val == absent:
		_, err := s.Delete(r.t.Context(), []string{p.key})
		must(r.t, err)
	default:
		if outcome := put(r.t, s, p.key, p.val); outcome != core.OK && outcome != core.Exists {
			r.t.Fatalf("create %s: %s", p.key, outcome)
		}
	}
	r.answers[p.key] = p.val
	r.check()
}

// read notes the effect of the current step, if it sees one. Only the owner's word on absence counts.
func (r *trial) read(s *Store, isOwner bool) {
	reply, _ := s.Do(r.t.Context(), core.ReadTail(core.Obj{Key: r.current.key}, 100), nil)
	if reply.Outcome == core.Absent && isOwner {
		reply.Val = absent
	}
	if reply.Val == r.current.val {
		r.answers[r.current.key] = reply.Val
	}
}

func (r *trial) noteExists() {
	if r.current.val != absent && !r.current.replaces {
		r.answers[r.current.key] = r.current.val
	}
}

func (r *trial) check() {
	for key, answer := range r.answers {
		left := r.afterCut(key)
		if underWay := key == r.current.key && left == r.current.val; left != answer && !underWay && r.broken == "" {
			r.broken = fmt.Sprintf("%s was answered as %q, and a cut leaves %q", key, answer, left)
		}
	}
	// A cut may also keep a name that was not synced.
	path := filepath.Join(r.root, r.current.key)
	if bytes, err := os.ReadFile(path); err == nil && r.bytes[r.inode(path)] != string(bytes) {
		r.broken = r.current.key + " has its name before its bytes are durable"
	}
}

// run reports whether the steps have as many system calls as at.
func (r *trial) run(with interruption, at int) (reached bool) {
	s := r.owner().Store
	must(r.t, os.MkdirAll(s.root, 0o700))
	must(r.t, os.MkdirAll(s.tmp, 0o700))
	r.afterCall = func() {
		r.check()
		if at--; at != 0 {
			return
		}
		if reached = true; !with.kills {
			with.run(r)
			r.check()
			return
		}
		// A killed process changes nothing more, and loses its locks.
		one, two := func(string) error { return nil }, func(_, _ string) error { return nil }
		s.calls.link, s.calls.rename, s.calls.unlink, s.calls.rmdir = two, two, one, one
		panic(killed{})
	}
	defer func() {
		if cause := recover(); cause == (killed{}) {
			with.run(r)
			r.check()
		} else if cause != nil {
			panic(cause)
		}
	}()
	for _, r.current = range steps {
		r.perform(s, r.current)
	}
	return reached
}

type killed struct{}

// cutEverywhere returns the first violation among all trials, or "".
func cutEverywhere(t *testing.T, omitted string, places map[string]bool) string {
	dir := filepath.Join(t.TempDir(), "objects")
	for at, reached := 1, true; reached; at++ {
		for _, with := range interruptions {
			r := &trial{dir: dir, answers: map[string]string{}, model: &model{
				t: t, root: filepath.Join(dir, Name), omitted: omitted, places: places,
				names: map[uint64]map[string]uint64{}, bytes: map[uint64]string{}, held: map[uint64]*os.File{},
			}}
			reached = r.run(with, at)
			for _, f := range r.held {
				must(t, f.Close())
			}
			must(t, os.RemoveAll(dir))
			if r.broken != "" {
				return fmt.Sprintf("with %s after call %d: %s", with.name, at, r.broken)
			}
		}
	}
	return ""
}

func TestAPowerCutTakesBackNoAnswer(t *testing.T) {
	places := map[string]bool{}
	if broken := cutEverywhere(t, "", places); broken != "" {
		t.Fatal(broken)
	}
	if len(places) < 9 {
		t.Errorf("only these syncs were reached: %v", places)
	}
	for _, place := range slices.Sorted(maps.Keys(places)) {
		broken := cutEverywhere(t, place, map[string]bool{})
		if t.Logf("without the sync in%s: %s", place, broken); broken == "" {
			t.Errorf("nothing fails without the sync in%s", place)
		}
	}
}
