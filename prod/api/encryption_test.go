package api_test

import (
	"bytes"
	"fmt"
	"io"
	"slices"
	"strings"
	"testing"

	"nova/prod/api"
	"nova/prod/s2"
)

var (
	ownKey   = []string{s2.EncryptionKeyHeader, (&s2.EncryptionKey{1}).Base64()}
	otherKey = []string{s2.EncryptionKeyHeader, (&s2.EncryptionKey{2}).Base64()}
)

// serveEncrypted returns a server with the encrypted stream "s" and the plain stream "plain".
func serveEncrypted(t *testing.T) *server {
	s := serve(t, api.Config{})
	s.creates("plain")
	s.does("PATCH", "/basins/"+basin, `{"stream_cipher":"aes-256-gcm"}`, 200, `"stream_cipher":"aes-256-gcm"`)
	s.does("POST", "/streams", `{"stream":"s"}`, 201, `"cipher":"aes-256-gcm"`)
	s.does("PATCH", "/basins/"+basin, `{"stream_cipher":null}`, 200, `"stream_cipher":null`)
	return s
}

// behind opens a stream behind the front.
func (s *server) behind(name string) api.Stream {
	stream, err := s.service.Open(s.t.Context(), api.Address{Basin: basin, Stream: name}, api.ToAppend)
	if err != nil {
		s.t.Fatal(err)
	}
	return stream
}

func TestEveryEncodingNeedsTheKey(t *testing.T) {
	t.Parallel()
	leader := serveEncrypted(t)
	leader.does("POST", "/streams/s/records", `{"records":[{"body":"first secret","headers":[["secret","secret"]]}]}`, 200, "", ownKey...)
	leader.appends("plain", "open")
	appended := 1
	for _, s := range []*server{leader, forwardingTo(t, leader)} {
		for name, u := range everyUse(t) {
			with := func(key string) []string { return append([]string{s2.EncryptionKeyHeader, key}, u.fields...) }
			s.does(u.method, u.path("s"), u.body, 400, "aes-256-gcm", u.fields...)
			s.does(u.method, u.path("s"), u.body, 400, "aes-256-gcm", with("a2V5")...)
			for _, key := range []string{" ", strings.Repeat("A", 45), strings.Repeat("A", 10_000)} {
				s.does(u.method, u.path("plain"), u.body, 400, "bad_header", with(key)...)
			}
			if u.method == "POST" {
				s.does(u.method, u.path("s"), u.body, 200, "", with(ownKey[1])...)
				appended++
				continue
			}
			s.does(u.method, u.path("plain"), "", 200, "open", with("not base64")...)
			s.does(u.method, u.path("s"), "", 400, "decryption_failed", with(otherKey[1])...)
			answer := s.send(u.method, u.path("s"), "", with(ownKey[1])...)
			got, err := io.ReadAll(answer.Body)
			if err != nil || !bytes.Contains(got, []byte("first secret")) || !strings.Contains(answer.Header.Get("Cache-Control"), "no-store") {
				t.Errorf("%s: %q, %v, %v", name, got, err, answer.Header)
			}
		}
		s.does("GET", "/streams/s/records/tail", "", 200, fmt.Sprintf(`"seq_num":%d,`, appended))
	}
	if got := leader.does("GET", "/streams/s/records?seq_num=1", "", 200, "", slices.Concat(ownKey, usesText)...); got != strings.Repeat("x\n", appended-1) {
		t.Errorf("the stream has %q", got)
	}
	next, _, err := leader.behind("s").Read(t.Context(), 0, func(r s2.RawRecord) bool {
		return r.Headers.Len() == 0 && len(r.Body) > 30 && !bytes.Contains(r.Body, []byte("secret"))
	})
	if err != nil || next != uint64(appended) {
		t.Errorf("the service has plaintext at %d: %v", next, err)
	}
}

const notEncrypted = "the stream is not encrypted"

func TestAPlainStreamRefusesDataWithAKey(t *testing.T) {
	t.Parallel()
	leader := creatingOnUse(t, api.Config{})
	leader.creates("plain")
	const records, fence = "/streams/plain/records", `{"headers":[["","fence"]],"body":"token"}`
	for _, s := range []*server{leader, forwardingTo(t, leader)} {
		for name, u := range everyUse(t) {
			if u.method != "POST" {
				continue
			}
			status := 400
			if name == "append-session" { // It is accepted before its first batch, and its last frame has the refusal.
				status = 200
			}
			s.does(u.method, u.path("plain"), u.body, status, notEncrypted, slices.Concat(u.fields, ownKey)...)
			s.does(u.method, u.path("new"), u.body, 400, notEncrypted, slices.Concat(u.fields, ownKey)...)
		}
		s.does("POST", records, `{"records":[`+fence+`,{"body":"x"}]}`, 400, "bad_header", ownKey...)
		s.does("POST", records, `{"records":[{}]}`, 400, notEncrypted, s2.EncryptionKeyHeader, "not base64")
		for _, lines := range []string{"", strings.Repeat("a long first line", 10_000)} {
			s.does("POST", "/streams/new/records", lines, 400, notEncrypted, append([]string{"Content-Type", "text/plain"}, ownKey...)...)
		}
		for name, protocol := range protocols {
			if got := s.session(protocol, "POST", "new/records", ownKey...).answer.StatusCode; got != 400 {
				t.Errorf("%s: a session that has sent nothing yet gets status %d", name, got)
			}
		}
	}
	leader.does("GET", "/streams/new", "", 404, "stream_not_found")
	leader.does("GET", records+"/tail", "", 200, `"seq_num":0,`)

	const trim = `{"headers":[["","trim"]],"body":"\u0000\u0000\u0000\u0000\u0000\u0000\u0000\u0000"}`
	for _, stream := range []string{"plain", "new"} {
		leader.does("POST", "/streams/"+stream+"/records", `{"records":[`+fence+`,`+trim+`]}`, 200, `"end":{"seq_num":2`, ownKey...)
	}
	leader.does("GET", "/streams/read/records?seq_num=0", "", 416, "tail", ownKey...)
	leader.does("GET", "/streams/read", "", 200, "")
}

