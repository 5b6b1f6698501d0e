package auditlog

import (
	"fmt"
	"testing"

	"github.com/google/go-cmp/cmp"

	"nova/core"
	"nova/core/keys"
	"nova/core/plan"
	"nova/internal/testkit/memstores"
	"nova/prod/meta/leases"
)

// Auditor a restarts every seven hours. Auditor b ends after the first day.
func TestTheRewritesOfADayOutliveRestarts(t *testing.T) {
	book, now := memstores.NewReliableTable(), 1000*day
	start := func(name string) *Log {
		return &Log{auditor: name, Process: fmt.Sprint(name, now), meta: book, now: func() core.Ms { return now }}
	}
	a, b := start("a"), start("b")
	for h := range 40 {
		if now += hour; h%7 == 0 {
			a = start("a")
		}
		a.Note(core.Note{Kind: core.NoteDenormRipened, N: 1, Key: string(plan.CauseDeletion)})
		a.Note(core.Note{Kind: core.NoteDenormRipened, N: 1}) // A further marker of that round.
		a.write(t.Context())
		a.Note(core.Note{Kind: core.NoteSettleOutput, N: 5})
		a.write(t.Context())
		if h < 24 {
			b.Note(core.Note{Kind: core.NoteDenormRipened, N: 1, Key: string(plan.CauseStaging)})
			b.write(t.Context())
		}
	}
	var works []Work
	for _, name := range []string{"a", "b"} {
		work, err := leases.DecodePage[Work](book.Apply(core.Get(keys.Diary(name, 0))).Val)
		if err != nil || len(work.Rewrites) != 24 {
			t.Errorf("the page of %s has %d hours: %v", name, len(work.Rewrites), err)
		}
		works = append(works, work)
	}
	want := Rewrites{Rounds: map[plan.Cause]int64{plan.CauseDeletion: 24, plan.CauseStaging: 8}, Objects: 120}
	if d := cmp.Diff(want, RewritesOfLastDay(works, now)); d != "" {
		t.Error(d)
	}
}
