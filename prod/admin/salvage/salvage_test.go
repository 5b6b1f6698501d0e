package salvage

import (
	"context"
	"fmt"
	"maps"
	"slices"
	"strings"
	"sync"
	"testing"

	"nova/core"
	"nova/core/format"
	"nova/core/keys"
	"nova/core/plan"
	"nova/prod/driver"
	"nova/prod/meta"
)

// rig is a cluster that loses the bucket "old". Its stream has one record, in slot 0 of star s.
type rig struct {
	Cluster
	meta.Database // only Rows is called
	mu            sync.Mutex
	rows          map[string]string
	objects       map[string]string          // of the bucket "new"
	answers       map[core.Kind]core.Outcome // instead of the true ones
	replaced      bool                       // a ref was written
	hideSlots     bool                       // from listings, as if they were newer
}

var (
	chunk  = format.Chunk{Stream: 1, Count: 1, Len: 3, CRC: format.CRC([]byte("one"))}
	stores = []core.Store{"old", "new"}
)

// slot is the slot, with any bytes in place of its record.
func slot(record string) string {
	tail, _ := format.EncodeTail(format.SlotObject, chunk.Len, []format.Chunk{chunk})
	return record + tail
}

func newRig(t *testing.T, ref *format.Ref, body string) *rig {
	dials := core.SpecDials()
	r := &rig{objects: map[string]string{keys.Slot("s", 1, 0): body}, rows: map[string]string{
		keys.Stream(1):         format.Stream{Bucket: "b", Name: "s"}.Encode(),
		keys.Ref(1, ref.End-1): ref.Encode(),
		keys.ChainHead("s", 1): format.ChainHead{State: format.ChainSettled, Checkpoint: 1, Cut: 1}.Encode(),
	}}
	driver, err := driver.New(driver.Options{Dials: dials, Meta: struct{ meta.Metastore }{}, // The rig answers in their place.
		Stores: map[core.Store]driver.ObjectStore{"new": struct{ driver.ObjectStore }{}}, Interceptor: r})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(driver.Close)
	r.Cluster = Cluster{Meta: r, Driver: driver, Stores: stores[1:], Now: func() core.Ms { return 1 },
		Env: &core.Env{Dials: dials, Stores: core.Stores{ByClass: [core.Classes][]core.Store{{"new"}, {"new"}}}}}
	return r
}

func (r *rig) Rows(_ context.Context, _ int64, from, end string, _ int) (page core.Reply, err error) {
	for _, key := range slices.Sorted(maps.Keys(r.rows)) {
		if from <= key && key < end {
			page.Rows = append(page.Rows, core.Row{Version: core.Version{Key: key, Rev: 1}, Val: r.rows[key]})
		}
	}
	return page, nil
}

func (r *rig) Perform(ctx context.Context, op core.Op, _ func(core.Op) core.Reply) (reply core.Reply) {
	r.mu.Lock()
	defer r.mu.Unlock()
	if outcome, planned := r.answers[op.Kind]; planned {
		return core.Reply{Outcome: outcome}
	}
	body, stands := r.objects[op.Key]
	switch reply.Size = int64(len(body)); {
	case op.Kind == core.KTxn:
		reply.Rev = 2
		r.replaced = r.replaced || slices.ContainsFunc(op.Txn, func(w core.Write) bool { return strings.HasPrefix(w.Version.Key, "ref/") })
	case op.Kind == core.KScan:
		reply, _ = r.Rows(ctx, 0, op.Key, op.End, 1)
	case op.Kind == core.KList:
		for key, body := range r.objects {
			if strings.HasPrefix(key, op.Key) && !r.hideSlots {
				reply.Items = append(reply.Items, core.Item{Key: key, Size: int64(len(body))})
			}
		}
	case op.Kind == core.KCreate: // A record from the slot, and a tail.
		record := r.objects[op.Body[0].From.Key][:chunk.Len]
		if format.CRC([]byte(record)) != op.Body[0].CRC {
			return core.Reply{Outcome: core.Damaged}
		}
		r.objects[op.Key] = record + op.Body[1].Bytes
	case !stands:
		reply.Outcome = core.Absent
	case op.Kind == core.KReadTail:
		reply.Val = body[max(0, reply.Size-op.Len):]
	case op.Kind == core.KFetch && format.CRC([]byte(body[op.Off:][:op.Len])) != chunk.CRC:
		reply.Outcome = core.Damaged
	}
	return reply
}

