package s2

import "testing"

// Three records of 10 metered bytes, at 100, 101 and 102.
var three = []RawRecord{
	{Position: Position{5, 100}, Body: text("aa")}, {Position: Position{6, 101}, Body: text("bb")}, {Position: Position{7, 102}, Body: text("cc")},
}

func TestTheBoundsOfARead(t *testing.T) {
	for s, want := range map[string]struct {
		records int
		done    bool // after these, before another is offered
	}{
		"seq_num=5":                   {3, false},
		"seq_num=5&count=0":           {0, true},
		"seq_num=5&count=2":           {2, true},
		"seq_num=5&count=4":           {3, false},
		"seq_num=5&bytes=9":           {0, false},
		"seq_num=5&bytes=10":          {1, true},
		"seq_num=5&bytes=29":          {2, false},
		"seq_num=5&bytes=30":          {3, true},
		"seq_num=5&until=100":         {0, false},
		"seq_num=5&until=102":         {2, false},
		"seq_num=5&count=2&until=101": {1, false},
	} {
		r := parseRead(t, s)
		g := r.Gather()
		n := 0
		done := g.Done()
		for n < len(three) && g.Add(three[n]) {
			n++
			done = g.Done()
		}
		if n != want.records || done != want.done || n < len(three) && !g.Done() {
			t.Errorf("%s: %d records, done %v, in the end %v", s, n, done, g.Done())
		}
	}
}

// A client that is cut off after each record, and sends the last event's ID beside
// the same query, gets the same records as one that is not, and then the end.
func TestAResumedReadEndsWhereItWould(t *testing.T) {
	tail := Position{SeqNum: 8, Timestamp: 102}
	for s, want := range map[string]int{
		"seq_num=5&count=2": 2, "seq_num=5&count=3": 3, "seq_num=5&count=9": 3, "seq_num=5&bytes=25": 2, "tail_offset=3&until=102": 2, "seq_num=5&until=200": 3,
	} {
		n := 0
		for r := parseRead(t, s); ; n++ {
			from, err := r.Begin(tail, nil)
			if err != nil {
				t.Errorf("%s, cut off after %d records: %v", s, n, err)
			}
			g := r.Gather()
			if err != nil || from == tail.SeqNum || !g.Add(three[from-5]) {
				break
			}
			_, last := g.Batch()
			r = parseRead(t, s).Resume(last)
		}
		if n != want {
			t.Errorf("%s gives %d records, want %d", s, n, want)
		}
	}
	greatest := Read{}.Resume(EventID{SeqNum: ^uint64(0), Count: 1, Bytes: 8})
	if from, err := greatest.Begin(tail, nil); err == nil {
		t.Errorf("after the greatest number the read goes on at %d", from)
	}
}

func TestBatchesHoldWhatTheyMay(t *testing.T) {
	const first = 1 << 40 // Large numbers take more room in a frame.
	g := Read{}.Gather()
	sent, got := uint64(first), uint64(first)
	take := func() {
		b, last := g.Batch()
		size := 0
		for _, r := range b.Records {
			if size += r.MeteredSize(); r.SeqNum != got {
				t.Fatalf("record %d comes instead of %d", r.SeqNum, got)
			}
			got++
		}
		b.Tail = &Position{^uint64(0), ^uint64(0)}
		if n := len(b.Records); n == 0 || n > MaxBatchRecords || size > MaxBatchSize || b.protoSize() > maxFrameBody || last.SeqNum != got-1 || last.Count != got-first {
			t.Fatalf("a batch of %d records, %d metered bytes, %d in a frame, after %v", n, size, b.protoSize(), last)
		}
	}
	tiny := Header{text("a"), text("b")} // 4 metered bytes, 8 in a frame
	for _, run := range []struct {
		record Record
		times  int
	}{{Record{}, 2500}, {body(1000), 3000}, {body(400_000), 7}, {Record{Headers: slicesOf(tiny, 260)}, 3000}, {body(MaxBatchSize - 8), 3}, {Record{}, 1}} {
		for range run.times {
			next := (&SequencedRecord{Position{SeqNum: sent, Timestamp: ^uint64(0)}, run.record}).Raw()
			sent++
			if g.Add(next) {
				continue
			}
			if take(); !g.Add(next) {
				t.Fatalf("record %d does not fit into an empty batch", next.SeqNum)
			}
		}
	}
	if take(); sent != got {
		t.Fatalf("%d records went in, %d came out", sent-first, got-first)
	}
}
