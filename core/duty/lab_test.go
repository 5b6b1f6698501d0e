package duty

import (
	"fmt"
	"maps"
	"strings"
	"testing"

	"nova/core"
	"nova/core/format"
	"nova/core/keys"
	"nova/internal/testkit/machinetest"
)

// lab is a cluster, and the records that its streams should hold.
type lab struct {
	*machinetest.Cluster
	want   map[uint64]string // stream → its records' bytes, from 0
	starts int

	deny func(op *core.Op) (core.Outcome, bool) // answers in the store's stead

	busyChunks int // of each slot that is added
}

type labProc = machinetest.Process

func newLab(t *testing.T) *lab {
	d := core.SpecDials()
	d.Shards = 2
	c := machinetest.New(t, d, core.Stores{ByClass: [core.Classes][]core.Store{{"std"}, {"xp1", "xp2"}}})
	c.Now = 1_000_000_000
	return lab{want: map[uint64]string{}}.on(c)
}

// cloneWorld copies the world, for a sweep that runs it many times.
func (l *lab) cloneWorld() *lab { return l.on(l.Clone()) }

// on returns a copy of the lab on another cluster.
func (l lab) on(c *machinetest.Cluster) *lab {
	l.Cluster, l.want = c, maps.Clone(l.want)
	c.Deny = func(_ *labProc, op *core.Op) (core.Outcome, bool) {
		if l.deny == nil {
			return 0, false
		}
		return l.deny(op)
	}
	return &l
}

func (l *lab) startProcess(step machinetest.Step) *labProc {
	l.starts++
	return l.Start(fmt.Sprint("p", l.starts), step)
}

// recordOps sets deny, and returns a function that lists the operations since then by kind and key prefix.
func (l *lab) recordOps() func(kind core.Kind, prefix string) []core.Op {
	var all []core.Op
	l.deny = func(op *core.Op) (core.Outcome, bool) {
		all = append(all, *op)
		return core.OK, false
	}
	return func(kind core.Kind, prefix string) (found []core.Op) {
		for _, op := range all {
			if op.Kind == kind && strings.HasPrefix(op.Key, prefix) {
				found = append(found, op)
			}
		}
		return found
	}
}

// startPass is a root machine: one pass of a drain over every shard.
func startPass[M any](q keys.Queue, run Run[M]) machinetest.Step {
	var d Drain[M]
	return func(t core.Turn, e *core.Env) bool { return d.Pass(t, e, q, run) }
}

// nextEffect is the index of the next effect to answer; -1 if only waits are pending.
func nextEffect(p *labProc, pick func(n int) int) int {
	ready := p.Ready()
	if len(ready) == 0 {
		return -1
	}
	return ready[pick(len(ready))]
}

func pickFirst(int) int { return 0 }

// endFirstWait advances the clock to the first wait that is pending, and answers it.
func (l *lab) endFirstWait(p *labProc) {
	first := 0
	for i := range p.Pending {
		if p.Pending[i].Op.Until < p.Pending[first].Op.Until {
			first = i
		}
	}
	l.Now = max(l.Now, p.Pending[first].Op.Until)
	p.Deliver(first, core.Reply{})
}

// cuts are the faults that a sweep injects.
var cuts = []machinetest.Fault{machinetest.CrashBefore, machinetest.CrashAfter, machinetest.ReplyLost, machinetest.Dropped}

// cutAtEffect injects a fault at the k-th effect, lets the process go on if it lives, and ends
// its session. It reports whether the run had a k-th effect.
func cutAtEffect(p *labProc, k int, how machinetest.Fault, pick func(n int) int) bool {
	for n := 0; ; n++ {
		i := nextEffect(p, pick)
		if i < 0 {
			return false
		}
		if n == k {
			p.Inject(i, how)
			p.RunUntilWait()
			p.LoseSession()
			return true
		}
		p.Answer(i)
	}
}

// sweepCuts cuts the run of a machine at every effect, in every way, runs what
// follows, and gives each world to check. The worlds are clones.
func sweepCuts(l *lab, start func(l *lab) *labProc, then func(l *lab), check func(l *lab, at string)) int {
	l.T.Helper()
	n := 0
	for _, how := range cuts {
		for k := 0; ; k++ {
			w := l.cloneWorld()
			if !cutAtEffect(start(w), k, how, pickFirst) {
				break
			}
			n++
			then(w)
			check(w, fmt.Sprintf("%s effect %d", how, k))
			if l.T.Failed() {
				l.T.Fatalf("%s effect %d", how, k)
			}
		}
	}
	return n
}

func (l *lab) mark(id uint64) uint64 {
	_, mark, _ := l.stream(id)
	return mark
}

// stream returns a stream's descriptor and watermark.
func (l *lab) stream(id uint64) (s format.Stream, mark uint64, live bool) {
	s, err := format.DecodeStream(l.Row(keys.Stream(id)).Val)
	if err != nil {
		return s, 0, false
	}
	mark, _ = format.DecodeNumber(l.Row(keys.Trim(id)).Val) // An absent row is 0.
	return s, mark, !s.Deleted
}
