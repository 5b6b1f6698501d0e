package trials

import (
	"fmt"
	"slices"
	"strings"

	"nova/core"
	"nova/core/duty"
	"nova/core/format"
	"nova/core/keys"
	"nova/core/protocol"
	"nova/sim"
	"nova/sim/checks"
)

// purge holds that the slots which a cut has dropped stay for Dials.KeepDropped, whatever a store
// answers meanwhile, and that the chain is then settled without them.
func (t *trial) purge() {
	c, d := t.addChain(), &t.env.Dials
	d.KeepDropped = 3 * d.RequestLife
	stores, slot := c.Const.Stores, t.random.Uint64N(uint64(c.Const.Pipeline))
	fenced, holder := pick(t, stores), pick(t, stores)
	if slot == 0 && fenced == holder {
		return
	}
	t.note(fmt.Sprintf("%s has slot %d", holder, slot))
	t.addFence(c, 0, fenced)
	t.addSlot(c, slot, holder)
	swept := t.now
	t.put(keys.ChainHead(c.Star, c.Epoch), format.ChainHead{State: format.ChainSwept, CutAt: swept, SweptAt: swept}.Encode())
	key, kept := keys.Slot(c.Star, c.Epoch, slot), swept+d.KeepDropped
	var m protocol.Settlement
	settle := func(at core.Ms) core.Verdict {
		t.now, m = at, protocol.Settlement{}
		t.dropRows("lease/settle/")
		return t.run(func(turn core.Turn) core.Verdict { return m.Step(turn, &t.env, c.Star, c.Epoch, true) })
	}
	for _, at := range []core.Ms{swept + 2*d.RequestLife, kept - 2} {
		t.disturb(stores, 6+len(stores)*int(c.Const.Pipeline))
		t.garbleAt = t.random.IntN(12)
		v := settle(at)
		if t.world.Bucket(holder).Lookup(key) == nil || m.State == format.ChainSettled || v == core.Done && (m.Purge <= at || m.Purge > kept) {
			t.wrong(fmt.Sprintf("%s must stay until %d; a settlement at %d ends %s in state %d, and comes back at %d", key, kept, at, v, m.State, m.Purge))
		}
	}
	for _, store := range stores {
		t.world.Bucket(store).Down = false
	}
	settle(kept)
	named := slices.ContainsFunc(t.notes, func(n core.Note) bool { return strings.HasPrefix(n.Key, key) })
	if t.world.Bucket(holder).Lookup(key) != nil || m.State != format.ChainSettled || !named {
		t.wrong(fmt.Sprintf("%s must be reported and go now; the chain is in state %d", key, m.State))
	}
}

// late holds that the row of late/ for a dead object goes only once the object has its intent back,
// whatever row does not decode.
func (t *trial) late() {
	t.dropWork(keys.Orphan)
	t.dropWork(keys.TrimCheck)
	t.dropRows("late/")
	o := t.addOrphan()
	name, _ := keys.ParseSettled(o.key)
	t.put(keys.Late(name), format.Intent{Store: t.home().Name, Condemned: true, Generation: 1, CreatedRev: name.Inc.CreatedRev}.Encode())
	if row := pick(t, []string{keys.Stream(t.stream), o.places[0].Ref, ""}); row != "" {
		t.note(row + " does not decode")
		t.put(row, "?")
	}
	if t.oneIn(3) {
		t.harm(o.key, []core.Store{t.home().Name}, nil)
	}
	d := &t.env.Dials
	d.LateRows, d.LateSweep, d.DamageEvery, d.BackupEvery, d.SessionTTL = 0, 24*d.PollEvery, 0, 0, 10*d.ReadGrace
	auditor, swept := duty.Auditor{Queues: duty.Only(keys.TrimCheck)}, false
	t.before = func(op *core.Op) {
		swept = swept || op.Kind == core.KList && strings.HasPrefix(op.Key, keys.SlotsPrefix)
	}
	t.failAt = t.random.IntN(40)
	end := t.now + 2*d.PollEvery
	t.finish(func(turn core.Turn) bool { return auditor.Step(turn, &t.env) || swept || turn.Now > end })
	if t.home().Served(o.key) != nil && t.row(keys.Late(name)).Rev == 0 && t.row(t.intentKey(o.key)).Rev == 0 {
		t.wrong(o.key + " has landed late, and nothing watches it any more")
	}
}

// shed holds that the marker of a trim frees the settled chunks below the watermark and no others, also
// without their footer.
func (t *trial) shed() {
	p := t.place()
	if p.InSlot() {
		return
	}
	last := pick(t, p.Chunks)
	_, watermark := checks.StreamState(&t.world.Meta, t.stream)
	watermark = max(watermark, last.First+t.random.Uint64N(uint64(last.Count)))
	t.note(fmt.Sprint("a trim sets the watermark ", watermark))
	t.dropWork(keys.Retention)
	t.put(keys.Trim(t.stream), format.EncodeNumber(watermark))
	t.put(keys.DueRetention(keys.ShardOfStream(t.stream, t.env.Dials.Shards), t.now, keys.TrimOf(t.stream)), format.RetentionMarker{}.Encode())
	want := keptRecords(checks.PlacesOf(t.world, &t.env.Stores, t.stream))
	t.harm(p.Key, p.Stores, nil)
	t.failAt = t.random.IntN(30)
	t.audit(keys.Retention, 3)

	_, is := checks.StreamState(&t.world.Meta, t.stream)
	if got := keptRecords(checks.PlacesOf(t.world, &t.env.Stores, t.stream)); is != watermark || !slices.Equal(got, want) {
		t.wrong(fmt.Sprintf("stream %d keeps the records %v above %d, for %v", t.stream, sim.Describe(got), is, sim.Describe(want)))
	}
	from, end := keys.RefRange(t.stream, 0)
	for _, row := range checks.Rows(&t.world.Meta, from, end) {
		ref, _ := format.DecodeRef(row.Val)
		for _, e := range ref.Entries {
			if max(e.First, e.LiveFrom) < last.First && !t.hasMarker(keys.Retention) {
				t.wrong(fmt.Sprintf("%s keeps trimmed chunks alive from record %d on, and has no marker", row.Key, max(e.First, e.LiveFrom)))
			}
		}
	}
}
