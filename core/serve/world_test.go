package serve

import (
	"math/rand/v2"
	"testing"

	"nova/core"
	"nova/core/format"
	"nova/core/keys"
	"nova/internal/testkit/machinetest"
	simworld "nova/sim/world"
)

// world is a cluster whose effects come in an order that a seed chooses, and the memory of
// its host.
type world struct {
	*machinetest.Cluster
	blobs map[uint64]string // what appends refer to
	sinks map[int]string    // what fetches have brought

	lastStar    *Star // the last that the method star has started
	lastProcess *proc // of that star
}

type proc = machinetest.Process

func newWorld(t *testing.T, seed uint64, stores ...core.Store) *world {
	if len(stores) == 0 {
		stores = []core.Store{"a"}
	}
	c := machinetest.New(t, core.SpecDials(), core.Stores{ByClass: [core.Classes][]core.Store{stores, stores}})
	w := &world{Cluster: c, blobs: map[uint64]string{}, sinks: map[int]string{}}
	w.Rand = rand.New(rand.NewPCG(seed, 7))
	w.Blob = func(p *core.Piece) simworld.Body { return simworld.Literal(w.blobs[p.Blob][p.Off : p.Off+p.Len]) }
	w.Landed = func(op *core.Op, _ simworld.When, outcome core.Outcome) {
		if op.Kind == core.KFetch && outcome == core.OK {
			w.sinks[int(op.Num)] = w.Object(op.Obj())[op.Off : op.Off+op.Len]
		}
	}
	return w
}

// expire ends the session of the processes of a name.
func (w *world) expire(process string) {
	for _, p := range w.Procs {
		if p.Env.Process == process {
			p.LoseSession()
		}
	}
}

// noted sums a note over all processes.
func (w *world) noted(kind core.NoteKind) (n int64) {
	for _, p := range w.Procs {
		n += p.Notes[kind]
	}
	return n
}

// registered returns the process under which a star is registered, or "".
func (w *world) registered(star string) string {
	row, _ := format.DecodeStar(w.Row(keys.Star(star)).Val)
	return row.Process
}

// once runs a machine that ends with a verdict on a process of its own.
func once(w *world, name string, step func(t core.Turn, e *core.Env) core.Verdict) core.Verdict {
	w.T.Helper()
	p, v := w.StartJob(name, step)
	w.Until(name, p.Over)
	return *v
}
