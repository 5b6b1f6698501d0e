package s2

import (
	"encoding/base64"
	"encoding/json"
	"reflect"
	"strings"
	"testing"
	"unicode/utf8"

	"github.com/google/go-cmp/cmp"
	"pgregory.net/rapid"
)

func TestBodiesInJSON(t *testing.T) {
	for _, c := range []struct {
		name string
		body string
		e    Encoding
		want AppendInput
	}{
		{"text", `{"records":[{"timestamp":0,"headers":[["a","b"]],"body":"hi"},{"body":"!"}],"match_seq_num":300,"fencing_token":""}`, Encoding{}, goldenInput},
		{"base64", `{"records":[{"timestamp":0,"headers":[["YQ==","Yg=="]],"body":"aGk="},{"body":"IQ=="}],"match_seq_num":300,"fencing_token":""}`, Encoding{Base64: true}, goldenInput},
		{"null", ` {"records":[{"timestamp":null,"body":"\ud83d\ude00\\ud83d"}],"match_seq_num":null,"fencing_token":null} `, Encoding{}, AppendInput{Records: []AppendRecord{{Record: Record{Body: text(`😀\ud83d`)}}}}},
		{"the greatest numbers", `{"records":[{"timestamp":18446744073709551615}],"match_seq_num":18446744073709551615}`, Encoding{},
			AppendInput{Records: []AppendRecord{{Timestamp: new(^uint64(0))}}, MatchSeqNum: new(^uint64(0))}},
	} {
		if got, err := DecodeAppendInput([]byte(c.body), c.e); err != nil || !cmp.Equal(got, c.want, emptyIsNil) {
			t.Errorf("%s: %v\n%s", c.name, err, cmp.Diff(c.want, got))
		}
	}
	for _, c := range []struct{ got, want string }{
		{string(goldenAck.Encode(Encoding{})), `{"start":{"seq_num":0,"timestamp":7},"end":{"seq_num":2,"timestamp":8},"tail":{"seq_num":300,"timestamp":9}}`},
		{string(goldenBatch.Encode(Encoding{})), `{"records":[{"seq_num":0,"timestamp":7,"body":"hi"},{"seq_num":1,"timestamp":8,"headers":[["","fence"]]}],"tail":{"seq_num":0,"timestamp":0}}`},
		{string(goldenBatch.Encode(Encoding{Base64: true})), `{"records":[{"seq_num":0,"timestamp":7,"body":"aGk="},{"seq_num":1,"timestamp":8,"headers":[["","ZmVuY2U="]]}],"tail":{"seq_num":0,"timestamp":0}}`},
		{string(new(ReadBatch).Encode(Encoding{})), `{"records":[]}`},
	} {
		if c.got != c.want {
			t.Errorf("%s\nwant %s", c.got, c.want)
		}
	}
}

// plain writes bytes as a client does, apart from the package's own code.
func plain(b []byte, e Encoding) string {
	if e.Base64 {
		return base64.StdEncoding.EncodeToString(b)
	}
	return string(b)
}

// isText reports whether a record can be JSON without base64.
func isText(r Record) bool {
	for _, h := range r.Headers {
		if !utf8.Valid(h.Name) || !utf8.Valid(h.Value) {
			return false
		}
	}
	return utf8.Valid(r.Body)
}

func TestRecordsComeBackFromJSON(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		b := drawBatch(t)
		e := Encoding{Base64: rapid.Bool().Draw(t, "base64")}
		var got struct {
			Records []struct {
				Position
				Headers [][2]string
				Body    string
			}
			Tail *Position
		}
		body := b.Encode(e)
		if err := json.Unmarshal(body, &got); err != nil || len(got.Records) != len(b.Records) || !cmp.Equal(got.Tail, b.Tail) {
			t.Fatalf("%s: %v", body, err)
		}
		for i, r := range b.Records {
			var headers [][2]string
			for _, h := range r.Headers {
				headers = append(headers, [2]string{plain(h.Name, e), plain(h.Value, e)})
			}
			g := got.Records[i]
			if g.Position != r.Position || (e.Base64 || isText(r.Record)) && (g.Body != plain(r.Body, e) || !cmp.Equal(g.Headers, headers)) {
				t.Fatalf("%s: record %d should be %v", body, i, r)
			}
		}
	})
}