func (*rig) Passes(*core.Op, *core.Reply) bool                           { return true }
func (*rig) Hold(_ context.Context, _ *core.Op, r core.Reply) core.Reply { return r }

func TestOnlyAnIntactSlotIsACopy(t *testing.T) {
	ref := format.Ref{Kind: format.SpanRow, End: 1, Star: "s", Epoch: 1, Stores: stores, Spans: []format.Span{{Chunk: chunk}}}
	for name, c := range map[string]struct {
		body    string
		answers bool
		lost    uint64
	}{
		"a slot":                                {slot("one"), false, 0},
		"a checked slot":                        {slot("one"), true, 0},
		"a fence":                               {format.EncodeFence("s", 1, 0), false, 1},
		"a damaged slot beside a silent bucket": {slot("onx"), false, 1},
		"a damaged slot":                        {slot("onx"), true, 1},
	} {
		for _, hidden := range []bool{false, true} {
			r := newRig(t, &ref, c.body)
			r.hideSlots = hidden
			var loss Loss
			if err := r.Slots(t.Context(), "old", c.answers, &loss); err != nil || loss.Records != c.lost {
				t.Errorf("%s (not listed: %v): %+v, %v", name, hidden, loss, err)
			}
		}
	}
}

func TestSlotsWithoutRefsAreSurveyedBesideASilentBucket(t *testing.T) {
	open, cut := format.ChainHead{State: format.ChainOpen}, format.ChainHead{State: format.ChainCut, Cut: 2}
	for name, c := range map[string]struct {
		head    format.ChainHead
		slot    uint64             // the only one that remains
		listed  []format.BatchSlot // by a marker
		body    string
		records uint64
		chains  int
	}{
		"an intact slot":       {open, 0, nil, slot("one"), 0, 0},
		"a fence":              {open, 0, nil, format.EncodeFence("s", 1, 0), 0, 0},
		"a damaged record":     {open, 0, nil, slot("onx"), 1, 0},
		"a damaged footer":     {open, 0, nil, slot("one") + "x", 0, 1},
		"a slot behind a hole": {open, 1, nil, slot("one"), 1, 1},
		"a listed hole":        {open, 1, []format.BatchSlot{{Slot: 0}}, slot("one"), 0, 1},
		"a hole below the cut": {cut, 1, nil, slot("one"), 0, 1},
		"a hole at the cut":    {cut, 0, nil, slot("one"), 0, 1},
	} {
		r := newRig(t, &format.Ref{Kind: format.CatalogRow, End: 1}, "")
		delete(r.rows, keys.Ref(1, 0))
		r.rows[keys.ChainConst("s", 1)] = format.ChainConst{Stores: stores, Pipeline: 4}.Encode()
		r.rows[keys.ChainHead("s", 1)] = c.head.Encode()
		if c.listed != nil {
			r.rows[keys.DueDenorm(keys.ShardOfChain("s", 1, r.Env.Dials.Shards), "s", 1, 0)] = format.BatchMarker{Slots: c.listed}.Encode()
		}
		r.objects = map[string]string{keys.Slot("s", 1, c.slot): c.body}
		var loss Loss
		if err := r.Slots(t.Context(), "old", false, &loss); err != nil || loss.Records != c.records || len(loss.Chains) != c.chains {
			t.Errorf("%s: %+v, %v", name, loss, err)
		}
	}
}

