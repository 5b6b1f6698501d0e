package salvage

import (
	"context"
	"log/slog"
	"slices"
	"strings"
	"testing"

	"pgregory.net/rapid"

	"nova/core"
	"nova/core/format"
	"nova/core/keys"
	"nova/internal/testkit/memstores"
	"nova/internal/testkit/steptest"
	"nova/prod/driver"
)

// Bucket b is to be retired, and bucket a lacks or has damaged some slots of a chain. A survey names exactly the
// records that would be lost, or fails because a request has failed or a row is damaged.
func TestSeedsOfSurveys(t *testing.T) {
	rapid.Check(t, steptest.Property(func(c *steptest.Case) {
		s := &seed{Case: c, env: core.Env{Dials: core.SpecDials()}}
		failing, left := steptest.Pick(c, "failing", "nothing", "nothing", "a open", "a read", "a list", "b", "meta"), c.Below("after", 6)
		call := func(_ context.Context, name string, effect func() core.Reply) (core.Reply, error) {
			c.Lock()
			defer c.Unlock()
			if strings.HasPrefix(name, failing) {
				left--
				if left < 0 {
					return core.Reply{}, steptest.ErrFault
				}
			}
			return effect(), nil
		}
		s.meta = memstores.NewTable(&s.env.Dials, call)
		for i, name := range []string{"a", "b"} {
			s.stores[i] = &memstores.Directory{Name: name, Call: call, Objects: map[string]string{}}
		}
		answers := steptest.Pick(c, "b answers", true, false)
		want, isBroken := s.drawChain(answers)
		damaged := steptest.Pick(c, "damaged row", "", "", "", keys.Ref(1, 999), keys.ChainHead("t", 2), "")
		if damaged != "" {
			s.write(core.Put(damaged, "damaged"))
		}
		driver, err := driver.New(driver.Options{
			Dials: s.env.Dials, Meta: s.meta, Stores: map[core.Store]driver.ObjectStore{"a": s.stores[0], "b": s.stores[1]},
			Log: slog.New(slog.DiscardHandler),
		})
		if err != nil {
			c.Fatal(err)
		}
		defer driver.Close()
		var loss Loss
		err = (&Cluster{Meta: s.meta, Driver: driver, Env: &s.env, Stores: []core.Store{"a"}}).Slots(c.Context(), "b", answers, &loss)
		var got []uint64
		for _, r := range loss.Ranges {
			for n := r.First; n <= r.Last; n++ {
				got = append(got, n)
			}
		}
		slices.Sort(got)
		isTrue := slices.Equal(got, want) && int(loss.Records) == len(want) && (len(loss.Chains) > 0) == isBroken
		if (err != nil) != (left < 0 || damaged != "") || err == nil && !isTrue {
			c.Fatalf("the survey finds %+v, %v; want the records %v, and a broken chain: %t", loss, err, want, isBroken)
		}
	}))
}

// drawChain returns the records that are seen to be lost with bucket b, and whether the chain is seen to lack a slot without refs.
func (s *seed) drawChain(answers bool) (lost []uint64, isBroken bool) {
	const slots, pipeline = 7, 2
	stores, absorbed := []core.Store{"a", "b"}, s.Below("checkpoint", slots)
	head, committed := format.ChainHead{State: format.ChainOpen, Checkpoint: uint64(absorbed)}, absorbed
	if steptest.Pick(s.Case, "is cut", false, true) {
		head.State, head.Cut, committed = format.ChainCut, slots, slots
		s.stores[1].Objects[slotOf(slots)], _ = encodeChunks(format.SlotObject, slots, slots+1, textOf) // garbage
	}
	stream := format.Stream{Bucket: "b", Name: "s", Deleted: steptest.Pick(s.Case, "is deleted", false, false, false, true, false)}
	s.watermark = uint64(s.Below("watermark", 6))
	s.write(core.Put(keys.Stream(1), stream.Encode()), core.Put(keys.Trim(1), format.EncodeNumber(s.watermark)),
		core.Put(keys.ChainConst("s", 1), format.ChainConst{Stores: stores, Pipeline: pipeline}.Encode()),
		core.Put(keys.ChainHead("s", 1), head.Encode()))
	withRefs, lastInA := absorbed+s.Below("absorbed in part", 2), -1
	for n := range slots {
		object, _ := encodeChunks(format.SlotObject, n, n+1, textOf)
		s.stores[1].Objects[slotOf(n)] = object
		if text := steptest.Pick(s.Case, "in a", textOf(n), textOf(n), "", strings.ToUpper(textOf(n))); text != "" {
			s.home()[slotOf(n)], lastInA = strings.Replace(object, textOf(n), text, 1), n
		}
		if tail, _ := format.ParseTail(object, int64(len(object))); n < withRefs {
			ref := format.Ref{Kind: format.SpanRow, First: firstOf(n), End: firstOf(n + 1), Star: "s", Epoch: 1, Stores: stores}
			ref.Spans = []format.Span{{Slot: uint64(n), Chunk: tail.Footer.Chunk(0)}}
			s.write(core.Put(keys.Ref(1, ref.End-1), ref.Encode()))
		}
	}
	committed = max(committed, lastInA-pipeline+1)
	isBehindCut := false // A settlement would end the chain at a missing slot that is not known to be committed.
	for n := range slots {
		isMissing := s.home()[slotOf(n)] == ""
		isBehindCut = isBehindCut || isMissing && n >= committed
		isBroken = isBroken || isMissing && n >= absorbed && (answers || n < max(lastInA, committed))
		isSeen, isIntact := n < withRefs || answers || !isMissing, strings.Contains(s.home()[slotOf(n)], textOf(n))
		for record := max(firstOf(n), s.watermark); record < firstOf(n+1); record++ {
			if isSeen && !stream.Deleted && (isBehindCut || !isIntact) {
				lost = append(lost, record)
			}
		}
	}
	return lost, isBroken
}
