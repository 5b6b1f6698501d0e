package status

import (
	"context"
	"errors"
	"strconv"
	"strings"

	"nova/core"
	"nova/core/format"
	"nova/core/keys"
	"nova/core/plan"
	"nova/internal/human"
	"nova/internal/remedy"
	"nova/prod/admin"
	"nova/prod/api/unfinished"
	"nova/prod/client"
	"nova/prod/usage"
)

// addresses are the buckets and names that a text may mean.
func addresses(what string) (all [][2]string) {
	if bucket, name, found := strings.Cut(what, "/"); found {
		all = append(all, [2]string{bucket, name})
	}
	return append(all, [2]string{client.DefaultBasin, what})
}

// findStream finds the stream that a text means.
func (o *Overview) findStream(ctx context.Context, what string) (address string, id uint64, found bool, err error) {
	for _, a := range addresses(what) {
		if of, found, err := decoded(ctx, o, keys.Name(a[0], a[1]), format.DecodeName); err != nil || found {
			return a[0] + "/" + a[1], of.ID, found, err
		}
	}
	return what, 0, false, nil
}

// whyStream explains a stream that has a name.
func (o *Overview) whyStream(ctx context.Context, what string) (Explanation, error) {
	address, id, found, err := o.findStream(ctx, what)
	e := Explanation{Kind: "stream", Name: address}
	if err != nil || !found {
		return e, err
	}
	s, found, err := decoded(ctx, o, keys.Stream(id), format.DecodeStream)
	if err != nil || !found {
		return e, err
	}
	e.is("alive")
	e.tell(s.Birth, "it was created, with number %d, in class %s", id, s.Class)
	if err := o.tellPredecessor(ctx, &e, address); err != nil {
		return e, err
	}
	if s.MaxAge > 0 {
		e.tell(0, "its records are dropped when they are older than %s", human.Rounded(s.MaxAge))
	}
	if s.Cipher != format.Plain {
		e.tell(0, "its records are encrypted with keys that only its clients have")
	}
	if unfinished.Stream(&s) != "" {
		e.tell(0, "%s", o.closedLine(Closed{s.Bucket, s.Name}))
	} else if s.DeleteOnEmpty > 0 {
		e.tell(0, "it is deleted once it is empty and has had no append for %s", human.Rounded(s.DeleteOnEmpty))
	}
	if star, err := o.leader(ctx, id); err != nil {
		return e, err
	} else if star != "" {
		e.tell(0, "server %s takes its appends", star)
	} else {
		e.tell(0, "no server has it open now: the next append or read opens it")
	}
	if _, err := o.tellDamage(ctx, &e, id, func(*admin.MissingRange) bool { return true }); err != nil {
		return e, err
	}
	return e, o.tellRecords(ctx, &e, id, &s)
}

// whyBasin explains a basin. Its name may have a slash after it.
func (o *Overview) whyBasin(ctx context.Context, what string) (Explanation, error) {
	e := Explanation{Kind: "basin", Name: strings.TrimSuffix(what, "/")}
	b, found, err := decoded(ctx, o, keys.Basin(e.Name), format.DecodeBasin)
	if err != nil || !found {
		return e, err
	}
	e.tell(b.Birth, "it was created")
	if b.DeletedAt != 0 {
		e.is("being deleted")
		e.tell(b.DeletedAt, "a client deleted it: its streams are being deleted, and then its name is free")
	}
	if b.DeletedAt == 0 && unfinished.In(b.Request) != "" {
		e.tell(0, "%s", o.closedLine(Closed{Basin: e.Name}))
	}
	e.is("alive")
	n, estimated, err := usage.StreamsIn(ctx, o, e.Name)
	streams := count(n, "stream", "streams")
	if estimated {
		streams = "an estimated " + streams
	}
	e.tell(0, "it has %s, which %s -b %s lists", streams, o.Spell.Command("nova stream ls"), e.Name)
	return e, err
}

// Who has deleted a stream. No row says so, but the stream's settings often rule delete-on-empty out.
const (
	byClient        = "by a client, alone or with its basin"
	byEmptyOrClient = "by delete-on-empty if it had been empty and unwritten for long enough, and otherwise by a client"
)

func deletedBy(client bool) string {
	if client {
		return byClient
	}
	return byEmptyOrClient
}

// droppedBy says why a stream's first records are gone.
func droppedBy(s *format.Stream) string {
	if s.MaxAge == 0 && s.Policy == 0 {
		return "trimmed by a client: the stream has never had an age policy"
	}
	return "trimmed by a client, or too old for the stream's age policy"
}

