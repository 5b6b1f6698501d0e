package clients

import (
	"math"
	"strings"

	"nova/core"
	"nova/core/format"
	"nova/core/keys"
	"nova/core/serve"
	"nova/sim"
	"nova/sim/internal/oracle"
)

// orEdge returns the usual value of a request's field or, once in n times, one of its edges.
func orEdge[T any](s *sim.Sim, n int, usual T, edges ...T) T {
	if !s.Tape().Chance(1, n) {
		return usual
	}
	return edges[s.Tape().Choose(len(edges))]
}

// seqNumOrEdge is orEdge for a sequence number of a stream.
func (w *Workload) seqNumOrEdge(s *sim.Sim, n int, st *streamState, usual uint64) uint64 {
	end := w.ledger.End(st.id)
	return orEdge(s, n, usual, 0, 1, max(usual, 1)-1, usual+1, end, end+1, math.MaxUint64)
}

func ageOrEdge(s *sim.Sim, usual core.Ms) core.Ms {
	return orEdge(s, 16, usual, -1, 0, oracle.LongestPolicy, oracle.LongestPolicy+1)
}

func tokenOrEdge(s *sim.Sim, usual string) string {
	return orEdge(s, 3, usual, "", strings.Repeat("t", serve.MaxToken))
}

func drawTimestamps(s *sim.Sim) format.Timestamps {
	return orEdge(s, 4, format.Timestamps{}, format.Timestamps{Mode: format.Arrival}, format.Timestamps{Mode: format.ClientRequire, Uncapped: true})
}

// specOrEdges moves some fields of a new stream to their edges.
func specOrEdges(s *sim.Sim, spec serve.Spec) serve.Spec {
	return serve.Spec{
		Bucket:     orEdge(s, 64, spec.Bucket, ""),
		Name:       orEdge(s, 24, spec.Name, "", strings.Repeat("n", oracle.LongestName), strings.Repeat("n", oracle.LongestName+1)),
		Class:      orEdge(s, 64, spec.Class, core.Classes),
		MaxAge:     ageOrEdge(s, spec.MaxAge),
		Timestamps: drawTimestamps(s),
		Request:    orEdge(s, 4, "", "r0", "r1"),

		DeleteOnEmpty: spec.DeleteOnEmpty,
		Cipher:        drawCipher(s),
	}
}

// oddRequest sends a star what clients seldom do: a malformed append, an append to a stream that
// it may not lead, or a renewal.
func (w *Workload) oddRequest(s *sim.Sim, p *sim.Proc) {
	st := w.stream(s)
	count, size, terms := uint32(1), int64(1), serve.Terms{}
	switch s.Tape().Choose(8) {
	case 0:
		count = 0
	case 1:
		size = 0
	case 2:
		terms.Orders = []serve.Order{{Record: count, Trim: 1}}
	case 3:
		terms.Orders = []serve.Order{{Fences: true, Token: strings.Repeat("t", serve.MaxToken+1)}}
	case 4:
		w.askStar(p, serve.Request{Verb: serve.VerbAppend}, &request{})
		return
	case 5:
		s.CountRequest(sim.AskRenew)
		w.askStar(p, serve.Request{Verb: serve.VerbRenew}, &request{})
		return
	}
	c, a := w.ledger.Submit(st.id, count, size), &request{}
	a.chunks = append(a.chunks, c)
	chunk := serve.AppendChunk{Stream: st.id, Count: count, CRC: c.CRC, Len: size, Blob: c.Blob, Oldest: s.Now(), Newest: s.Now(), Terms: terms}
	w.askStar(p, serve.Request{Verb: serve.VerbAppend, Chunks: []serve.AppendChunk{chunk}}, a)
}

// ripenSuperseded makes the retention markers ripe that the longest policy has left behind. Such a
// marker goes at its date, and no run lasts the year until then.
func ripenSuperseded(s *sim.Sim) {
	for _, r := range rowsUnder(s, "due/retention") {
		due, _ := keys.ParseDue(r.Key)
		if wait := due.At - s.Now(); wait < year || wait > s.Dials.FarAhead {
			continue
		}
		row, _ := s.World.Meta.Lookup(keys.Stream(due.Stream))
		stream, err := format.DecodeStream(row.Val)
		if marker, _ := format.DecodeRetentionMarker(r.Val); err != nil || stream.Deleted || marker.Policy != stream.Policy {
			due.At = s.Now()
			s.Intervene(core.Txn(core.IfMissing(due.Key()), core.Del(r.Key), core.Put(due.Key(), r.Val)))
		}
	}
}
