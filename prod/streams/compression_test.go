package streams

import (
	"encoding/json"
	"math"
	"testing"
	"testing/synctest"
	"time"

	"nova/core"
	"nova/core/format"
	"nova/core/keys"
	"nova/internal/loadgen"
	"nova/internal/testkit/bodies"
	"nova/internal/testkit/tier"
	"nova/prod/auditor"
)

// takenRoom is the bytes of the objects that have the only stream's records, and of their chunks.
type takenRoom struct{ objects, chunks int64 }

// takenRoom requires that all refs are of one kind.
func (s *secured) takenRoom(kind format.RowKind) (size takenRoom) {
	s.t.Helper()
	rows, _, err := s.leader.Session.Scan(s.t.Context(), keys.Ref(0, 0), keys.Ref(math.MaxUint64, 0), 1000)
	if err != nil || len(rows) == 0 {
		s.t.Fatalf("%d refs: %v", len(rows), err)
	}
	for _, row := range rows {
		ref, err := format.DecodeRef(row.Val)
		if err != nil || ref.Kind != kind {
			s.t.Fatalf("a ref is %+v: %v", ref, err)
		}
		for _, span := range ref.Spans {
			size = takenRoom{size.objects + span.Footer.Off + span.Footer.Len + format.TrailerSize, size.chunks + span.Chunk.Len}
		}
		for _, e := range ref.Entries {
			size = takenRoom{size.objects + e.Bytes, size.chunks + e.Footer.Off}
		}
	}
	return size
}

func TestWhatBatchesOf16KBTakeInTheStore(t *testing.T) {
	tier.Long(t)
	const batches, records, recordBytes = 20, 16, 1000
	const sent = batches * records * recordBytes
	type record struct {
		Body string `json:"body"`
	}
	for name, c := range map[string]struct {
		body  func(i int) string
		holds func(takenRoom) bool
	}{
		"events take at most 30 percent, with their footers": {
			func(i int) string { return string(loadgen.Event(i, recordBytes)) },
			func(size takenRoom) bool { return size.objects <= sent*30/100 },
		},
		"random bodies grow by at most 1 percent": {
			func(int) string { return bodies.Text(recordBytes) },
			func(size takenRoom) bool { return sent < size.chunks && size.chunks <= sent*101/100 },
		},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				s := newSecured(t, func(d *core.Dials) { d.Linger[core.Standard], d.AgeCap[core.Standard] = 40_000, 40_000 })
				s.expect(s.admin, "PUT /streams/s", "", 201, "")
				for i := range batches {
					var batch [records]record
					for k := range batch {
						batch[k].Body = c.body(i*records + k)
					}
					text, err := json.Marshal(batch)
					if err != nil {
						t.Fatal(err)
					}
					s.expect(s.admin, "POST /streams/s/records", `{"records":`+string(text)+`}`, 200, "")
				}
				time.Sleep(6 * time.Second)
				inSlots := s.takenRoom(format.SpanRow)
				rewriter, err := auditor.Start(s.cluster, auditor.Config{ID: "auditor"})
				if err != nil {
					t.Fatal(err)
				}
				defer rewriter.Kill()
				time.Sleep(2 * time.Minute)
				for place, size := range map[string]takenRoom{"slots": inSlots, "settled objects": s.takenRoom(format.CatalogRow)} {
					t.Logf("%s take %.1f %% of the bodies, and their chunks %.1f %%", place, 100*float64(size.objects)/sent, 100*float64(size.chunks)/sent)
					if !c.holds(size) {
						t.Errorf("%d bytes take %+v in %s", sent, size, place)
					}
				}
			})
		})
	}
}
