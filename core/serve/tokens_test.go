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

func TestSweepDeletesTokensThatHaveDiedWithAnIssuer(t *testing.T) {
	w := newWorld(t, 1)
	put := func(id string, token format.Token) { w.Edit(core.Put(keys.Token(id), token.Encode())) }
	of := func(issuers ...format.Issuer) format.Token { return format.Token{Issuers: issuers} }
	valid, revoked := format.Issuer{ID: "valid", Hash: "1"}, format.Issuer{ID: "revoked", Hash: "2"}
	put("valid", format.Token{Hash: valid.Hash})
	w.Edit(core.Put(keys.Token("damaged"), "?"))
	put("of valid", of(valid))
	put("of damaged", of(format.Issuer{ID: "damaged", Hash: "3"}))
	put("of an earlier valid", of(format.Issuer{ID: valid.ID, Hash: "0"}))
	put("of nobody", format.Token{Unauthenticated: true})
	for i := range 2 * tokenPage {
		put(fmt.Sprint("a grandchild of revoked ", i), of(revoked, valid))
	}
	want := []string{"token/damaged", "token/of damaged", "token/of nobody", "token/of valid", "token/valid"}
	for _, requiresTokens := range []bool{false, true} {
		m := SweepTokens{RequiresTokens: requiresTokens}
		p := w.Start(fmt.Sprint("sweeper ", requiresTokens), func(t core.Turn, _ *core.Env) bool { return m.Step(t) != core.Working })
		w.Until("the sweep has ended", func() bool { return p.Done })
		if left := w.Keys(keys.Token("")); !slices.Equal(left, want) {
			t.Errorf("with a tokens file: %t: %.200q are left, want %q", requiresTokens, left, want)
		}
		want = slices.Delete(want, 2, 3)
	}
}
