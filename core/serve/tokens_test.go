package serve

import (
	"fmt"
	"slices"
	"testing"

	"nova/core"
	"nova/core/format"
	"nova/core/keys"
)

func TestSweepTokens(t *testing.T) {
	w := newWorld(t, 1)
	put := func(id, val string) { w.Edit(core.Put(keys.Token(id), val)) }
	expired := format.Token{ExpiresAt: w.Now - tokenGrace}.Encode()
	for i := range tokenPage {
		put(fmt.Sprint("a", i), expired)
		put(fmt.Sprint("b", i), format.Token{}.Encode())
	}
	put("damaged", "?")
	put("expired", expired)
	put("just expired", format.Token{ExpiresAt: w.Now}.Encode())
	sweep := func(cursor string) (next string, left []string) {
		m := SweepTokens{Cursor: cursor}
		p := w.Start("sweeper"+cursor, func(t core.Turn, _ *core.Env) bool { return m.Step(t) != core.Working })
		w.Until("the sweep has ended", func() bool { return p.Done })
		return m.Cursor, w.Keys(keys.Token(""))
	}

	cursor, left := sweep("")
	if len(left) != tokenPage+3 || cursor != keys.Token("b999\x00") {
		t.Fatalf("%d rows are left at cursor %q, want a stop after the page of valid tokens", len(left), cursor)
	}
	cursor, left = sweep(cursor)
	if len(left) != tokenPage+2 || slices.Contains(left, keys.Token("expired")) || cursor != "" {
		t.Errorf("%d rows are left at cursor %q, want only the expired one gone, and a cursor at the start", len(left), cursor)
	}
}
