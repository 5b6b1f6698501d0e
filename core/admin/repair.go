package admin

import (
	"slices"

	"nova/core"
	"nova/core/keys"
)

// SettledPrefix begins the key of every settled object.
const SettledPrefix = "data/"

// RepairOrder says where to look for misplaced objects.
type RepairOrder struct {
	Stores []core.Store // the home among them is passed over
	DryRun bool         // only count them
	Keep   bool         // copy them home, and delete nothing
	Check  bool         // with DryRun: also read them, and report those that would stay
}

// Misplaced is a settled object outside the home that stays there.
type Misplaced struct {
	Store core.Store `json:"bucket"`
	Key   string     `json:"key"`
	Why   string     `json:"why"`
}

// RepairReport is what a Repair has found and done.
type RepairReport struct {
	Found   int64       `json:"found"` // misplaced objects
	Bytes   int64       `json:"bytes"`
	Moved   int64       `json:"moved"`      // of them are in the home now
	Watched int64       `json:"watched"`    // of them have no ref, and an intent: the orphan duty deletes them
	Left    int64       `json:"left"`       // of them could not be moved; also counts a store that could not be listed
	Named   []Misplaced `json:"left_named"` // the first of those that are left; immutable
}

// mostNamed bounds RepairReport.Named.
const mostNamed = 20

// Repair moves the settled objects that stand in other stores into the home, where refs lead. An
// earlier release put them there if its flags began with another bucket.
//
// A misplaced object is deleted only after its copy in the home has been read back, and every chunk
// has its checksum. Dead objects are moved too: a reap-check judges each copy by the usual rules.
type Repair struct {
	step  repairStep
	call  core.Call
	store int // index of the store that is listed
	after string
	page  []core.Item // immutable
	more  bool
	moves core.Group[move]

	Report RepairReport
}

type repairStep uint8

const (
	repairListObjects repairStep = iota
	repairMoveObjects
)

// Step reports whether every store has been walked. The order must not change.
func (r *Repair) Step(t core.Turn, e *core.Env, o *RepairOrder) bool {
	for r.store < len(o.Stores) {
		store := o.Stores[r.store]
		switch core.AtStep(&t, r.step) {
		case repairListObjects:
			if store == e.Stores.Home(core.Standard) {
				r.store++
				continue
			}
			page, answered := r.call.Await(t, core.List(store, SettledPrefix, r.after, e.Dials.DeleteBatch))
			if !answered {
				return false
			}
			if page.Outcome != core.OK {
				r.Report.leave(core.Obj{Store: store, Key: SettledPrefix}, "the bucket cannot be listed")
			}
			r.takePage(page)
			r.step = repairMoveObjects
		case repairMoveObjects:
			if (!o.DryRun || o.Check) && !r.moves.Run(t, len(r.page), e.Dials.PartWidth, func(i int, m *move, t core.Turn) bool {
				return m.run(t, e, core.Obj{Store: store, Key: r.page[i].Key}, o, &r.Report)
			}) {
				return false
			}
			if r.moves, r.page, r.step = (core.Group[move]{}), nil, repairListObjects; !r.more {
				r.store, r.after = r.store+1, ""
			}
		}
	}
	return true
}

// takePage keeps the settled objects of a page. Anything else is not Nova's.
func (r *Repair) takePage(page *core.Reply) {
	r.more = page.More && len(page.Items) > 0
	for _, item := range page.Items {
		r.after = item.Key
		if name, err := keys.ParseSettled(item.Key); err == nil && name.HasInc {
			r.page = append(r.page, item)
			r.Report.Found, r.Report.Bytes = r.Report.Found+1, r.Report.Bytes+item.Size
		}
	}
}

func (r *RepairReport) leave(o core.Obj, why string) bool {
	if r.Left++; len(r.Named) < mostNamed {
		r.Named = append(slices.Clip(r.Named), Misplaced{o.Store, o.Key, why})
	}
	return true
}
