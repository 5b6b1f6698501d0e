package trials

import (
	"fmt"
	"slices"

	"nova/core"
	"nova/core/format"
	"nova/core/keys"
	"nova/sim"
	"nova/sim/checks"
)

// policies lets any duty that works on settled objects meet any kind of damage under any policy. Once the
// damage is gone, the stream must have every record that had not expired.
//
// A run seldom builds these states: its retention duty would have to come just as an object is harmed and
// half expired. The duties that work on slots meet damage under each policy in the run itself.
func (t *trial) policies() {
	p, queue := t.place(), pick(t, []keys.Queue{keys.Retention, keys.Retention, keys.Reap, keys.GC, keys.Orphan})
	if p.InSlot() {
		return
	}
	if t.dropWork(queue); queue != keys.Retention {
		t.arm(queue, &p)
	}
	maxAge := t.setPolicy(pick(t, p.Chunks))
	_, before := checks.StreamState(&t.world.Meta, t.stream)
	watermark := before
	t.before = func(op *core.Op) {
		for _, w := range op.Txn {
			if w.Verb == core.VPut && w.Version.Key == keys.Trim(t.stream) {
				watermark, _ = format.DecodeNumber(w.Val) // 0 would fail the comparison of the records.
				t.judgeWatermark(before, watermark, maxAge)
			}
		}
	}
	heal := t.damageAny(&p)
	t.audit(queue, 4)
	heal()

	kept := keptRecords(checks.PlacesOf(t.world, &t.env.Stores, t.stream))
	for _, r := range keptRecords(t.places) {
		if r.End > watermark && !slices.Contains(kept, r) {
			t.wrong(fmt.Sprintf("the %s duty has met damage at %s, and the records %v above the watermark %d are gone", queue, p.Key, sim.Describe(r), watermark))
		}
	}
}

// setPolicy draws the stream's policies, and arms their markers. Under an age policy, a chunk is the last
// to have expired at one of the auditor's first polls. It returns that age, or 0.
func (t *trial) setPolicy(last format.Chunk) core.Ms {
	d := &t.env.Dials
	stream, _ := format.DecodeStream(t.row(keys.Stream(t.stream)).Val) // The stream has places.
	stream.MaxAge, stream.DeleteOnEmpty = 0, pick(t, []core.Ms{0, 1})
	if !t.oneIn(3) {
		stream.MaxAge = max(t.now+pick(t, []core.Ms{0, d.ReadGrace / 2})-last.Newest, 1)
	}
	t.note(fmt.Sprintf("its age policy is %d, and its delete-on-empty %d", stream.MaxAge, stream.DeleteOnEmpty))
	t.put(keys.Stream(t.stream), stream.Encode())
	for _, subject := range []uint64{t.stream, keys.TrimOf(t.stream), keys.EmptyOf(t.stream), keys.GCOf(t.stream)} {
		t.put(keys.DueRetention(keys.ShardOfStream(t.stream, d.Shards), t.now, subject), format.RetentionMarker{Policy: stream.Policy}.Encode())
	}
	return stream.MaxAge
}

// damageAny harms the object of a place, an answer, or a row that leads to the object.
func (t *trial) damageAny(p *checks.Place) (heal func()) {
	switch t.random.IntN(4) {
	case 0:
		t.garbleAt = 1 + t.random.IntN(20)
	case 1:
		row := t.row(pick(t, []string{p.Ref, p.Ref, keys.Stream(t.stream), keys.Writer(t.stream)}))
		t.note(row.Key + " does not decode")
		t.put(row.Key, "?")
		return func() {
			if t.row(row.Key).Val == "?" {
				t.put(row.Key, row.Val)
			}
		}
	default:
		t.harm(p.Key, p.Stores, pick(t, [][]format.Chunk{nil, p.Chunks}))
	}
	return t.world.RestoreAll
}

// judgeWatermark holds that a new watermark passes only chunks that have expired.
func (t *trial) judgeWatermark(before, watermark uint64, maxAge core.Ms) {
	for _, p := range t.places {
		for _, c := range p.Chunks {
			if max(c.First, before) < min(watermark, c.End()) && (maxAge == 0 || c.Newest > t.now-maxAge) {
				t.wrong(fmt.Sprintf("at %d the watermark rises to %d, past record %d of the time %d", t.now, watermark, c.First, c.Newest))
			}
		}
	}
}