func TestBatchesComeFromJSON(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		in := drawInput(t)
		e := Encoding{Base64: rapid.Bool().Draw(t, "base64")}
		var records []any
		for _, r := range in.Records {
			if !e.Base64 && !isText(r.Record) {
				return
			}
			headers := [][]string{}
			for _, h := range r.Headers {
				headers = append(headers, []string{plain(h.Name, e), plain(h.Value, e)})
			}
			records = append(records, map[string]any{"timestamp": r.Timestamp, "headers": headers, "body": plain(r.Body, e)})
		}
		body, err := json.Marshal(map[string]any{"records": records, "match_seq_num": in.MatchSeqNum, "fencing_token": in.FencingToken})
		if err != nil {
			t.Fatal(err)
		}
		if got, err := DecodeAppendInput(body, e); err != nil || !cmp.Equal(got, in, emptyIsNil) {
			t.Fatalf("%s: %v\n%s", body, err, cmp.Diff(in, got))
		}
	})
}

func TestBytesThatAreNoTextAreTold(t *testing.T) {
	b := ReadBatch{Records: []SequencedRecord{{Record: Record{Body: text("a\xffb")}}}}
	var got struct{ Records []struct{ Body string } }
	if err := json.Unmarshal(b.Encode(Encoding{}), &got); err != nil || got.Records[0].Body != "a\ufffdb" {
		t.Errorf("%+v, %v", got, err)
	}
}

// Where encoding/json would put U+FFFD, the decoder refuses the text, and nowhere else.
func TestHalfCharactersAreFound(t *testing.T) {
	part := rapid.SampledFrom([]string{`\"`, `\\`, `\ud83d`, `\ude00`, `\u0041`, `\n`, `a`, `{`, `é`})
	rapid.Check(t, func(t *rapid.T) {
		body := []byte(`["` + strings.Join(rapid.SliceOfN(part, 0, 8).Draw(t, "first"), "") + `","` + strings.Join(rapid.SliceOfN(part, 0, 8).Draw(t, "second"), "") + `"]`)
		var decoded []string
		if err := json.Unmarshal(body, &decoded); err != nil {
			t.Fatal(err)
		}
		changed := strings.Contains(strings.Join(decoded, ""), "\ufffd")
		if err := decodeOne(body, new([]string), JSONOptions); (err != nil) != changed {
			t.Fatalf("%s becomes %q: %v", body, decoded, err)
		}
	})
}

func TestBadJSONIsRefused(t *testing.T) {
	base64 := Encoding{Base64: true}
	for _, c := range []struct {
		name, body string
		e          Encoding
		code       Code
	}{
		{"nothing", ``, Encoding{}, CodeBadJSON},
		{"cut short", `{"records":[{"body":"a"}`, Encoding{}, CodeBadJSON},
		{"two values", `{"records":[{"body":"a"}]}{}`, Encoding{}, CodeBadJSON},
		{"no object", `"records"`, Encoding{}, CodeBadJSON},
		{"no UTF-8", "{\"records\":[{\"body\":\"\xff\"}]}", Encoding{}, CodeBadJSON},
		{"half a surrogate pair", `{"records":[{"body":"\ud83d"}]}`, Encoding{}, CodeBadJSON},
		{"the other half", `{"records":[{"body":"\ude00"}]}`, Encoding{}, CodeBadJSON},
		{"the halves exchanged", `{"records":[{"body":"\ude00\ud83d"}]}`, Encoding{}, CodeBadJSON},
		{"half a pair and a letter", `{"records":[{"body":"\ud83d\u0061"}]}`, Encoding{}, CodeBadJSON},
		{"a misspelt condition", `{"records":[{"body":"a"}],"match_seqnum":5}`, Encoding{}, CodeBadJSON},
		{"a number below zero", `{"records":[{"timestamp":-1}]}`, Encoding{}, CodeBadJSON},
		{"a number beyond 64 bits", `{"records":[{"timestamp":18446744073709551616}]}`, Encoding{}, CodeBadJSON},
		{"a fraction", `{"records":[{"timestamp":1.5}]}`, Encoding{}, CodeBadJSON},
		{"a header of one", `{"records":[{"headers":[["a"]]}]}`, Encoding{}, CodeBadJSON},
		{"a header of three", `{"records":[{"headers":[["a","b","c"]]}]}`, Encoding{}, CodeBadJSON},
		{"no base64", `{"records":[{"body":"a"}]}`, base64, CodeInvalid},
		{"no records", `{}`, Encoding{}, CodeInvalid},
		{"an empty batch", `{"records":[]}`, Encoding{}, CodeInvalid},
		{"1001 records", `{"records":[{}` + strings.Repeat(",{}", 1000) + `]}`, Encoding{}, CodeInvalid},
		{"millions of records", `{"records":[{}` + strings.Repeat(",{}", 2_000_000) + `]}`, Encoding{}, CodeInvalid},
		{"deep arrays", strings.Repeat("[", 2_000_000), Encoding{}, CodeInvalid},
	} {
		_, err := DecodeAppendInput([]byte(c.body), c.e)
		wantCode(t, c.name, err, c.code)
	}
}

