package scrub

import (
	"cmp"
	"fmt"
	"slices"
	"sort"
	"strings"
	"testing"

	"nova/core"
	"nova/core/format"
	"nova/core/keys"
	"nova/core/plan"
	"nova/sim/world"
)

const (
	minute = core.Ms(60_000)
	day    = 24 * 60 * minute
)

// cluster has streams with one settled object each. It computes their rows and bytes when they are read, so it
// can have a million. Stream i is in basin i modulo basins.
type cluster struct {
	t       *testing.T
	basins  int
	size    int64 // of each object
	objects []core.Item
	streams uint64
	rows    *world.World // all other rows
	now     core.Ms

	inFlight []request // by time
	auditors map[string]*auditor

	lists, gets int            // of the store
	read        map[string]int // how often each object's records were read
}

type auditor struct {
	env      core.Env
	machine  Scrub
	exchange core.Exchange
	requests int // to the store
}

type request struct {
	at     core.Ms
	from   *auditor
	effect *core.Effect
}

func newCluster(t *testing.T, streams uint64, basins int, size int64) *cluster {
	c := &cluster{t: t, basins: basins, size: size, streams: streams, now: day, auditors: map[string]*auditor{}, read: map[string]int{}}
	c.rows = world.New(world.Limits{}, world.Dialect{})
	for id := range streams {
		c.objects = append(c.objects, core.Item{Key: c.name(id).Key(), Size: size})
	}
	slices.SortFunc(c.objects, func(a, b core.Item) int { return strings.Compare(a.Key, b.Key) })
	return c
}

// basin returns a name whose order has nothing to do with that of the ids.
func (c *cluster) basin(id uint64) string {
	return fmt.Sprintf("basin-%x", id%uint64(c.basins)*0x9e3779b97f4a7c15)
}

func (c *cluster) entry() *format.Entry {
	return &format.Entry{Epoch: 1, Count: 1, Generation: 1, CreatedRev: 1, Bytes: c.size, Footer: format.FooterWindow{Off: 1, Len: format.FooterSize(1)}}
}

func (c *cluster) name(id uint64) keys.Settled { return plan.ObjectOf(c.basin(id), id, c.entry()) }

func (c *cluster) find(key string) (int, bool) {
	return slices.BinarySearchFunc(c.objects, key, func(o core.Item, key string) int { return strings.Compare(o.Key, key) })
}

func (c *cluster) add(key string) {
	i, _ := c.find(key)
	c.objects = slices.Insert(c.objects, i, core.Item{Key: key, Size: c.size})
}

func (c *cluster) remove(key string) {
	i, _ := c.find(key)
	c.objects = slices.Delete(c.objects, i, i+1)
}

func (c *cluster) apply(op core.Op) core.Reply { return c.rows.Apply(&op, world.When{}) }

func (c *cluster) rowsIn(from, end string) []core.Row {
	return c.apply(core.Scan(from, end, 1<<20)).Rows
}

func (c *cluster) summary() Summary { return Summarize(c.rowsIn(keys.ScrubRange())) }

func (c *cluster) start(name string, readsAll bool) *auditor {
	dials, home := core.SpecDials(), []core.Store{"home"}
	a := &auditor{machine: Scrub{ReadsAll: readsAll}}
	a.env = core.Env{Dials: dials.InProduction(), Stores: core.Stores{ByClass: [core.Classes][]core.Store{home, home}}, Process: name, Generation: 1}
	c.apply(core.Txn(core.Put(keys.Auditor(name), "")))
	c.auditors[name], a.exchange.Now = a, c.now
	c.turn(a, a.exchange.Start())
	return a
}

func (c *cluster) crash(name string) {
	c.inFlight = slices.DeleteFunc(c.inFlight, func(r request) bool { return r.from == c.auditors[name] })
	c.apply(core.Txn(core.Del(keys.Auditor(name))))
}

