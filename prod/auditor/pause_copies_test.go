package auditor

import (
	"testing"

	"nova/core"
)

func TestANewAuditorRemovesTheCopiesOfResumedPauses(t *testing.T) {
	p := newPauseCopies()
	if p.answered(&p.scan, &core.Reply{}); len(p.due) != 1 {
		t.Fatal("its first scan leaves the copies as they are")
	}
	<-p.due
	p.copied = p.seen
	if p.answered(&p.scan, &core.Reply{}); len(p.due) != 0 {
		t.Error("each scan sends requests")
	}
}
