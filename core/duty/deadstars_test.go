package duty

import (
	"testing"

	"nova/core"
	"nova/core/format"
	"nova/core/keys"
)

// deferredWorld is settleWorld just after the star was last found alive.
func deferredWorld(t *testing.T) (l *lab, marker string) {
	l = settleWorld(t)
	l.DeleteRow(l.Keys("due/settle/")[0])
	return l, l.markSettle(l.Now + l.Dials.LiveHeadProbe)
}

// Spec ST19.
func TestADeadStarIsSettledBeforeItsMarkerIsDue(t *testing.T) {
	for name, state := range map[string]format.ChainState{"open": format.ChainOpen, "cut": format.ChainCut} {
		t.Run(name, func(t *testing.T) {
			l, _ := deferredWorld(t)
			if head := l.head(); state == format.ChainCut { // Its settler has died too.
				head.State, head.Cut, head.CutAt = state, 3, l.Now
				l.PutRow(keys.ChainHead("s", 1), head.Encode())
			}
			a, b := l.auditor(Only(keys.Settle)), l.auditor(Only(keys.Settle))
			l.runProcessesUntil(l.Now+5*l.Dials.PollEvery, a, b)
			if head, markers := l.head(), l.Keys("due/settle/"); head.State != format.ChainSwept || len(markers) != 1 {
				t.Fatalf("after five polls the head is %+v, with the markers %v", head, markers)
			}
			writes := l.Writes
			l.runProcessesUntil(l.Now+10*l.Dials.PollEvery, a, b)
			if l.Writes != writes {
				t.Errorf("%d writes while the swept chain waits", l.Writes-writes)
			}
		})
	}
}

func TestAStarThatRegistersAgainKeepsItsChain(t *testing.T) {
	l, marker := deferredWorld(t)
	p := l.auditor(Only(keys.Settle))
	register := func() { l.PutRow(keys.Star("s"), format.Star{Process: "s#1"}.Encode()) }
	l.runProcessesUntil(l.Now+1, p)
	for range 3 { // Short absences do not add up.
		l.runProcessesUntil(l.Now+2*l.Dials.PollEvery, p)
		register()
		l.runProcessesUntil(l.Now+l.Dials.PollEvery, p)
		l.DeleteRow(keys.Star("s"))
	}
	l.deny = func(op *core.Op) (core.Outcome, bool) {
		if op.Kind == core.KTxn { // It is back at the last moment.
			register()
		}
		return core.OK, false
	}
	l.runProcessesUntil(l.Now+5*l.Dials.PollEvery, p)
	if !l.HasRow(keys.Star("s")) || !l.HasRow(marker) || l.head().State != format.ChainOpen {
		t.Errorf("the head is %+v, with the markers %v and the stars %v", l.head(), l.Keys("due/settle/"), l.Keys("star/"))
	}
}
