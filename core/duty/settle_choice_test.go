package duty

import (
	"testing"

	"nova/core"
	"nova/core/format"
	"nova/core/keys"
)

// Spec ST7, ST8, ST9.
func TestWhichChainsAreSettled(t *testing.T) {
	for _, alive := range []bool{true, false} {
		for _, newer := range []core.Class{core.Express, core.Standard} {
			l := settleWorld(t) // Its chain is of the express class.
			l.PutRow(keys.Mint("s", newer), format.EncodeNumber(2))
			if alive {
				l.PutRow(keys.Star("s"), format.Star{Process: "p"}.Encode())
			}
			want := format.ChainSwept
			if alive && newer != core.Express {
				want = format.ChainOpen
			}
			settlePass(l).RunUntilWait()
			if got := l.head().State; got != want {
				t.Errorf("the star is alive: %t, and has a newer %v chain: the state is %v, want %v", alive, newer, got, want)
			}
		}
	}
}

// Slot 3 is only in the first store. A settler that sees it proposes the cut 4, and one that does not
// proposes 3.
//
// Spec ST11, ST18.
func TestTheFirstStoredCutHolds(t *testing.T) {
	l := settleWorld(t)
	slow := settlePass(l).RunBefore(core.KCreate).RunBefore(core.KTxn)
	slow.LoseSession()

	l.Bucket("xp1").Down = true
	first := settlePass(l)
	for l.head().State == format.ChainOpen {
		first.Answer(nextEffect(first, pickFirst))
	}
	first.Exit()
	l.Bucket("xp1").Down = false

	slow.RunUntilWait()
	l.drainSettle()
	settledWell(l, "in the end")
	if cut := l.head().Cut; cut != 3 {
		t.Errorf("the cut is %d, want the stored one, 3", cut)
	}
}
