package status

import (
	"strings"
	"testing"

	"nova/prod/cluster"
	"nova/prod/restore"
)

func TestAStatusOffersOnlyToResumeARecovery(t *testing.T) {
	o := &Overview{Metadata: &cluster.Metadata{Base: &cluster.Base{}}}
	s := Status{
		At:     2000,
		Holds:  []restore.Held{{Recovery: restore.Recovery{At: 1000, Basin: "b", Stream: "s", ToBasin: "c", ToStream: "t"}}},
		Closed: []Closed{{"c", "t"}},
	}
	o.judgeRecoveries(&s)
	const resume = ": nova stream recover --basin b --to-basin c --at 1970-01-01T00:00:01.000Z --to t s"
	if len(s.Reasons) != 2 || !strings.HasSuffix(s.Reasons[0], resume) || !strings.Contains(s.Reasons[1], "repeat your command") {
		t.Errorf("%q", s.Reasons)
	}
	if !strings.Contains(s.Reasons[0], "--encryption-key-file") {
		t.Errorf("it does not say that a key may be needed: %s", s.Reasons[0])
	}
	if text := strings.Join(s.Reasons, "\n"); strings.Count(text, "--abort") != 1 || !strings.Contains(text, "Adding --abort") || strings.Count(text, "nova ") != 1 {
		t.Error(text)
	}
}
