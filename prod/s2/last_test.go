package s2

import (
	"testing"
)

// Every stream of up to 9 records and commands, at every trim point.
func TestStartOfLastData(t *testing.T) {
	const end = 9
	for commands := range 1 << end {
		for first := range uint64(end + 1) {
			scan := func(from, end uint64, visit func(*SequencedRecord)) error {
				for i := max(from, first); i < end; i++ {
					r := SequencedRecord{Position: Position{SeqNum: i}}
					if commands>>i&1 == 1 {
						r.Record = Command{Name: Trim}.Record()
					}
					visit(&r)
				}
				return nil
			}
			dataFrom := func(from uint64) (n uint64) {
				for i := max(from, first); i < end; i++ {
					n += uint64(1 - commands>>i&1)
				}
				return n
			}
			for n := range uint64(end + 2) {
				if start, err := StartOfLastData(end, n, scan); err != nil || dataFrom(start) != min(n, dataFrom(0)) {
					t.Fatalf("commands %09b, trimmed to %d: the last %d begin at %d, %v", commands, first, n, start, err)
				}
			}
		}
	}
}
