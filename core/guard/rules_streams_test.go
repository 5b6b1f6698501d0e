package guard

import (
	"slices"
	"testing"

	"nova/core"
	"nova/core/duty"
	"nova/core/format"
	"nova/core/keys"
)

// Between two pages of refs, a rewrite merges the expired records with young ones, and the new object is lost.
// Only the first page then shows that those records have expired.
func TestRecordsStayExpiredWhenARewriteReplacesTheirRefs(t *testing.T) {
	const now, expiredEnd = core.Ms(1_000_000), 10
	object := func(end uint64, newest core.Ms) []core.Row {
		window := format.FooterWindow{Off: 100, Len: format.FooterSize(1)}
		entry := format.Entry{Epoch: 1, Count: end, Newest: newest, Generation: 1, CreatedRev: 7,
			Footer: window, Bytes: window.Off + window.Len + format.TrailerSize}
		ref := format.Ref{Kind: format.CatalogRow, End: end, Entries: []format.Entry{entry}}
		return []core.Row{rowOf(keys.Ref(1, end-1), 9, ref.Encode())}
	}
	pages := []core.Reply{{Rows: object(expiredEnd, 0), More: true}, {Rows: object(2*expiredEnd, now)}}
	stream := &longStream{descriptor: format.Stream{Bucket: "b", Name: "n", MaxAge: 1000}, watermark: absent,
		marker: rowOf(keys.DueRetention(0, 5, 1), 7, format.RetentionMarker{}.Encode())}
	raises := func(w core.Write) bool {
		return w.Version.Key == keys.Trim(1) && w.Val == format.EncodeNumber(expiredEnd)
	}

	env := newEnv()
	g, drains, x := New(env, Options{}), duty.Drains{}, core.Exchange{Now: now}
	for turn := x.Start(); !drains.Pass(turn.Branch(core.Branch(keys.Retention)), env, keys.Retention); {
		e := x.Effects[0]
		if o := g.Sent(x.Now, e.Path, &e.Op); o != nil {
			t.Fatal(o)
		}
		reply := stream.answer(&e.Op)
		switch {
		case slices.ContainsFunc(e.Op.Txn, raises):
			return
		case e.Op.Kind == core.KScan && kindOf(e.Op.Key) == "ref" && len(pages) > 0:
			reply, pages = pages[0], pages[1:]
		case e.Op.Kind == core.KReadRange:
			reply = absent
		}
		g.Replied(e.Path, &reply)
		turn = x.Deliver(e.Path, reply)
	}
	t.Error("retention has not raised the watermark")
}
