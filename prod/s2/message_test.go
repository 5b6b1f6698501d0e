package s2

import (
	"bytes"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"
)

func batchOf(records ...Record) AppendInput {
	var in AppendInput
	for _, r := range records {
		in.Records = append(in.Records, AppendRecord{Record: r})
	}
	return in
}

func body(size int) Record { return Record{Body: make([]byte, size)} }

func TestWhatABatchMayHold(t *testing.T) {
	name := Header{Name: text("n"), Value: text("v")}
	for _, c := range []struct {
		name string
		in   AppendInput
		want string // in the error; "": the batch is taken
	}{
		{"an empty record", batchOf(Record{}), ""},
		{"the longest record", batchOf(body(MaxBatchSize - 8)), ""},
		{"the longest record with a header", batchOf(Record{Headers: []Header{name}, Body: make([]byte, MaxBatchSize-12)}), ""},
		{"a byte more", batchOf(body(MaxBatchSize - 7)), "record 0: it has 1048577 metered bytes"},
		{"two that are too long together", batchOf(body(MaxBatchSize/2), body(MaxBatchSize/2)), "the batch has 1048592 metered bytes"},
		{"no record", batchOf(), "no records"},
		{"1000 records", batchOf(make([]Record, 1000)...), ""},
		{"1001 records", batchOf(make([]Record, 1001)...), "more than 1000 records"},
		{"a header without a name", batchOf(Record{}, Record{Headers: []Header{name, {}}}), "record 1: header 1 has an empty name"},
		{"headers that no session can carry", batchOf(Record{Headers: slicesOf(name, (MaxBatchSize-8)/4)}), "use fewer headers"},
		{"a fence", batchOf(Command{Name: Fence, Token: strings.Repeat("x", 36)}.Record()), ""},
		{"a fence without a token", batchOf(Command{Name: Fence}.Record()), ""},
		{"a fence with a long token", batchOf(Command{Name: Fence, Token: strings.Repeat("x", 37)}.Record()), "37 bytes: 36 are allowed"},
		{"a fence that is no text", batchOf(Command{Name: Fence, Token: "\xff"}.Record()), "not UTF-8"},
		{"a trim", batchOf(Command{Name: Trim, First: 10}.Record()), ""},
		{"a short trim", batchOf(Record{Headers: []Header{{Value: text("trim")}}, Body: text("10")}), "has 2 bytes"},
		{"another command", batchOf(Record{Headers: []Header{{Value: text("drop")}}}), `"drop" is no command`},
		{"a command with a header", batchOf(Record{Headers: []Header{{Value: text("fence")}, name}}), "header 0 has an empty name"},
		{"a long condition", AppendInput{Records: make([]AppendRecord, 1), FencingToken: new(strings.Repeat("x", 37))}, "37 bytes: 36 are allowed"},
	} {
		err := c.in.Check()
		if c.want == "" {
			if err != nil {
				t.Errorf("%s: %v", c.name, err)
			}
			continue
		}
		if wantCode(t, c.name, err, CodeInvalid); err != nil && !strings.Contains(err.Error(), c.want) {
			t.Errorf("%s: %v, want %q", c.name, err, c.want)
		}
	}
}

func slicesOf[T any](v T, n int) []T {
	s := make([]T, n)
	for i := range s {
		s[i] = v
	}
	return s
}

func TestCommandsAreRecords(t *testing.T) {
	trim := Command{Name: Trim, First: 258}
	r := trim.Record()
	if !bytes.Equal(r.Body, []byte{0, 0, 0, 0, 0, 0, 1, 2}) || r.MeteredSize() != 8+2+4+8 {
		t.Errorf("%v, metered %d", r, r.MeteredSize())
	}
	if c, ok := r.Command(); !ok || c != trim {
		t.Errorf("the trim came back as %v, %v", c, ok)
	}
	plain := Record{Headers: []Header{{text("fence"), text("fence")}}}
	if c, ok := plain.Command(); ok {
		t.Errorf("a record with a named header is taken for the command %v", c)
	}
}

func TestEventsAsClientsGetThem(t *testing.T) {
	b := ReadBatch{Records: []SequencedRecord{{Position{4, 9}, Record{Body: text("a\nb")}}}}
	id := EventID{SeqNum: 4, Count: 1, Bytes: 11}
	for _, c := range []struct{ got, want string }{
		{string(EncodeBatchEvent(&b, Encoding{Media: Events}, id)), "event: batch\nid: 4,1,11\ndata: {\"records\":[{\"seq_num\":4,\"timestamp\":9,\"body\":\"a\\nb\"}]}\n\n"},
		{string(EncodeBatchEvent(&b, Encoding{Media: Events, Base64: true}, id)), "event: batch\nid: 4,1,11\ndata: {\"records\":[{\"seq_num\":4,\"timestamp\":9,\"body\":\"YQpi\"}]}\n\n"},
		{string(EncodePingEvent(5, Position{4, 9})), "event: ping\ndata: {\"timestamp\":5,\"tail\":{\"seq_num\":4,\"timestamp\":9}}\n\n"},
		{string(EncodeErrorEvent(Errorf(CodeOther, "one\ntwo"))), "event: error\ndata: {\"code\":\"other\",\"message\":\"one\\ntwo\"}\n\n"},
	} {
		if c.got != c.want {
			t.Errorf("%q\nwant %q", c.got, c.want)
		}
	}
}

func TestTheLastEventAClientSaw(t *testing.T) {
	if id, err := LastEventID(headers()); id != nil || err != nil {
		t.Errorf("without the header: %v, %v", id, err)
	}
	want := &EventID{SeqNum: 18446744073709551615, Count: 2, Bytes: 3}
	if id, err := LastEventID(headers("Last-Event-ID", "18446744073709551615,2,3")); err != nil || !cmp.Equal(id, want) {
		t.Errorf("%v, %v", id, err)
	}
	for _, bad := range []string{"1", "1,2", "1,2,3,4,5", "1,2,", "a,2,3", "-1,2,3", "18446744073709551616,2,3"} {
		_, err := LastEventID(headers("Last-Event-ID", bad))
		wantCode(t, bad, err, CodeBadHeader)
	}
}

func FuzzLastEventID(f *testing.F) {
	f.Add("4,1,11")
	f.Fuzz(func(t *testing.T, header string) {
		id, err := LastEventID(headers("Last-Event-ID", header))
		if err != nil || id == nil {
			return
		}
		if again, err := LastEventID(headers("Last-Event-ID", id.String())); err != nil || *again != *id {
			t.Errorf("%v came back as %v, %v", id, again, err)
		}
	})
}
