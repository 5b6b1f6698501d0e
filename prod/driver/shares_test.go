package driver

import (
	"testing"
	"testing/synctest"
	"time"

	"nova/core"
)

// twoScanners scans in two branches: in one many at once, and in the other a few, one after another.
type twoScanners struct {
	wide, narrow         core.Group[core.Call]
	wideDone, narrowDone int
	overtaken            int // scans of the wide branch that ended before the last of the narrow one
}

const wideScans, narrowScans = 128, 4

func (m *twoScanners) Step(t core.Turn) bool {
	scan := func(done *int) func(int, *core.Call, core.Turn) bool {
		return func(_ int, call *core.Call, t core.Turn) bool {
			_, answered := call.Await(t, core.Scan("a", "b", 1))
			if answered {
				*done++
			}
			return answered
		}
	}
	if m.narrowDone < narrowScans {
		m.overtaken = m.wideDone
	}
	wide := m.wide.Run(t.Branch(0), wideScans, wideScans, scan(&m.wideDone))
	narrow := m.narrow.Run(t.Branch(1), narrowScans, 1, scan(&m.narrowDone))
	return wide && narrow
}

func TestBranchesShareTheScansOfADriverThatPauses(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const width = 2
		f := newFixture(t, func(o *Options) {
			o.Widths.Scans, o.Pause = width, func() time.Duration { return 100 * time.Millisecond }
		})
		var m twoScanners
		if err := f.Run(t.Context(), &m); err != nil {
			t.Fatal(err)
		}
		if most := 4 * width * narrowScans; m.overtaken > most || m.wideDone != wideScans {
			t.Errorf("%d of %d scans ended before another branch's %d, want at most %d", m.overtaken, m.wideDone, narrowScans, most)
		}
	})
}