// leader names the star that leads a stream, or is "": the star is registered, and the chain of the
// stream's writer record is open.
func (o *Overview) leader(ctx context.Context, id uint64) (string, error) {
	writer, found, err := decoded(ctx, o, keys.Writer(id), format.DecodeWriter)
	if err != nil || !found {
		return "", err
	}
	head, _, err := decoded(ctx, o, keys.ChainHead(writer.Star, writer.Epoch), format.DecodeChainHead)
	if err != nil || head.State != format.ChainOpen {
		return "", err
	}
	if _, registered, err := o.value(ctx, keys.Star(writer.Star)); err != nil || !registered {
		return "", err
	}
	return writer.Star, nil
}

// tellRecords says which records a stream has, and where they are.
func (o *Overview) tellRecords(ctx context.Context, e *Explanation, id uint64, s *format.Stream) error {
	mark, trimmed, err := decoded(ctx, o, keys.Trim(id), format.DecodeNumber)
	if err != nil {
		return err
	}
	if trimmed {
		e.tell(0, "records below %d were %s", mark, droppedBy(s))
	}
	var slots, objects, lost int64
	var inSlots, settled int64
	var named slotSet
	from, end := keys.RefRange(id, 0)
	exact, err := o.sample(ctx, from, end, mostRefs, func(r core.Row, _ float64) {
		ref, _ := format.DecodeRef(r.Val)
		for i := range ref.Spans {
			slots, inSlots = slots+1, inSlots+ref.Spans[i].Chunk.Len
			named.add(chainID{ref.Star, ref.Epoch}, ref.Spans[i].Slot)
		}
		for i := range ref.Entries {
			if x := &ref.Entries[i]; x.Lost {
				lost += int64(x.Count)
			} else {
				objects, settled = objects+1, settled+x.Bytes
			}
		}
	})
	if err != nil {
		return err
	}
	more := ""
	if !exact {
		more = ", and more"
	}
	e.tell(0, "it has %s in %s, and %s in shared objects, to be compacted%s", Bytes(settled), count(objects, "compacted object", "compacted objects"), Bytes(inSlots), more)
	if lost > 0 {
		e.tell(0, "%s lost, as an operator accepted", count(lost, "record is", "records are"))
	}
	if err := o.tellStreamFailures(ctx, e, id, &named); err != nil {
		return err
	}
	w, found, err := decoded(ctx, o, keys.Writer(id), format.DecodeWriter)
	if err == nil && found {
		e.tell(0, "its records below number %d are indexed; newer ones may be with server %s, in write-ahead log %d", w.End, w.Star, w.Epoch)
	}
	return err
}

// whyRecord explains one record, and what it is in.
func (o *Overview) whyRecord(ctx context.Context, what string, seq uint64) (Explanation, error) {
	address, id, found, err := o.findStream(ctx, what)
	if err != nil {
		return Explanation{}, err
	}
	if !found {
		return o.whyGoneStream(ctx, what)
	}
	e := Explanation{Kind: "record", Name: address + "@" + strconv.FormatUint(seq, 10)}
	mark, _, err := decoded(ctx, o, keys.Trim(id), format.DecodeNumber)
	if err != nil {
		return e, err
	}
	w, _, err := decoded(ctx, o, keys.Writer(id), format.DecodeWriter)
	if err != nil {
		return e, err
	}
	switch {
	case seq >= w.End:
		e.State = "not indexed yet, or never written"
		e.tell(0, "the records below %d are indexed. Newer ones may be with server %s, in write-ahead log %d, until it indexes them, which takes up to five seconds, or up to a minute under load", w.End, w.Star, w.Epoch)
		return e, nil
	case seq < mark:
		s, _, err := decoded(ctx, o, keys.Stream(id), format.DecodeStream)
		if err != nil {
			return e, err
		}
		e.is("dead: it was %s", droppedBy(&s))
		e.tell(0, "the stream begins at %d", mark)
		if err := o.tellDeadRecord(ctx, &e, s.Bucket, id, seq, mark, w.Newest); err != nil {
			return e, err
		}
	}
	if damaged, err := o.tellDamage(ctx, &e, id, func(m *admin.MissingRange) bool { return m.First <= seq && seq <= m.Last }); err != nil || damaged {
		e.is("unreadable: no store has an intact copy")
		return e, err
	}
	return e, o.tellPlace(ctx, &e, id, seq)
}

