package restore

import (
	"strings"
	"testing"

	"nova/core"
	"nova/core/backup"
	"nova/core/format"
	"nova/core/keys"
	"nova/core/law"
	"nova/core/serve"
	"nova/sim/world"
)

// cluster has two backups from before its first stream, so a restore needs all its log and slots.
type cluster struct {
	*testing.T
	*world.World
	env core.Env
	now core.Ms

	fails func(*core.Op) bool // sees each operation of a machine first; true: the reply is Unknown
}

var stores = []core.Store{"a", "b"}

func newCluster(t *testing.T) *cluster {
	c := &cluster{T: t, now: 1_000_000, env: core.Env{Dials: core.SpecDials(), Process: "p", Generation: 1}}
	c.env.Stores.ByClass = [core.Classes][]core.Store{stores, stores}
	c.env.Dials.BackupEvery, c.env.Dials.Pipeline = 1000, 2
	c.World = world.New(world.LimitsOf(&c.env.Dials), world.Dialect{}, stores...)
	c.Meta.KeepHistory(16)
	m := format.Membership{Cluster: format.Cluster{ID: "c"}, Stores: stores, Agreement: format.AgreementOf(&c.env.Dials), Upgrade: format.Upgrade{To: format.Format2}}
	c.apply(core.Txn(core.Put(keys.ClusterKey, m.Encode())))
	c.backUp()
	return c
}

// backUp replaces the retained backups.
func (c *cluster) backUp() {
	for range backup.Retained {
		c.must(false, new(backup.Backup).Step)
	}
}

func (c *cluster) apply(op core.Op) core.Reply {
	return c.Apply(&op, world.When{Now: c.now, Admitted: c.now})
}

// run steps a machine to its end. With logged, its changes are in the log afterwards.
func (c *cluster) run(logged bool, step func(core.Turn, *core.Env) core.Verdict) core.Verdict {
	c.now++
	x := core.Exchange{Now: c.now}
	var inFlight []core.Effect
	v := step(x.Start(), &c.env)
	for n := 0; v == core.Working && n < 10_000; n++ {
		inFlight = append(inFlight, x.Effects...)
		effect, reply := inFlight[0], core.Reply{}
		if inFlight = inFlight[1:]; logged {
			effect.Op.Txn, _ = backup.Amend(effect.Op.Txn)
		}
		switch {
		case c.fails != nil && c.fails(&effect.Op):
			reply.Outcome = core.Unknown
		case effect.Op.Kind == core.KWait:
			c.now = max(c.now, effect.Op.Until)
		default:
			reply = c.apply(effect.Op)
		}
		x.Now = c.now
		v = step(x.Deliver(effect.Path, reply), &c.env)
	}
	if flush := new(backup.Flush); logged {
		c.must(false, func(t core.Turn, e *core.Env) core.Verdict {
			if flush.Step(t, e, c.now) && flush.Logged {
				return core.Done
			}
			return core.Working
		})
	}
	return v
}

func (c *cluster) must(logged bool, step func(core.Turn, *core.Env) core.Verdict) {
	c.Helper()
	if v := c.run(logged, step); v != core.Done {
		c.Fatalf("the machine ends %s", v)
	}
}

func (c *cluster) create(name string) uint64 {
	var verb serve.Create
	c.must(true, func(t core.Turn, e *core.Env) core.Verdict {
		return verb.Step(t, e, serve.Spec{Bucket: "b", Name: name})
	})
	return verb.ID
}

// fill mints epoch 1 of star s, and writes one record of a stream to each of n slots.
func (c *cluster) fill(stream, n uint64) { c.fillChain("s", 1, 0, n, stream) }

// fillChain mints the next epoch. Each of its n slots gets one record of each stream, from first on.
func (c *cluster) fillChain(star string, epoch, first, n uint64, streams ...uint64) {
	var mint serve.Mint
	c.must(true, func(t core.Turn, e *core.Env) core.Verdict {
		return mint.Step(t, e, star, core.Standard, core.Version{Key: keys.Star(star)}, stores)
	})
	for slot := range n {
		const record = "record"
		var body string
		var chunks []format.Chunk
		for _, id := range streams {
			chunks = append(chunks, format.Chunk{Stream: id, First: first + slot, Count: 1, CRC: format.CRC([]byte(record)),
				Off: int64(len(body)), Len: int64(len(record)), Oldest: c.now, Newest: c.now})
			body += record
		}
		tail, _ := format.EncodeTail(format.SlotObject, int64(len(body)), chunks)
		for _, store := range stores {
			c.PutObject(store, keys.Slot(star, epoch, slot), world.Literal(body+tail), c.now)
		}
	}
}

// keysUnder returns the keys of store a that have a prefix.
func (c *cluster) keysUnder(prefix string) (found []string) {
	for _, item := range c.apply(core.List("a", prefix, "", listPage)).Items {
		found = append(found, item.Key)
	}
	return found
}

func (c *cluster) newestLog() string {
	logs := c.keysUnder(keys.LogsPrefix)
	return logs[len(logs)-1]
}

func (c *cluster) remove(key string) {
	for _, bucket := range c.Buckets() {
		bucket.Remove(key)
	}
}

func (c *cluster) restore(order Order) (Report, core.Verdict) {
	var r Restore
	v := c.run(false, func(t core.Turn, e *core.Env) core.Verdict { return r.Step(t, e, &order) })
	return r.Report, v
}

func (c *cluster) has(key string) bool {
	_, ok := c.Meta.Lookup(key)
	return ok
}

// end is the sequence number of a stream's next record.
func (c *cluster) end(stream uint64) uint64 {
	row, _ := c.Meta.Lookup(keys.Writer(stream))
	writer, _ := format.DecodeWriter(row.Val) // An absent row is a stream without records.
	return writer.End
}

func (c *cluster) verify() {
	c.Helper()
	var s law.Snapshot
	for i := range c.Meta.Len() {
		s.Rows = append(s.Rows, c.Meta.Row(i))
	}
	for _, bucket := range c.Buckets() {
		for i := range bucket.Len() {
			if o := bucket.Object(i); !strings.HasPrefix(o.Key, keys.OwnPrefix) {
				s.Objects = append(s.Objects, law.Object{Store: bucket.Name, Key: o.Key, Size: o.Size(), Tail: o.Tail(o.Size())})
			}
		}
	}
	for _, violation := range law.JudgeSnapshot(&s, &c.env.Dials, &c.env.Stores, c.Checksum) {
		c.Error(violation)
	}
}

// runFor steps a machine that never finishes.
func (c *cluster) runFor(span core.Ms, step func(core.Turn, *core.Env) bool) {
	c.Helper()
	end := c.now + span
	c.must(false, func(t core.Turn, e *core.Env) core.Verdict {
		if step(t, e); t.Now > end {
			return core.Done
		}
		return core.Working
	})
}