func TestAPutKeepsTheCipherUnlessItIsNull(t *testing.T) {
	t.Parallel()
	s := serve(t, api.Config{})
	const path = "/basins/" + basin
	s.does("PUT", path, `{"config":{"stream_cipher":"aes-256-gcm"}}`, 200, "")
	for _, body := range []string{"", `{}`, `{"config":null}`, `{"config":{"create_stream_on_append":true}}`} {
		s.does("PUT", path, body, 200, "")
		s.does("GET", path, "", 200, `"stream_cipher":"aes-256-gcm"`)
	}
	s.does("POST", "/streams/secret/records", `{"records":[{}]}`, 200, "", ownKey...)
	s.does("GET", "/streams?prefix=secret", "", 200, `"cipher":"aes-256-gcm"`)

	s.does("PUT", path, `{"config":{"stream_cipher":null}}`, 200, "")
	s.does("GET", path, "", 200, `"stream_cipher":null`)
}

func TestLimitsAndBoundsCountThePlaintext(t *testing.T) {
	t.Parallel()
	s := serveEncrypted(t)
	const records = "/streams/s/records"
	largest := strings.Repeat("a", s2.MaxBatchSize-8)
	s.does("POST", records, `{"records":[{"body":"a`+largest+`"}]}`, 422, "invalid", ownKey...)
	s.does("POST", records, `{"records":[{"body":"`+largest+`"}]}`, 200, "", ownKey...)
	s.does("GET", records+"?seq_num=0", "", 200, largest, ownKey...)
	s.does("POST", records, `{"records":[{}`+strings.Repeat(",{}", s2.MaxBatchRecords-1)+`]}`, 200, `"end":{"seq_num":1001`, ownKey...)
	for limit, want := range map[int]int{7992: 999, 24: 3, 23: 2, 7: 0} {
		if got := strings.Count(s.does("GET", fmt.Sprint(records, "?seq_num=1&bytes=", limit), "", 200, "", ownKey...), `"timestamp"`); got != want {
			t.Errorf("bytes=%d gives %d records, want %d", limit, got, want)
		}
	}
}

func TestAReadFailsAtTheFirstRecordOfAnotherKey(t *testing.T) {
	t.Parallel()
	s := serveEncrypted(t)
	const records, fence = "/streams/s/records", `{"records":[{"timestamp":1,"headers":[["","fence"]],"body":"token"}]}`
	s.does("POST", records, fence, 400, "bad_header")
	s.does("POST", records, fence, 200, "", otherKey...)
	s.does("POST", records, `{"records":[{"timestamp":2,"body":"old"}],"fencing_token":"token"}`, 200, "", ownKey...)
	s.does("POST", records, `{"records":[{"timestamp":3,"body":"new"}]}`, 200, "", otherKey...)

	s.does("GET", records+"?seq_num=0", "", 400, "record 2 cannot be decrypted", ownKey...)
	for _, bound := range []string{"count=2", "until=3", "bytes=41"} { // 20 for the fence, and 11 for each other
		s.does("GET", records+"?seq_num=0&"+bound, "", 200, `"body":"token"},{"seq_num":1,"timestamp":2,"body":"old"}]`, ownKey...)
	}
	s.does("GET", records+"?seq_num=0&bytes=42", "", 400, "decryption_failed", ownKey...)
	events := s.does("GET", records+"?seq_num=0", "", 200, `"old"`, append([]string{"Accept", "text/event-stream"}, ownKey...)...)
	if !strings.Contains(events, "decryption_failed") {
		t.Errorf("the events end without the error: %s", events)
	}
	s.does("GET", records+"?timestamp=3", "", 200, `"new"`, otherKey...)
	s.does("GET", records+"?tail_offset=1", "", 200, "new\n", slices.Concat(otherKey, usesText)...)

	if _, err := s.behind("s").Appender(t.Context()).Add(t.Context(), &s2.AppendInput{Records: []s2.AppendRecord{{}}}); err != nil {
		t.Fatal(err)
	}
	s.does("GET", records+"?seq_num=3", "", 500, `"storage"`, ownKey...)
}
