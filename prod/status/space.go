package status

import (
	"context"
	"fmt"

	"nova/core"
	"nova/core/format"
	"nova/core/keys"
	"nova/prod/admin"
	"nova/prod/usage"
)

// Space is what the cluster's objects hold. Sizes are about right: the part of an object that is
// dead is told by its records, and of a large cluster only a sample is read.
type Space struct {
	Settled int64     `json:"settled"` // live bytes in objects of their own stream
	InSlots int64     `json:"in_slots"`
	Garbage []Garbage `json:"garbage"`
	Stays   int64     `json:"stays"` // dead bytes in objects that are mostly alive: not worth a rewrite
	Exact   bool      `json:"exact"` // every row was read, and the size of every dead slot

	Largest        []usage.StreamSize `json:"largest_streams,omitempty"`
	LargestSampled bool               `json:"largest_streams_sampled,omitempty"` // others may be larger
}

// Garbage is one kind of garbage, and when it goes.
type Garbage struct {
	What    string  `json:"what"`
	Duty    string  `json:"duty"`    // that deletes it
	Objects int64   `json:"objects"` // in all stores together
	Bytes   int64   `json:"bytes"`   // -1: not known, since no store answers
	First   core.Ms `json:"first_ms"`
	Last    core.Ms `json:"last_ms"`
	Late    bool    `json:"late,omitempty"` // the duty falls behind: First and Last are only the earliest times
}

func (g *Garbage) add(objects, bytes int64, first, last core.Ms) {
	if objects <= 0 {
		return
	}
	if g.First == 0 || first < g.First {
		g.First = first
	}
	g.Last = max(g.Last, last)
	g.Objects += objects
	if g.Bytes += bytes; bytes < 0 {
		g.Bytes = -1
	}
}

// entryID is a settled object, as a catalog entry names it.
type entryID struct {
	stream, epoch, first uint64
	revision, generation uint32
	created              int64
}

func idOfKey(key string) (entryID, bool) {
	k, err := keys.ParseSettled(key)
	return entryID{k.Stream, k.Epoch, k.First, k.Revision, k.Inc.Generation, k.Inc.CreatedRev}, err == nil
}

func idOfEntry(stream uint64, e *format.Entry) entryID {
	return entryID{stream, e.Epoch, e.First, e.Revision, e.Generation, e.CreatedRev}
}

// suspect is a settled object for which a marker stands.
type suspect struct {
	share  float64
	bytes  int64
	at     core.Ms // when a reap-check looks
	sure   bool    // it was found dead once
	named  bool    // a ref names it
	rework bool    // a GC rewrite takes it apart
}

const (
	mostMarkers = 50_000 // that are read of one queue: auditors look too, for their console
	mostRefs    = 50_000 // that are read; of more, a sample
	refSections = 64     // of the sample
)

// refRows is the room that refs take in etcd.
type refRows struct{ spans, catalog rowSum }

// space adds up what is alive, what is garbage, and how many slots are missing.
func (o *Overview) space(ctx context.Context, now core.Ms, rows *refRows) (s Space, missing int64, err error) {
	s = Space{Exact: true, Garbage: []Garbage{}}
	suspects, err := o.suspects(ctx, &s)
	if err != nil {
		return s, 0, err
	}
	ofSlots := Space{Exact: true}
	slots, deadEnds, err := o.deadSlots(ctx, now, &ofSlots)
	if err != nil {
		return s, 0, err
	}
	if err := o.refs(ctx, &s, suspects, deadEnds, rows); err != nil {
		return s, 0, err
	}
	objects, rework := Garbage{What: "compacted objects that no stream needs", Duty: keys.Reap.String()}, Garbage{What: "dead parts of objects that will be compacted again", Duty: keys.GC.String()}
	for _, x := range suspects {
		n, size := int64(x.share+.5), int64(float64(x.bytes)*x.share)
		switch {
		case x.rework: // moved, and then dead for a grace, and one more until it is looked at twice
			rework.add(n, size, now+2*o.Dials.ReadGrace, now+2*o.Dials.ReadGrace)
		case x.named || !s.Exact && !x.sure: // Where refs were sampled, one may name it.
		case x.sure:
			objects.add(n, size, x.at, x.at)
		default: // the first of two looks
			objects.add(n, size, x.at+o.Dials.ReadGrace, x.at+o.Dials.ReadGrace)
		}
	}
	s.Exact = s.Exact && ofSlots.Exact
	missing, err = o.missingSlots(ctx, &s)
	for _, g := range []Garbage{slots, objects, rework} {
		if g.Objects > 0 {
			s.Garbage = append(s.Garbage, g)
		}
	}
	return s, missing, err
}

