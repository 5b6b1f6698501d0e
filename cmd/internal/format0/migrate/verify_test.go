package migrate

import (
	"errors"
	"testing"

	"nova/cmd/internal/format0/stored"
	"nova/prod/s2"
	"nova/prod/star"
	"nova/prod/star/records"
)

func TestACopyIsComparedWhileItExpires(t *testing.T) {
	for damaged, want := range map[uint64]error{6: errBadCopy, 99: nil} {
		c := comparison{read: func(from, _ uint64, f func(*records.Record) error) (uint64, error) {
			r := records.Record{Position: s2.Position{SeqNum: from}}
			if from == damaged {
				r.Body = []byte("x")
			}
			if err := f(&r); err != nil {
				return from, err
			}
			return from + 1, &star.Trimmed{First: from + 3}
		}}
		err := c.add(stored.Range{End: 11, Records: make([]stored.Record, 11)})
		if err = errors.Join(err, c.flush()); !errors.Is(err, want) {
			t.Errorf("record %d is damaged: %v", damaged, err)
		}
	}
}
