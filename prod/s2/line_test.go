package s2

import (
	"bytes"
	"errors"
	"io"
	"net/http"
	"strings"
	"testing"
	"testing/iotest"

	"github.com/google/go-cmp/cmp"
	"pgregory.net/rapid"
)

// readLines reads all records of a body, and the error after them.
func readLines(r io.Reader, m Media) (all []AppendRecord, err error) {
	for l := NewLineReader(r, m, nil); ; {
		record, err := l.Next()
		if err != nil {
			return all, err
		}
		all = append(all, record)
	}
}

func TestLinesOfText(t *testing.T) {
	for s, want := range map[string][]string{
		"": nil, "a": {"a"}, "a\n": {"a"}, "\n": {""}, "a\n\nb\r\n": {"a", "", "b\r"},
		strings.Repeat("x", 200_000) + "\n\xff": {strings.Repeat("x", 200_000), "\xff"},
		strings.Repeat("x", MaxBatchSize-8):     {strings.Repeat("x", MaxBatchSize-8)},
	} {
		got, err := readLines(strings.NewReader(s), Text)
		if err != io.EOF || len(got) != len(want) {
			t.Errorf("%.20q has %d records: %v", s, len(got), err)
			continue
		}
		for i := range want {
			if string(got[i].Body) != want[i] {
				t.Errorf("%.20q: record %d is %.20q", s, i, got[i].Body)
			}
		}
	}
}

func TestLinesOfJSON(t *testing.T) {
	got, err := readLines(strings.NewReader(`{"body":"a","timestamp":5,"headers":[["n","v"]]}
{"base64":"/w==","seq_num":7}
{}`), Lines)
	want := []AppendRecord{{new(uint64(5)), Record{[]Header{{text("n"), text("v")}}, text("a")}}, {nil, Record{Body: text("\xff")}}, {}}
	if err != io.EOF || !cmp.Equal(got, want, emptyIsNil) {
		t.Errorf("%v\n%s", err, cmp.Diff(want, got))
	}
	rapid.Check(t, func(t *rapid.T) {
		var body []byte
		var want []AppendRecord
		for _, r := range drawBatch(t).Records {
			if r.isCommand() {
				if _, err := NewLineReader(bytes.NewReader(r.AppendLine(nil, Lines)), Lines, nil).Next(); !errors.Is(err, ErrCopiedCommand) {
					t.Fatalf("a copied command: %v", err)
				}
				continue
			}
			body = append(body, r.AppendLine(nil, Lines)...)
			want = append(want, AppendRecord{&r.Timestamp, r.Record})
		}
		if got, err := readLines(bytes.NewReader(body), Lines); err != io.EOF || !cmp.Equal(got, want, emptyIsNil) {
			t.Fatalf("%s: %v\n%s", body, err, cmp.Diff(want, got))
		}
	})
}

func TestBadLinesAreRefused(t *testing.T) {
	for _, c := range []struct {
		body string
		m    Media
		code Code
	}{
		{"a\n" + strings.Repeat("x", MaxBatchSize-7), Text, CodeInvalid},
		{"a\n" + strings.Repeat("x", 4*MaxBatchSize), Text, CodeInvalid},
		{"{}\nnull", Lines, CodeBadJSON},
		{"{}\n" + `{"text":"a"}`, Lines, CodeBadJSON},
		{"{}\n" + `{"body":"a","base64":"YQ=="}`, Lines, CodeBadJSON},
		{"{}\n" + `{"headers":[["a"]]}`, Lines, CodeBadJSON},
		{"{}\n" + `{"headers":[["","drop"]]}`, Lines, CodeInvalid},
		{"{}\n" + `{"body":"` + strings.Repeat("x", MaxBatchSize) + `"}`, Lines, CodeInvalid},
	} {
		got, err := readLines(strings.NewReader(c.body), c.m)
		if wantCode(t, c.body[:min(len(c.body), 30)], err, c.code); len(got) != 1 || !strings.Contains(err.Error(), "line 2") {
			t.Errorf("%.20q: %d records, then %v", c.body, len(got), err)
		}
	}
	packed := &http.Request{Header: headers("Content-Encoding", "gzip"), Body: io.NopCloser(bytes.NewReader(zerosGzip[:30]))}
	body, err := OpenBody(packed)
	if err != nil {
		t.Fatal(err)
	}
	defer body.Close()
	_, err = readLines(body, Text)
	wantCode(t, "half of gzip", err, CodeBadHeader)
	broken := errors.New("the cable is cut")
	got, err := readLines(io.MultiReader(strings.NewReader("a\nhalf"), iotest.ErrReader(broken)), Text)
	if len(got) != 1 || !errors.Is(err, broken) {
		t.Errorf("%d records, then %v: half a line must not become a record", len(got), err)
	}
}

func TestRecordsAsLines(t *testing.T) {
	r := SequencedRecord{Position{4, 9}, Record{[]Header{{text("n"), text("v")}}, text("<a>")}}
	if got := string(r.AppendLine(nil, Text)); got != "<a>\n" {
		t.Errorf("%q", got)
	}
	if got, want := string(r.AppendLine(nil, Lines)), `{"seq_num":4,"timestamp":9,"headers":[["n","v"]],"body":"<a>"}`+"\n"; got != want {
		t.Errorf("%s", got)
	}
	r = SequencedRecord{Position{4, 9}, Record{[]Header{{text("n"), text("\xff")}}, text("\xff")}}
	if got, want := string(r.AppendLine(nil, Lines)), `{"seq_num":4,"timestamp":9,"base64_headers":[["bg==","/w=="]],"base64":"/w=="}`+"\n"; got != want {
		t.Errorf("%s", got)
	}
}

func FuzzLineReader(f *testing.F) {
	f.Add([]byte("a\n\nb"), true)
	f.Add([]byte(`{"body":"a","timestamp":5,"headers":[["n","v"]]}`+"\n"+`{"base64":"/w==","seq_num":7}`), false)
	f.Add([]byte(`{"headers":[["","fence"]]}`), false)
	f.Fuzz(func(t *testing.T, body []byte, isText bool) {
		if isText {
			all, err := readLines(bytes.NewReader(body), Text)
			var again []byte
			for _, r := range all {
				again = append(append(again, r.Body...), '\n')
			}
			if want := append(bytes.TrimSuffix(body, []byte("\n")), '\n'); err == io.EOF && len(body) > 0 && !bytes.Equal(again, want) {
				t.Errorf("%q came back as %q", body, again)
			}
			return
		}
		all, _ := readLines(bytes.NewReader(body), Lines)
		for _, r := range all {
			s := SequencedRecord{Record: r.Record}
			if r.isCommand() {
				if _, err := readLines(bytes.NewReader(s.AppendLine(nil, Lines)), Lines); !errors.Is(err, ErrCopiedCommand) {
					t.Errorf("a copied command: %v", err)
				}
				continue
			}
			if got, err := readLines(bytes.NewReader(s.AppendLine(nil, Lines)), Lines); err != io.EOF || len(got) != 1 || !cmp.Equal(got[0].Record, r.Record, emptyIsNil) {
				t.Errorf("%v came back as %v, %v", r, got, err)
			}
		}
	})
}