// suspects reads the markers of the reap-checks and of the GC rewrites.
func (o *Overview) suspects(ctx context.Context, s *Space) (map[entryID]*suspect, error) {
	all := map[entryID]*suspect{}
	for _, q := range []keys.Queue{keys.Reap, keys.GC} {
		for shard := range o.Dials.Shards {
			from, end := keys.MarkersRange(q, shard)
			exact, err := o.sample(ctx, from, end, max(mostMarkers/o.Dials.Shards, 1), func(r core.Row, share float64) {
				due, err := keys.ParseDue(r.Key)
				m, bad := format.DecodeReapMarker(r.Val)
				id, ok := idOfKey(due.Object)
				if err != nil || bad != nil || !ok {
					return // nova verify reports it
				}
				x := &suspect{share: share, bytes: admin.ObjectSize(m.Footer), at: due.At, sure: m.Confirmed}
				if q == keys.GC {
					x.bytes, x.rework = m.Dead, true
				}
				all[id] = x
			})
			if err != nil {
				return nil, err
			}
			s.Exact = s.Exact && exact
		}
	}
	return all, nil
}

// refs adds up what refs name. Of many refs it reads a few of each part of the streams.
func (o *Overview) refs(ctx context.Context, s *Space, suspects map[entryID]*suspect, deadEnds map[chainID]uint64, rows *refRows) error {
	ranges, err := o.refRanges(ctx)
	if err != nil {
		return err
	}
	var largest usage.Largest
	settled, inSlots, stays := 0.0, 0.0, 0.0
	for _, part := range ranges {
		exact, err := o.sample(ctx, part.From, part.End, mostRefs/len(ranges), func(r core.Row, share float64) {
			share *= part.Share
			id, _, err := keys.ParseRef(r.Key)
			ref, bad := format.DecodeRef(r.Val)
			if err != nil || bad != nil {
				return
			}
			if ref.Kind == format.SpanRow {
				rows.spans.add(r, share)
			} else {
				rows.catalog.add(r, share)
			}
			largest.Add(id, &ref)
			for i := range ref.Spans {
				if ref.Spans[i].Slot >= deadEnds[chainID{ref.Star, ref.Epoch}] { // A deleted stream's refs outlast the rewrite.
					inSlots += float64(ref.Spans[i].Chunk.Len) * share
				}
			}
			for i := range ref.Entries {
				e := &ref.Entries[i]
				if e.Lost {
					continue
				}
				dead := 0.0
				if e.LiveFrom > e.First {
					dead = float64(e.Bytes) * float64(e.LiveFrom-e.First) / float64(e.Count)
				}
				settled += (float64(e.Bytes) - dead) * share
				x := suspects[idOfEntry(id, e)]
				if x != nil {
					x.named = true
				}
				if x == nil || !x.rework {
					stays += dead * share
				}
			}
		})
		if err != nil {
			return err
		}
		s.LargestSampled = s.LargestSampled || !exact || part.Share != 1
	}
	s.Settled, s.InSlots, s.Stays = int64(settled), int64(inSlots), int64(stays)
	s.Exact = s.Exact && !s.LargestSampled
	s.Largest, err = largest.Named(ctx, o)
	return err
}

// refRanges returns the refs of a sample of many streams. Of fewer it returns all refs, in sections if
// they are many.
func (o *Overview) refRanges(ctx context.Context) (all []usage.Range, err error) {
	census, err := usage.TakeCensus(ctx, o)
	if err != nil {
		return nil, err
	}
	if census.Large() {
		for _, w := range census.Sample() {
			all = append(all, usage.Range{From: keys.Ref(w.From, 0), End: keys.Ref(w.End, 0), Share: w.Share})
		}
		return all, nil
	}
	from, end := keys.RefsRange()
	n, err := o.Count(ctx, from, end)
	for i := uint64(1); n > mostRefs && i < refSections; i++ {
		border := keys.Ref((census.LastID/refSections+1)*i, 0)
		all = append(all, usage.Range{From: from, End: border, Share: 1})
		from = border
	}
	return append(all, usage.Range{From: from, End: end, Share: 1}), err
}

// chainID names one epoch of a star.
type chainID struct {
	star  string
	epoch uint64
}

// chain is the rows of one chain.
type chain struct {
	consts format.ChainConst
	head   format.ChainHead
	trim   format.ChainTrim
}

// chains reads the rows of chains, of all or of one star's.
func (o *Overview) chains(ctx context.Context, from, end string) (order []chainID, all map[chainID]*chain, err error) {
	all = map[chainID]*chain{}
	_, err = o.Rows(ctx, 0, from, end, func(r core.Row) error {
		star, epoch, part, err := keys.ParseChain(r.Key)
		if err != nil {
			return nil // nova verify reports it
		}
		id := chainID{star, epoch}
		c := all[id]
		if c == nil {
			c = &chain{}
			all[id], order = c, append(order, id)
		}
		switch part {
		case keys.PartConst:
			c.consts, err = format.DecodeChainConst(r.Val)
		case keys.PartHead:
			c.head, err = format.DecodeChainHead(r.Val)
		case keys.PartTrim:
			c.trim, err = format.DecodeChainTrim(r.Val)
		}
		if err != nil {
			return fmt.Errorf("%s: %w", r.Key, err)
		}
		return nil
	})
	return order, all, err
}

func rangeFrom(from, _ string) string { return from }
func rangeEnd(_, end string) string   { return end }
