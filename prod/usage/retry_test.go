package usage

import (
	"context"
	"errors"
	"io"
	"testing"
	"testing/synctest"

	"nova/core"
	"nova/prod/meta"
)

// losing is an empty metastore that loses its first reads.
type losing struct {
	meta.Database
	reads int
}

func (l *losing) Rows(context.Context, int64, string, string, int) (core.Reply, error) {
	l.reads--
	if l.reads >= 0 {
		return core.Reply{Outcome: core.Unknown}, io.ErrUnexpectedEOF
	}
	return core.Reply{Outcome: core.OK}, nil
}

func TestUsageOutlastsThreeLostReads(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		nothing := func(context.Context) (Stored, error) { return Stored{}, nil }
		for lost, want := range map[int]error{3: nil, 4: io.ErrUnexpectedEOF} {
			b := Basins{Etcd: &losing{reads: lost}, Storage: Storage{Life: t.Context(), Measure: nothing}}
			if _, err := b.ByBasin(t.Context()); !errors.Is(err, want) {
				t.Errorf("after %d lost reads: %v, want %v", lost, err, want)
			}
		}
	})
}
