package encrypt

import (
	"bytes"
	"encoding/hex"
	"errors"
	"slices"
	"testing"

	"github.com/google/go-cmp/cmp"
	"github.com/google/go-cmp/cmp/cmpopts"
	"pgregory.net/rapid"

	"nova/prod/s2"
)

var key = &s2.EncryptionKey{1, 2, 3}

func drawRecord(t *rapid.T) (r s2.Record) {
	if rapid.IntRange(0, 9).Draw(t, "kind") == 0 {
		return s2.Command{Name: rapid.SampledFrom([]string{s2.Trim, s2.Fence}).Draw(t, "command"), Token: "a", First: 7}.Record()
	}
	text := func(least int) []byte { return bytes.Repeat([]byte("x"), rapid.IntRange(least, 300).Draw(t, "length")) }
	for range rapid.IntRange(0, 3).Draw(t, "headers") {
		r.Headers = append(r.Headers, s2.Header{Name: text(1), Value: text(0)})
	}
	r.Body = text(0)
	return r
}

func TestRecordsComeBackOnlyWithTheirKeyAndStream(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		writer, reader, nonces := New(key, "basin", "s"), New(key, "basin", "s"), map[string]bool{}
		for range 2 {
			in := &s2.AppendInput{MatchSeqNum: new(uint64(3))}
			for _, r := range rapid.SliceOfN(rapid.Custom(drawRecord), 1, 5).Draw(t, "records") {
				in.Records = append(in.Records, s2.AppendRecord{Timestamp: new(uint64(5)), Record: r})
			}
			out, err := writer.Encrypt(in)
			if err != nil || out.MatchSeqNum != in.MatchSeqNum {
				t.Fatal(out, err)
			}
			for i, stored := range out.Records {
				sent, before := in.Records[i], slices.Clone(stored.Body)
				raw := (&s2.SequencedRecord{Record: stored.Record}).Raw()
				got, err := reader.Decrypt(raw)
				if diff := cmp.Diff(sent.Record, got.Decode().Record, cmpopts.EquateEmpty()); err != nil || diff != "" || stored.Timestamp != sent.Timestamp || !bytes.Equal(before, stored.Body) {
					t.Fatal(err, diff)
				}
				if _, isCommand := sent.Command(); isCommand {
					continue
				}
				if over := MeteredSize(&raw) - sent.MeteredSize(); over < 0 || over > 2*len(sent.Headers) {
					t.Fatalf("the metered size is off by %d", over)
				}
				if nonces[string(stored.Body[:headSize])] || bytes.Contains(stored.Body, []byte("xxxxxxxx")) {
					t.Fatalf("a nonce repeats, or plaintext is left: %q", stored.Body)
				}
				nonces[string(stored.Body[:headSize])] = true
				for _, other := range []*Stream{New(&s2.EncryptionKey{}, "basin", "s"), New(key, "basin", "t"), New(key, "other", "s")} {
					if _, err := other.Decrypt(raw); !errors.Is(err, ErrWrongKey) {
						t.Fatalf("%s: %v", other.info, err)
					}
				}
			}
		}
	})
}

// storedRecord was made with Python's package cryptography, by the description of the stored form.
const storedRecord = "01000102030405060708090a0b0c0d0e0f01024d5e3380c83e8b59dc8685ef08ca57bfd8caa7558ccd59fb50b228499f1ac96751"

func TestTheStoredFormStays(t *testing.T) {
	body, _ := hex.DecodeString(storedRecord) // A wrong constant fails below.
	got, err := New(key, "basin", "s").Decrypt(s2.RawRecord{Body: body})
	want := s2.Record{Headers: []s2.Header{{Name: []byte("level"), Value: []byte("info")}}, Body: []byte("hello")}
	if diff := cmp.Diff(want, got.Decode().Record); err != nil || diff != "" {
		t.Error(err, diff)
	}
}

// Any bytes are refused without a panic, as a stored body and as what a valid tag has covered.
func FuzzDecrypt(f *testing.F) {
	body, _ := hex.DecodeString(storedRecord)
	f.Add(body)
	f.Add([]byte("\x01\x05level\x04infohello"))
	f.Fuzz(func(t *testing.T, b []byte) {
		if _, err := New(key, "basin", "s").Decrypt(s2.RawRecord{Body: b}); (err == nil) != bytes.Equal(b, body) {
			t.Fatalf("%x: %v", b, err)
		}
		headers, rest, ok := s2.CutHeaders(b)
		if r := (&s2.RawRecord{Headers: headers, Body: rest}).Decode(); ok && plainSize(&r.Record) > len(b) {
			t.Fatalf("%x has become %v", b, r)
		}
	})
}