// turn gives each effect the latency of a slow metastore or store.
func (c *cluster) turn(a *auditor, t core.Turn) {
	a.machine.Step(t, &a.env)
	for _, e := range a.exchange.Effects {
		at := c.now + 5
		switch {
		case e.Op.Kind == core.KWait:
			at = max(c.now, e.Op.Until)
		case e.Op.Kind == core.KList:
			at = c.now + 200
		case e.Op.IsStore():
			at = c.now + 30
		}
		i, _ := slices.BinarySearchFunc(c.inFlight, at+1, func(r request, at core.Ms) int { return cmp.Compare(r.at, at) })
		c.inFlight = slices.Insert(c.inFlight, i, request{at, a, &e})
	}
}

func (c *cluster) runFor(span core.Ms) {
	end := c.now + span
	for c.inFlight[0].at <= end {
		r := c.inFlight[0]
		c.inFlight, c.now, r.from.exchange.Now = c.inFlight[1:], r.at, r.at
		if r.effect.Op.IsStore() {
			r.from.requests++
		}
		c.turn(r.from, r.from.exchange.Deliver(r.effect.Path, c.answer(&r.effect.Op)))
	}
	c.now = end
}

func (c *cluster) answer(op *core.Op) core.Reply {
	id, notStream := keys.ParseStream(op.Key)
	switch {
	case op.Kind == core.KWait:
		return core.Reply{}
	case op.IsStore():
		return c.answerStore(op)
	case notStream == nil:
		return core.Reply{Rev: 1, Val: format.Stream{Bucket: c.basin(id), Name: "s"}.Encode()}
	case strings.HasPrefix(op.Key, "ref/"):
		return c.scanRefs(op)
	case op.Kind == core.KTxn: // Refs and descriptors never change.
		return c.apply(core.Txn(slices.DeleteFunc(slices.Clone(op.Txn), func(w core.Write) bool {
			return strings.HasPrefix(w.Version.Key, "ref/") || strings.HasPrefix(w.Version.Key, "stream/")
		})...))
	}
	now := *op
	now.Off = 0
	return c.apply(now)
}

func (c *cluster) scanRefs(op *core.Op) (page core.Reply) {
	ref := format.Ref{Kind: format.CatalogRow, End: 1, Entries: []format.Entry{*c.entry()}}
	val := ref.Encode()
	for id, _ := streamAt(op.Key); id < c.streams && keys.Ref(id, 0) < op.End && !page.More; id++ {
		page.More = len(page.Rows) == int(op.Num)
		if key := keys.Ref(id, 0); key >= op.Key && !page.More {
			page.Rows = append(page.Rows, core.Row{Version: core.Version{Key: key, Rev: 1}, Val: val})
		}
	}
	return page
}

func (c *cluster) answerStore(op *core.Op) core.Reply {
	if op.Kind == core.KList {
		c.lists += 1 + int(op.Num)/1000 // A store's adapter asks for one key more, and S3 lists 1,000 at most.
		if i, exists := c.find(op.Key); exists {
			return core.Reply{Items: c.objects[i : i+1]}
		}
		if op.Key != "data/" {
			return core.Reply{}
		}
		rest := c.objects[sort.Search(len(c.objects), func(i int) bool { return c.objects[i].Key > op.End }):]
		return core.Reply{Items: rest[:min(len(rest), int(op.Num))], More: len(rest) > int(op.Num)}
	}
	c.gets++
	i, exists := c.find(op.Key)
	name, _ := keys.ParseSettled(op.Key)
	switch {
	case op.Mutates():
		c.t.Fatalf("the scrub sends %s", op)
	case !exists:
		return core.Reply{Outcome: core.Absent}
	case op.Kind == core.KReadRange:
		return core.Reply{Val: string(format.EncodeFooter([]format.Chunk{{Stream: name.Stream, Count: 1, Len: 1}}))}
	case op.Kind == core.KFetch && op.Off == 0:
		c.read[op.Key]++
	}
	return core.Reply{Size: c.objects[i].Size}
}
