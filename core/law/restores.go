package law

import (
	"slices"

	"nova/core"
	"nova/core/format"
	"nova/core/keys"
)

// restore is the row of a restore whose sweep has not ended.
type restore struct {
	generation uint32
	value[format.Restored]
}

func (j *Judge) enterRestore(f *fact, add bool) {
	generation, err := keys.ParseRestored(f.row.Key)
	if !f.check(err) {
		return
	}
	r := restore{generation: generation}
	enterValue(f, add, &r.value, format.DecodeRestored)
	if j.restores = slices.DeleteFunc(j.restores, func(r restore) bool { return r.generation == generation }); add {
		j.restores = append(j.restores, r)
	}
	for _, g := range j.groups {
		j.markGroup(g)
	}
}

// awaitsSweep reports whether the sweep of a restore will come for an object or an upload.
func (j *Judge) awaitsSweep(key keys.Settled, store core.Store, upload bool) bool {
	return slices.ContainsFunc(j.restores, func(r restore) bool {
		inBackup := key.Inc.Generation < r.v.Generation || key.Inc.Generation == r.v.Generation && key.Inc.CreatedRev <= r.v.Rev
		return store == j.home(core.Standard) && key.Inc.Generation < r.generation && (r.damaged || !inBackup && (upload || key.Key() > r.v.Swept))
	})
}