// The batch with the most brackets and commas for its size is one of headers of a
// single letter.
func TestTheFullestBatchIsTaken(t *testing.T) {
	n := (MaxBatchSize/MaxBatchRecords - 8) / 3
	record := `{"timestamp":1,"headers":[` + strings.TrimSuffix(strings.Repeat(`["a",""],`, n), ",") + `],"body":""}`
	body := `{"match_seq_num":1,"fencing_token":"","records":[` + record + strings.Repeat(","+record, MaxBatchRecords-1) + `]}`
	if err := checkElements([]byte(body), 1+MaxBatchRecords, maxBatchElements); err != nil {
		t.Errorf("%d records with %d headers each: %v", MaxBatchRecords, n, err)
	}
	one := `{"records":[{"headers":[` + strings.TrimSuffix(strings.Repeat(`["a",""],`, (MaxBatchSize-8)/3), ",") + `]}]}`
	if err := checkElements([]byte(one), 2, maxBatchElements); err != nil {
		t.Errorf("one record full of headers: %v", err)
	}
}

func TestARepeatedFieldIsRefused(t *testing.T) {
	refusals := map[string]error{}
	for _, body := range []string{
		`{"records":[{"body":"one"}],"records":[{"body":"two"}]}`,
		`{"records":[{"body":"four","body":"five"}]}`,
		`{"records":[{"body":"four","Body":"five"}]}`,
		`{"records":[{"body":"a"}],"match_seq_num":99,"match_seq_num":null}`,
	} {
		_, refusals[body] = DecodeAppendInput([]byte(body), Encoding{})
	}
	const line, patch = `{"body":"four","body":"five"}`, `{"retention_policy":{"age":86400,"age":1}}`
	_, refusals[line] = NewLineReader(strings.NewReader(line), Lines, nil).Next()
	refusals[patch] = DecodeJSON([]byte(patch), &StreamPatch{})
	for body, err := range refusals {
		if !HasCode(err, CodeBadJSON) || !strings.Contains(err.Error(), "is there twice") {
			t.Errorf("%s: %v", body, err)
		}
	}
}

func FuzzDecodeJSON(f *testing.F) {
	f.Add([]byte(`{"records":[{"timestamp":0,"headers":[["YQ==","Yg=="]],"body":"aGk="}],"match_seq_num":3,"fencing_token":""}`), true)
	f.Add([]byte(`{"records":[{"headers":[["","fence"]],"body":"\ud83d\ude00"}]}`), false)
	f.Add([]byte(`{"stream":"a","config":{"retention_policy":{"age":5},"timestamping":{"mode":"arrival"}}}`), false)
	f.Add([]byte(`{"default_stream_config":{"delete_on_empty":{"min_age_secs":null}},"stream_cipher":null}`), false)
	f.Fuzz(func(t *testing.T, body []byte, base64 bool) {
		if in, err := DecodeAppendInput(body, Encoding{Base64: base64}); err == nil {
			if again, err := DecodeAppendInput(in.EncodeProto(), Encoding{Media: Protobuf}); err != nil || !cmp.Equal(in, again, emptyIsNil) {
				t.Errorf("%v\n%s", err, cmp.Diff(in, again))
			}
		}
		for _, request := range []interface{ Check() error }{&CreateStream{}, &CreateBasin{}, &EnsureBasin{}, &StreamConfig{}, &StreamPatch{}, &BasinPatch{}} {
			if err := DecodeJSON(body, request); err != nil {
				continue
			}
			again := reflect.New(reflect.TypeOf(request).Elem()).Interface().(interface{ Check() error })
			if err := DecodeJSON(encodeJSON(request), again); err != nil || !cmp.Equal(request, again) {
				t.Errorf("%s: %v\n%s", body, err, cmp.Diff(request, again))
			}
		}
	})
}
