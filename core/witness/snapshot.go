package witness

import (
	"nova/core"
	"nova/core/internal/fanout"
)

// pageRows bounds the rows of one scan, and the streams that are looked up at once.
const pageRows = 1000

type rowRange struct{ from, end string }

func rangeOf(from, end string) rowRange { return rowRange{from, end} }

// snapshot reads ranges of rows at one revision. Markers move from key to key, so a scan of the newest rows
// could miss one.
type snapshot struct {
	calls  fanout.Calls
	ranges []rowRange // that are left; immutable
	from   string     // of the next page of the first range; "": its beginning
	rev    int64      // 0: no page has come yet
}

func (s *snapshot) ended() bool { return len(s.ranges) == 0 }

// next returns the next page, which may be empty.
func (s *snapshot) next(t core.Turn, d *core.Dials) ([]core.Row, core.Verdict) {
	page, v := s.calls.One(t, func() core.Op {
		rev := s.rev
		if rev == 0 {
			rev = core.NewestRevision
		}
		return core.ScanAt(max(s.ranges[0].from, s.from), s.ranges[0].end, d.Limit(pageRows), rev)
	})
	if v != core.Done {
		return nil, v
	}
	if s.rev == 0 {
		s.rev = page.Rev
	}
	switch {
	case !page.More:
		s.ranges, s.from = s.ranges[1:], ""
	case page.Val != "":
		s.from = page.Val
	case len(page.Rows) > 0:
		s.from = page.Rows[len(page.Rows)-1].Key + "\x00"
	}
	return page.Rows, core.Done
}