func TestASlotThatOnlyAMarkerProvesIsSurveyed(t *testing.T) {
	r := newRig(t, &format.Ref{Kind: format.CatalogRow, End: 1}, slot("one"))
	delete(r.rows, keys.Ref(1, 0))
	r.rows[keys.ChainConst("s", 1)] = format.ChainConst{Stores: stores, Pipeline: 4}.Encode()
	r.rows[keys.ChainHead("s", 1)] = format.ChainHead{State: format.ChainOpen}.Encode()
	marker := format.BatchMarker{Slots: []format.BatchSlot{{Slot: 0}, {Slot: 1}}}
	r.rows[keys.DueDenorm(keys.ShardOfChain("s", 1, r.Env.Dials.Shards), "s", 1, 0)] = marker.Encode()
	var loss Loss
	if err := r.Slots(t.Context(), "old", false, &loss); err != nil || len(loss.Chains) != 1 {
		t.Errorf("%+v, %v; want the chain", loss, err)
	}
}

func TestRebuildGivesUpOnlyWhatIsDefinitelyLostAndAccepted(t *testing.T) {
	onItsWay := map[core.Kind]core.Outcome{core.KCreate: core.Damaged}
	for name, c := range map[string]struct {
		records uint64
		body    string
		answers map[core.Kind]core.Outcome
		accept  bool
		refusal string // "": the ref is replaced
		lost    uint64
	}{
		"all in a slot":            {1, "one", nil, false, "", 0},
		"a gap":                    {2, "one", nil, false, "give --accept-loss", 0},
		"an accepted gap":          {2, "one", nil, true, "", 1},
		"a damaged slot":           {1, "onx", nil, false, "give --accept-loss", 0},
		"an accepted damaged slot": {1, "onx", nil, true, "", 1},
		"damage on the way":        {1, "one", onItsWay, true, "try again", 0},
		"no answer to the check":   {1, "onx", map[core.Kind]core.Outcome{core.KFetch: core.Unknown}, true, "try again", 0},
	} {
		ref := format.Ref{Kind: format.CatalogRow, End: c.records, Entries: []format.Entry{{Epoch: 1, Count: c.records, Generation: 1, CreatedRev: 1}}}
		r := newRig(t, &ref, slot(c.body))
		r.answers = c.answers
		var loss Loss
		err := r.Rebuild(t.Context(), c.accept, &loss)
		if r.replaced != (c.refusal == "") {
			t.Errorf("%s: the ref is replaced: %v, after %v", name, r.replaced, err)
		}
		if c.refusal == "" && (err != nil || loss.Records != c.lost) || !strings.Contains(fmt.Sprint(err), c.refusal) {
			t.Errorf("%s: %+v, %v", name, loss, err)
		}
	}
}

func TestMendLeavesOutOnlyWhatIsListedAndHasNoBytesToKeep(t *testing.T) {
	entry := format.Entry{Epoch: 1, Count: 2, Generation: 1, CreatedRev: 1} // The slot has its first record.
	for name, c := range map[string]struct {
		damagedTo       uint64
		absent          bool
		options         MendOptions
		rebuilt, passed uint64
	}{
		"an absent object":         {2, true, MendOptions{}, 1, 0},
		"a dry run":                {2, true, MendOptions{DryRun: true}, 1, 0},
		"a damaged object":         {2, false, MendOptions{}, 0, 1},
		"damage that may go":       {2, false, MendOptions{DropDamaged: true}, 1, 0},
		"a record that may be had": {1, false, MendOptions{DropDamaged: true}, 0, 1},
	} {
		r := newRig(t, &format.Ref{Kind: format.CatalogRow, End: 2, Entries: []format.Entry{entry}}, slot("one"))
		r.rows[keys.DamagedRecords(1, 0)] = format.DamagedRecords{
			Object: plan.ObjectOf("b", 1, &entry).Key(), Absent: c.absent, Ranges: []format.Records{{End: c.damagedTo}},
		}.Encode()
		var loss Loss
		err := r.Mend(t.Context(), c.options, &loss)
		if err != nil || loss.Rebuilt != c.rebuilt || loss.Passed != c.passed || r.replaced != (c.rebuilt > 0 && !c.options.DryRun) {
			t.Errorf("%s: %+v, %v; the ref is replaced: %v", name, loss, err, r.replaced)
		}
	}
}
