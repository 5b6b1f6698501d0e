package auditor

import (
	"testing"
	"testing/synctest"

	"nova/core"
	"nova/core/format"
	"nova/core/keys"
	"nova/internal/testkit/clustertest"
	"nova/prod/star"
)

func TestHintsThatNoStarTakesAreABacklog(t *testing.T) {
	synctest.Test(t, testHintsThatNoStarTakesAreABacklog)
}

func testHintsThatNoStarTakesAreABacklog(t *testing.T) {
	c, ctx := clustertest.New(t), t.Context()
	s, err := star.NewSession(c, nil)
	if err != nil {
		t.Fatal(err)
	}
	const atOnce = 50
	var hints uint64
	addHints := func() {
		var puts []core.Write
		for range atOnce {
			hints++
			puts = append(puts, core.Put(keys.EmptyHint(hints), format.EncodeNumber(1)))
		}
		if _, err := s.Commit(ctx, puts...); err != nil {
			t.Fatal(err)
		}
	}
	late := starsLate(c, "auditor")
	addHints()
	if first, second := late(ctx), late(ctx); first || second {
		t.Error("a few hints make stars late")
	}
	for hints <= lateHints {
		addHints()
	}
	if first, second := late(ctx), late(ctx); first || !second {
		t.Errorf("stars are late with new hints: %v, and with old ones: %v", first, second)
	}
	if b, err := BacklogOf(ctx, c.Metadata, keys.Retention); err != nil || b.Due != int64(hints) {
		t.Errorf("with %d hints the backlog is %+v, %v", hints, b, err)
	}
	if b, err := backlogIn(ctx, c.Metadata, keys.Retention, nil, onlyDue); err != nil || b.Due != 0 {
		t.Errorf("an auditor without the first shard counts %+v, %v", b, err)
	}
	if err := s.Close(ctx); err != nil {
		t.Error(err)
	}
}
