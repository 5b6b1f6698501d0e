package trials

import (
	"fmt"
	"slices"
	"strings"

	"nova/core"
	"nova/core/duty"
	"nova/core/format"
	"nova/core/keys"
	"nova/sim/checks"
)

// copies holds that a row of damage/copies names exactly the stores whose copy is bad.
func (t *trial) copies() {
	key, stores, chunks := t.replicated()
	if key == "" {
		return
	}
	rewritten := false
	for range rechecks {
		if chunks != nil && t.oneIn(8) {
			t.note("the slot is rewritten")
			t.dropRows("due/denorm/")
			rewritten = true
		}
		t.harm(key, stores, chunks)
		t.disturb(stores, 12)
		t.garbleAt = t.random.IntN(8)
		t.note("a check begins")
		var check duty.CopyCheck
		readOnly := t.oneIn(8)
		was, _ := format.DecodeDamagedCopies(t.row(keys.DamagedCopies(key)).Val)
		v := t.run(func(turn core.Turn) core.Verdict { return check.Step(turn, &t.env, key, stores, readOnly) })
		is, _ := format.DecodeDamagedCopies(t.row(keys.DamagedCopies(key)).Val)

		bad, intact := t.badCopies(key, stores)
		want := slices.DeleteFunc(slices.Clone(stores), func(s core.Store) bool {
			return !slices.Contains(bad, s) && (!t.failedAt(s) || !slices.Contains(was.Bad, s))
		})
		if rewritten && bad != nil {
			bad, want = nil, nil
		}
		if (v != core.Done && !t.unheard) || readOnly {
			want = was.Bad
		}
		switch {
		case v != core.Done && !t.failedAt(""):
			t.wrong("the check of the copies of " + key + " fails without cause")
		case v == core.Done && (!slices.Equal(check.Bad, bad) || check.Intact != intact):
			t.wrong(fmt.Sprintf("%s is called bad in %v, and intact elsewhere: %t; the stores say %v and %t", key, check.Bad, check.Intact, bad, intact))
		case !slices.Equal(is.Bad, want):
			t.wrong(fmt.Sprintf("%s is recorded as bad in %v, and not in %v", key, is.Bad, want))
		}
	}
}

// replicated draws an absorbed slot with its chunks, or an object of a backup; "": none.
func (t *trial) replicated() (key string, stores []core.Store, chunks []format.Chunk) {
	if sealed := checks.SealedKeys(t.home()); sealed != nil && t.oneIn(3) {
		return pick(t, sealed), t.env.Stores.ByClass[core.Standard], nil
	}
	p := pick(t, t.places)
	if o := t.world.Bucket(p.Stores[0]).Lookup(p.Key); p.InSlot() && checks.HasChunk(o, &p.Chunks[0]) {
		return p.Key, p.Stores, checks.FooterOf(o).Chunks()
	}
	return "", nil, nil
}

// badCopies returns the stores that have shown a bad copy, and whether one has shown an intact one.
// A backup is missing only if no store has it intact.
func (t *trial) badCopies(key string, stores []core.Store) (bad []core.Store, intact bool) {
	absent := 0
	for _, store := range stores {
		b := t.world.Bucket(store)
		switch o := b.Served(key); {
		case t.failedAt(store):
		case o == nil && strings.HasPrefix(key, keys.OwnPrefix):
			absent++
		case o == nil || o != b.Lookup(key) || checks.IsFence(o):
			bad = append(bad, store)
		default:
			intact = true
		}
	}
	if absent+len(bad) == len(stores) {
		return stores, false
	}
	return bad, intact
}
