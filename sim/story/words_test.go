package story_test

import (
	"strings"
	"testing"

	"nova/core"
	"nova/core/format"
	"nova/core/keys"
	"nova/core/law"
	"nova/sim"
	"nova/sim/story"
	"nova/sim/world"
)

var settled = keys.Settled{Bucket: "b", Stream: 17, Epoch: 10, First: 42, Revision: 11, HasInc: true, Inc: keys.Incarnation{Generation: 1, CreatedRev: 44}}

func catalogRow(change func(*format.Entry)) string {
	e := format.Entry{Epoch: 10, First: 42, Count: 7, LiveFrom: 42, Revision: 11, Generation: 1, CreatedRev: 44, Bytes: 900, Footer: format.FooterWindow{Off: 700, Len: 100}}
	change(&e)
	ref := format.Ref{Kind: format.CatalogRow, First: 42, End: 49, Entries: []format.Entry{e}}
	return ref.Encode()
}

func TestKeysHaveDecimalNumbers(t *testing.T) {
	const object = "data/b/17/10/42~11@1-44"
	for key, want := range map[string]string{
		keys.Ref(2, 48):                                                  "ref/2/48",
		keys.Slot("star-0", 10, 0):                                       "chain/star-0/10/0",
		keys.DueReap(12, 1_002_456, settled.Key()):                       "due/reap/12/1002456~" + object,
		keys.DueDenorm(0, "star-0", 10, 16):                              "due/denorm/0/star-0~10~16",
		keys.DueRetention(0, 5, 17|uint64(keys.ByTrim)):                  "due/retention/0/5~17 (for a trim)",
		keys.Due{Queue: keys.GC, Dead: 300, Object: settled.Key()}.Key(): "due/gc/0/300~" + object,
		keys.Late(settled):                                               "late/" + object,
		"counter/stream/1a":                                              "counter/stream/26",
		"name/deadbeef/12345678 at 1002456 ms, crc=000000ff":             "name/deadbeef/12345678 at 1002456 ms, crc=000000ff",
	} {
		if got := story.ShortKey(key); got != want {
			t.Errorf("%s becomes %s, want %s", key, got, want)
		}
	}
}

func TestRowsAreInWords(t *testing.T) {
	span := func(slot, first uint64, count uint32) format.Span {
		return format.Span{Slot: slot, Footer: format.FooterWindow{Off: 700, Len: 100}, Chunk: format.Chunk{Stream: 17, First: first, Count: count, Len: 10}}
	}
	spans := format.Ref{Kind: format.SpanRow, First: 42, End: 49, Star: "star-0", Epoch: 3, Stores: []core.Store{"std-a"}, Spans: []format.Span{span(9, 42, 3), span(10, 45, 4)}}
	head := format.ChainHead{State: format.ChainCut, Checkpoint: 5, Cut: 7}
	for val, want := range map[string]string{
		spans.Encode(): "records 42–48 in slots 9, 10 of chain/star-0/3",
		catalogRow(func(e *format.Entry) { e.LiveFrom = 45 }): "records 42–48 in object 10/42~11@1-44 (dead below 45)",
		head.Encode(): "cut at slot 7, absorbed below slot 5",
		"\xff":        `"\xff"`,
	} {
		if got := story.RowValue(val); got != want {
			t.Errorf("%s, want %s", got, want)
		}
	}
}

func TestAStoryShowsAChangeThatWordsWouldHide(t *testing.T) {
	key, was, val := keys.Ref(17, 48), catalogRow(func(*format.Entry) {}), catalogRow(func(e *format.Entry) { e.Bytes = 901 })
	op := core.Txn(core.Put(key, val))
	write := &sim.Event{What: "land", Op: &op, Reply: &core.Reply{}, Broke: true, Changes: []world.Change{{Kind: world.RowPut, Key: key, Val: val, Was: was}}}
	wantAll(t, story.Tell([]*sim.Event{write}, &law.Breach{Law: law.Bytes, What: key + " has a wrong size"}).Text(), "bytes 901", "bytes 900")
}

func TestALostEntryNamesNoObject(t *testing.T) {
	object := story.NewSubject(settled.Key())
	for lost, want := range map[bool]story.Relation{false: story.Names, true: story.Unrelated} {
		if got, _ := object.RelationTo(keys.Ref(17, 48), catalogRow(func(e *format.Entry) { e.Lost = lost })); got != want {
			t.Errorf("lost: %t: the relation is %d, want %d", lost, got, want)
		}
	}
}

func TestAnExchangeShowsItsRows(t *testing.T) {
	from, end := keys.RefRange(17, 0)
	scan := core.Scan(from, end, 64)
	row := core.Row{Version: core.Version{Key: keys.Ref(17, 48), Rev: 6}, Val: catalogRow(func(*format.Entry) {})}
	wantAll(t, strings.Join(story.ExchangeLines(&scan, &core.Reply{Rows: []core.Row{row}}), "\n"), "-> ok\n  ref/17/48 = records 42–48 in object 10/42~11@1-44 (revision 6)")
	wantAll(t, story.ExchangeLines(&scan, &core.Reply{})[0], "-> ok: nothing")
}
