package format

import (
	"reflect"
	"slices"
	"testing"

	"pgregory.net/rapid"

	"nova/core"
)

func TestLinksRoundTrip(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		links := Links{Acked: rapid.Uint64().Draw(t, "acked"), Log: rapid.StringN(0, 60, 255).Draw(t, "log")}
		chunks := []Chunk{{Stream: 1, Count: 1, Len: 3}}
		commands := []ChunkCommand{{Command: Command{Fences: true, Token: "t"}}}[:rapid.IntRange(0, 1).Draw(t, "commands")]
		encoded, _ := EncodeSlotTail(3, chunks, links, 0, commands...)
		size := int64(3 + len(encoded))
		tail, err := ParseTail(BlankTail("abc"+encoded, size), size)
		if f := tail.Footer; err != nil || f.Links() != links || !slices.Equal(f.Chunks(), chunks) || !slices.Equal(f.Commands(), commands) {
			t.Fatalf("%+v comes back as %+v with %+v: %v", links, f.Links(), f.Commands(), err)
		}
	})
}

func TestLinksThatAreCutShortAreDamage(t *testing.T) {
	whole := encodeFooter(nil, Links{Acked: 1, Log: "key"}, 0, nil)
	for end := footerHead; end < len(whole)-4; end++ {
		short := []byte(whole[:end])
		if _, err := DecodeFooter(string(put32(short, CRC(short)))); err == nil {
			t.Errorf("the first %d of %d bytes are a footer", end, len(whole))
		}
	}
}

func TestALogObjectFromBeforeFormat4HasItsTimeInARow(t *testing.T) {
	copies := []core.Row{{Version: core.Version{Key: "change/a", Rev: 7}, Val: "+"}}
	got, err := DecodeLogObject(EncodeRows(append(copies, core.Row{Version: core.Version{Key: "time", Rev: 1000}})))
	if want := (LogObject{Copies: copies, At: 1000}); err != nil || !reflect.DeepEqual(got, want) {
		t.Errorf("%+v, want %+v: %v", got, want, err)
	}
}

func FuzzLogObject(f *testing.F) {
	f.Add(LogObject{Copies: []core.Row{{Version: core.Version{Key: "a", Rev: 7}, Val: "v"}}, At: 5, Earlier: []LogName{{"k", 4}}}.Encode())
	f.Fuzz(func(t *testing.T, val string) {
		if o, err := DecodeLogObject(val); err == nil && isLogObject(val) && o.Encode() != val {
			t.Errorf("%q decodes to %+v, which has another encoding", val, o)
		}
	})
}