// tellPlace says which object has a record, and what becomes of that.
func (o *Overview) tellPlace(ctx context.Context, e *Explanation, id, seq uint64) error {
	var in Explanation
	stream, _, err := decoded(ctx, o, keys.Stream(id), format.DecodeStream)
	if err != nil {
		return err
	}
	from, end := keys.RefRange(id, seq)
	_, err = o.Rows(ctx, 0, from, end, func(r core.Row) error {
		ref, err := format.DecodeRef(r.Val)
		if err != nil {
			return err
		}
		for i := range ref.Spans {
			if c := &ref.Spans[i].Chunk; c.First <= seq && seq < c.End() {
				e.is("alive")
				e.tell(c.Newest, "it had been appended by then")
				in, err = o.whySlot(ctx, ref.Star, ref.Epoch, ref.Spans[i].Slot)
			}
		}
		for i := range ref.Entries {
			x := &ref.Entries[i]
			if x.First > seq || seq >= x.End() {
				continue
			}
			if x.Lost || o.isLostChunk(ctx, plan.ObjectOf(stream.Bucket, id, x).Key(), x.Footer, seq) {
				e.is("lost, as an operator accepted: reads return an error")
				return errEnough
			}
			e.is("alive")
			e.tell(x.Newest, "it was appended by then")
			in, err = o.whySettled(ctx, keys.Settled{Bucket: stream.Bucket, Stream: id, Epoch: x.Epoch, First: x.First, Revision: x.Revision}.
				WithIncarnation(keys.Incarnation{Generation: x.Generation, CreatedRev: x.CreatedRev}))
		}
		if err != nil {
			return err
		}
		return errEnough
	})
	if err != nil && !errors.Is(err, errEnough) {
		return err
	}
	if in.Name == "" {
		e.tell(0, "the index has no entry for it any more: %s lists which objects went, and why", o.Spell.Command("nova deletions"))
		return nil
	}
	e.tell(0, "it is in %s %s: %s", in.Noun(), in.Name, in.State)
	e.Facts, e.Life = append(e.Facts, in.Facts...), in.Life
	return nil
}

// whyStar explains a star.
func (o *Overview) whyStar(ctx context.Context, name string) (Explanation, error) {
	e := Explanation{Kind: "star", Name: name}
	nodes, err := admin.Nodes(ctx, o.Metadata)
	if err != nil {
		return e, err
	}
	var star *admin.Node
	for i := range nodes {
		switch n := &nodes[i]; {
		case n.Kind == "star" && n.Name == name:
			star = n
		case n.Kind == "auditor" && (n.Name == name || strings.HasPrefix(n.Name, name+"-")):
			e.Kind = "auditor"
			e.is("%s", n.State)
			e.tell(0, "process %s: %s says which share of the background jobs it holds", n.Name, o.Spell.Command("nova status"))
		}
	}
	if star == nil {
		return e, nil
	}
	e.is("%s", star.State)
	order, all, err := o.chains(ctx, rangeFrom(keys.StarChainsRange(name)), rangeEnd(keys.StarChainsRange(name)))
	if err != nil {
		return e, err
	}
	for _, id := range order {
		c := all[id]
		switch c.head.State {
		case format.ChainOpen:
			e.tell(c.consts.Birth, "it began write-ahead log %d, of class %s: %s indexed, %d of them deleted", id.epoch, c.consts.Class, count(int64(c.head.Checkpoint), "shared object", "shared objects"), c.trim.Trimmed)
			if !star.Alive {
				at, err := o.settledAt(ctx, id)
				if err != nil {
					return e, err
				}
				e.tell(at, "the background job settle ends write-ahead log %d, since the server is gone", id.epoch)
			}
		case format.ChainSettled:
			if c.trim.Trimmed < c.head.Cut {
				e.tell(c.head.SweptAt, "write-ahead log %d ended, and has %s left to compact or delete", id.epoch, count(int64(c.head.Cut-c.trim.Trimmed), "shared object", "shared objects"))
			}
		case format.ChainSwept:
			e.tell(c.head.CutAt, "write-ahead log %d ended before shared object %d. The background job settle deletes the objects from there on, "+
				"but keeps intact ones for a day: %s",
				id.epoch, c.head.Cut, o.Spell.Command("nova lost ls --dropped"))
		default:
			e.tell(c.head.CutAt, "write-ahead log %d is being ended by the background job settle, which indexes what was acknowledged", id.epoch)
		}
	}
	if star.State == "dead" && star.Unsettled == 0 && star.ToTrim == 0 && !isOfServe(name) {
		e.tell(0, "nothing of it is left to do. %s --star %s removes it from the metastore",
			o.Spell.Command("nova node decommission"), remedy.ShellWord(name))
	}
	return e, nil
}

// settledAt is when the duty settle comes to a chain; 0: no marker says so.
func (o *Overview) settledAt(ctx context.Context, id chainID) (at core.Ms, err error) {
	from, end := keys.MarkersRange(keys.Settle, keys.ShardOfChain(id.star, id.epoch, o.Dials.Shards))
	_, err = o.Rows(ctx, 0, from, end, func(r core.Row) error {
		if due, err := keys.ParseDue(r.Key); err == nil && due.Star == id.star && due.Epoch == id.epoch && (at == 0 || due.At < at) {
			at = due.At
		}
		return nil
	})
	return at, err
}
