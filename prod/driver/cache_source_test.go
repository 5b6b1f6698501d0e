package driver

import (
	"bytes"
	"testing"
	"testing/synctest"

	"nova/core"
	"nova/core/format"
)

func TestARewriteFetchesASmallSettledObjectWithItsFooter(t *testing.T) {
	for name, c := range map[string]struct {
		bytes int64
		read  func(core.Obj, int64, int64) core.Op
		whole bool
	}{
		"a small source":         {1000, core.ReadSourceFooter, true},
		"one with a large chunk": {900 << 10, core.ReadSourceFooter, true},
		"a large source":         {1 << 20, core.ReadSourceFooter, false},
		"the footer for a probe": {1000, core.ReadRange, false},
	} {
		synctest.Test(t, func(t *testing.T) {
			f := newFixture(t, func(o *Options) { o.Cache = NewCache(16 << 20) })
			source, records := core.Obj{Store: "a", Key: "data/source"}, bytes.Repeat([]byte("x"), int(c.bytes))
			chunk := format.Chunk{Stream: 1, Count: 1, Len: c.bytes, CRC: checksum(records)}
			tail, window := format.EncodeTail(format.SettledObject, c.bytes, []format.Chunk{chunk})
			f.a.objects[source.Key] = append(records, tail...)
			f.do(t, c.read(source, window.Off, window.Len), core.OK)
			withFooter := f.a.opens[source.Key]
			body := []core.Piece{{Kind: core.Range, From: source, Len: c.bytes, CRC: chunk.CRC}}
			f.do(t, core.Create(core.Obj{Store: "a", Key: "output"}, body, soonEnough()), core.OK)
			if all := f.a.opens[source.Key]; all != 1 || (withFooter == 1) != c.whole {
				t.Errorf("%s: the records are fetched %d times, %d of them with the footer", name, all, withFooter)
			}
			if held := len(f.options.Cache.sources.objects); held > 0 {
				t.Errorf("%s: the cache keeps an object that is copied", name)
			}
		})
	}
}
