package s2

import (
	"net/http"
	"strings"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"
)

func TestWhatCannotBeIsRefused(t *testing.T) {
	for _, c := range []struct {
		request interface{ Check() error }
		body    string
		code    Code
	}{
		{&CreateStream{}, `{}`, CodeInvalid},
		{&CreateStream{}, `{"stream":".."}`, CodeInvalid},
		{&CreateStream{}, `{"stream":"a","config":{"retention_policy":{"age":0}}}`, CodeInvalid},
		{&CreateStream{}, `{"stream":"a","config":{"retention_policy":{}}}`, CodeInvalid},
		{&CreateStream{}, `{"stream":"a","config":{"retention_policy":{"age":1,"infinite":{}}}}`, CodeInvalid},
		{&CreateStream{}, `{"stream":"a","config":{"storage_class":"glacier"}}`, CodeInvalid},
		{&CreateStream{}, `{"stream":"a","config":{"timestamping":{"mode":"server"}}}`, CodeInvalid},
		{&CreateStream{}, `{"stream":"a","config":{"retention":{"age":1}}}`, CodeBadJSON},
		{&CreateStream{}, `{"stream":"a","config":{"delete_on_empty":{"min_age_secs":-1}}}`, CodeBadJSON},
		{&CreateStream{}, `{"stream":"a","x":1}`, CodeBadJSON},
		{&CreateStream{}, `{"stream":"a"`, CodeBadJSON},
		{&CreateStream{}, `{"stream":"a","x":` + strings.Repeat(`[`, 5000) + strings.Repeat(`]`, 5000) + `}`, CodeInvalid},
		{&CreateBasin{}, `{"basin":"short"}`, CodeInvalid},
		{&CreateBasin{}, `{"basin":"nova-default","location":"aws/us-east-1"}`, CodeInvalid},
		{&EnsureBasin{}, `{"config":{"stream_cipher":"aegis-256"}}`, CodeNotImplemented},
		{&EnsureBasin{}, `{"config":{"default_stream_config":{"storage_class":""}}}`, CodeInvalid},
		{&StreamPatch{}, `{"retention_policy":{"age":0}}`, CodeInvalid},
		{&StreamPatch{}, `{"timestamping":{"mode":"server"}}`, CodeInvalid},
		{&BasinPatch{}, `{"default_stream_config":{"retention_policy":{"age":0}}}`, CodeInvalid},
		{&BasinPatch{}, `{"stream_cipher":"aes"}`, CodeInvalid},
	} {
		wantCode(t, c.body, DecodeJSON([]byte(c.body), c.request), c.code)
	}
	// A newer client sends null for what it does not ask.
	var r CreateBasin
	err := DecodeJSON([]byte(`{"basin":"nova-default","location":null,"color":null,"config":{"create_stream_on_append":true,"shape":null}}`), &r)
	if want := (CreateBasin{Basin: "nova-default", EnsureBasin: EnsureBasin{Config: &BasinConfig{CreateStreamOnAppend: true}}}); err != nil || !cmp.Equal(r, want) {
		t.Errorf("%v\n%s", err, cmp.Diff(want, r))
	}
}

func TestListsAsClientsGetThem(t *testing.T) {
	born := time.Date(2026, 1, 2, 3, 4, 5, 6_000_000, time.UTC)
	for _, c := range []struct {
		list any
		want string
	}{
		{StreamList{}, `{"streams":[],"has_more":false}`},
		{BasinList{}, `{"basins":[],"has_more":false}`},
		{StreamList{Streams: []StreamInfo{{Name: "a/b", CreatedAt: born}}, HasMore: true}, `{"streams":[{"name":"a/b","created_at":"2026-01-02T03:04:05.006Z","deleted_at":null,"cipher":null}],"has_more":true}`},
		{BasinList{Basins: []BasinInfo{{Name: "nova-default", CreatedAt: born, DeletedAt: &born}}}, `{"basins":[{"name":"nova-default","location":null,"created_at":"2026-01-02T03:04:05.006Z","deleted_at":"2026-01-02T03:04:05.006Z","state":"deleting"}],"has_more":false}`},
	} {
		if got := string(encodeJSON(c.list)); got != c.want {
			t.Errorf("%s\nwant %s", got, c.want)
		}
	}
}

func TestQueriesOfLists(t *testing.T) {
	for s, want := range map[string]List{
		"": {Limit: 1000}, "limit=0": {Limit: 1000}, "limit=1001": {Limit: 1000}, "limit=1": {Limit: 1},
		"prefix=a%2F&start_after=b&limit=18446744073709551615": {Prefix: "a/", StartAfter: "b", Limit: 1000},
	} {
		got, err := ParseList(query(s))
		if again, _ := ParseList(got.Query()); err != nil || got != want || again != want {
			t.Errorf("%q: %+v, and once more %+v, %v", s, got, again, err)
		}
	}
	for _, s := range []string{"limit=-1", "limit=x", "prefix=a&prefix=b"} {
		_, err := ParseList(query(s))
		wantCode(t, s, err, CodeBadQuery)
	}
}

func TestNames(t *testing.T) {
	for name, ok := range map[string]bool{
		"abcdefgh": true, "1-3-5-7-9": true, strings.Repeat("a", 48): true,
		"": false, "default": false, strings.Repeat("a", 49): false, "-abcdefgh": false, "abcdefgh-": false, "abcd_efgh": false, "Abcdefgh": false, "abcdéfgh": false,
	} {
		if err := CheckBasinName(name); (err == nil) != ok {
			t.Errorf("the basin %q: %v", name, err)
		}
	}
	for name, ok := range map[string]bool{
		"a": true, "a/b c\n": true, "...": true, strings.Repeat("é", 256): true,
		"": false, ".": false, "..": false, strings.Repeat("é", 256) + "a": false, "a\xff": false,
	} {
		if err := CheckStreamName(name); (err == nil) != ok {
			t.Errorf("the stream %q: %v", name, err)
		}
	}
}

func TestWhichBasinARequestIsAbout(t *testing.T) {
	for _, c := range []struct {
		header, host, domain, want string // "": refused
	}{
		{"nova-default", "localhost:7070", "", "nova-default"},
		{"", "nova-default.s2.example.com", "", ""},
		{"", "Nova-Default.s2.example.com:7070", "S2.example.com", "nova-default"},
		{"nova-default", "nova-default.s2.example.com", "s2.example.com", "nova-default"},
		{"nova-default", "nova-another.s2.example.com", "s2.example.com", ""},
		{"nova-default", "s2.example.com", "s2.example.com", "nova-default"},
		{"", "nova-default.elsewhere.com", "s2.example.com", ""},
		{"", "x.nova-default.s2.example.com", "s2.example.com", ""},
		{"", "localhost", "", ""},
		{"default", "localhost", "", ""},
	} {
		r := &http.Request{Host: c.host, Header: http.Header{}}
		if c.header != "" {
			r.Header.Set("S2-Basin", c.header)
		}
		got, err := RequestBasin(r, c.domain)
		if got != c.want {
			t.Errorf("%+v: %q, %v", c, got, err)
		}
		if c.want == "" {
			wantCode(t, c.host, err, CodeBadHeader)
		}
	}
	if token, err := RequestToken(headers("S2-Request-Token", strings.Repeat("x", 36))); len(token) != 36 || err != nil {
		t.Errorf("a token of 36 bytes: %v", err)
	}
	_, err := RequestToken(headers("S2-Request-Token", strings.Repeat("x", 37)))
	wantCode(t, "a token of 37 bytes", err, CodeBadHeader)
}
