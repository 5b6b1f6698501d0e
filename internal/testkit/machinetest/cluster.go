// Package machinetest runs machines of the core in directed tests, one effect at a time. The
// metastore and the object stores are the simulator's (sim/world), and core/law checks the
// invariants after every write of a machine.
//
//	c := machinetest.New(t, dials, stores)
//	c.PutRow(key, value) // the state that the test starts from
//	p := c.Start("auditor", machine.Step)
//	p.Inject(0, machinetest.ReplyLost)
//	c.Until("the auditor is done", p.Over)
//
// A test may build an incomplete or damaged state with PutRow, DeleteRow, PutObject and
// DeleteObject. The violations that these cause are accepted. Any other fails the test.
package machinetest

import (
	"fmt"
	"slices"
	"strings"
	"testing"

	"nova/core"
	"nova/core/keys"
	"nova/internal/newcluster"
	"nova/sim/world"
)

// Chooser is a seeded source of random numbers, such as a rand.Rand.
type Chooser interface{ IntN(n int) int }

// Cluster is a metastore, object stores, a clock, and the processes that use them.
type Cluster struct {
	*world.World
	core.Env // copied by each process when it starts

	T     *testing.T
	Now   core.Ms
	Tick  core.Ms // how long an effect takes
	Rand  Chooser // chooses the order of effects; nil: the oldest first
	Procs []*Process

	Writes int // mutations that succeeded
	Reads  int // rows that reads returned

	// Fault chooses the fault of each effect that Process.Answer handles.
	Fault func(p *Process, op *core.Op) Fault
	// Deny may answer an operation of a process, which is then not performed.
	Deny func(p *Process, op *core.Op) (core.Outcome, bool)
	// AfterWrite is called after each mutation by Land, once the invariants are checked.
	AfterWrite func(op *core.Op)

	Unchecked bool     // the invariants are not checked
	Tolerated []string // violations whose text contains one of these are accepted

	checker checker
	delayed []request
	trace   []event // the newest
}

// New returns a cluster of the newest format, without streams.
func New(t *testing.T, dials core.Dials, stores core.Stores) *Cluster {
	dials.DamageEvery = dials.InProduction().DamageEvery
	c := &Cluster{
		World: world.New(world.LimitsOf(&dials), world.Dialect{}, slices.Concat(stores.ByClass[:]...)...),
		Env:   core.Env{Dials: dials, Stores: stores, Generation: 1},
		T:     t,
		Now:   1_000_000,
	}
	c.setUp(newcluster.Rows(&dials, &stores))
	return c
}

// Clone copies the stored state and its history, without the processes and the hooks.
func (c *Cluster) Clone() *Cluster {
	return &Cluster{
		World: c.World.Clone(), Env: c.Env, T: c.T, Now: c.Now, Tick: c.Tick,
		Writes: c.Writes, Reads: c.Reads, Unchecked: c.Unchecked, Tolerated: c.Tolerated,
		checker: checker{history: slices.Clip(c.checker.history)},
	}
}

// Land performs an operation without a session, and checks the invariants.
func (c *Cluster) Land(op core.Op) core.Reply { return c.land(request{op: op, sent: c.Now}) }

// Must is Land for an operation that has to succeed.
func (c *Cluster) Must(op core.Op) core.Reply {
	c.T.Helper()
	reply := c.Land(op)
	if reply.Outcome != core.OK {
		c.Failf("%s: %s %s", &op, reply.Outcome, reply.Val)
	}
	return reply
}

// request is an operation on its way to a store.
type request struct {
	op      core.Op
	session string
	sent    core.Ms
}

func (c *Cluster) land(r request) core.Reply {
	c.Limits = world.LimitsOf(&c.Dials) // Tests change the dials.
	reply := c.Apply(&r.op, world.When{Now: c.Now, Admitted: r.sent, Session: r.session})
	if c.Contract != nil {
		c.Failf("%v", c.Contract)
	}
	c.log(event{c.Now, r.session, r.op, reply.Outcome})
	if r.op.Kind == core.KGet && reply.Outcome == core.OK {
		c.Reads++
	}
	c.Reads += len(reply.Rows)
	if !r.op.Mutates() {
		return reply
	}
	if reply.Outcome == core.OK {
		c.Writes++
	}
	c.check()
	if c.AfterWrite != nil {
		c.AfterWrite(&r.op)
	}
	return reply
}

// PutRow writes a row, as part of the test's setup.
func (c *Cluster) PutRow(key, val string) core.Version {
	c.Edit(core.Put(key, val))
	return c.Row(key).Version
}

// DeleteRow deletes a row, as part of the test's setup.
func (c *Cluster) DeleteRow(key string) { c.Edit(core.Del(key)) }

// Edit applies a transaction, as part of the test's setup.
func (c *Cluster) Edit(writes ...core.Write) { c.setUp(core.Txn(writes...)) }

// PutObject writes or replaces an object, as part of the test's setup.
func (c *Cluster) PutObject(o core.Obj, body string) {
	c.setUp(core.Delete(o), core.Create(o, core.LiteralBody(body), c.Now))
}

// DeleteObject deletes an object, as part of the test's setup.
func (c *Cluster) DeleteObject(o core.Obj) { c.setUp(core.Delete(o)) }

func (c *Cluster) setUp(ops ...core.Op) {
	for _, op := range ops {
		if reply := c.Apply(&op, world.When{Now: c.Now, Admitted: c.Now}); reply.Outcome != core.OK {
			c.Failf("set up: %s: %s %s", &op, reply.Outcome, reply.Val)
		}
	}
	c.record()
}

// Row returns a row. Its revision is 0 if it does not exist.
func (c *Cluster) Row(key string) core.Row {
	row, _ := c.Meta.Lookup(key)
	return row
}

// HasRow reports whether a row exists.
func (c *Cluster) HasRow(key string) bool { return c.Row(key).Rev != 0 }

// Rows returns the rows of [from, end).
func (c *Cluster) Rows(from, end string) (rows []core.Row) {
	c.Meta.Range(from, end, func(row core.Row) bool {
		rows = append(rows, row)
		return true
	})
	return rows
}

// Keys returns the keys of the rows under a prefix, in order.
func (c *Cluster) Keys(prefix string) (found []string) {
	for _, row := range c.Rows(prefix, keys.PrefixEnd(prefix)) {
		found = append(found, row.Key)
	}
	return found
}

// HasObject reports whether an object exists.
func (c *Cluster) HasObject(o core.Obj) bool { return c.Bucket(o.Store).Lookup(o.Key) != nil }

// Object returns the bytes of an object, or "" if it does not exist.
func (c *Cluster) Object(o core.Obj) string {
	if found := c.Bucket(o.Store).Lookup(o.Key); found != nil {
		return found.Tail(found.Size())
	}
	return ""
}

// Objects returns the objects under a prefix, by store and key.
func (c *Cluster) Objects(prefix string) (found []core.Obj) {
	for _, b := range c.Buckets() {
		for i := range b.Len() {
			if key := b.Object(i).Key; strings.HasPrefix(key, prefix) {
				found = append(found, core.Obj{Store: b.Name, Key: key})
			}
		}
	}
	return found
}

// Uploads returns the unfinished uploads of all stores.
func (c *Cluster) Uploads() (found []*world.Upload) {
	for _, b := range c.Buckets() {
		found = append(found, b.Uploads()...)
	}
	return found
}

// traceLength is how many operations a failure shows.
const traceLength = 60

type event struct {
	at      core.Ms
	process string
	op      core.Op
	outcome core.Outcome
}

func (c *Cluster) log(e event) {
	if len(c.trace) == 4*traceLength {
		c.trace = slices.Delete(c.trace, 0, 3*traceLength)
	}
	c.trace = append(c.trace, e)
}

// Failf ends the test, and shows the last operations.
func (c *Cluster) Failf(format string, args ...any) {
	c.T.Helper()
	var trace strings.Builder
	for _, e := range c.trace[max(0, len(c.trace)-traceLength):] {
		fmt.Fprintf(&trace, "\n%8d %s %s → %s", e.at, e.process, &e.op, e.outcome)
	}
	c.T.Fatalf("%s\nlast operations:%s", fmt.Sprintf(format, args...), &trace)
}
