package transfer

import (
	"context"
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"slices"
	"strings"
	"sync"
	"testing"

	"pgregory.net/rapid"

	"nova/internal/testkit/memory"
	"nova/prod/api"
	"nova/prod/client"
	"nova/prod/s2"
)

const basin = client.DefaultBasin

func must(t rapid.TB, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

// testServer is a server of the API in memory.
type testServer struct {
	*memory.Service
	t       *testing.T
	url     string
	lost    [][2]uint64                                // the first and last records of ranges, in every stream
	refuses func(r *http.Request, body string) s2.Code // "": it does not
	rewrite *strings.Replacer                          // of the answers about configurations
}

func newServer(t *testing.T) *testServer {
	s := &testServer{Service: memory.New(basin), t: t}
	s.TrimAfter = 0
	api := api.New(api.Config{Service: s})
	listening := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		body, _ := io.ReadAll(r.Body)
		r.Body = io.NopCloser(strings.NewReader(string(body)))
		if s.refuses != nil && s.refuses(r, string(body)) != "" {
			status, text := s2.EncodeError(s2.Errorf(s.refuses(r, string(body)), "refused by the test"))
			w.Header().Set("Content-Type", "application/json")
			w.WriteHeader(status)
			_, _ = w.Write(text)
		} else if s.rewrite != nil && r.Method == http.MethodGet && !strings.Contains(r.URL.Path, "/records") {
			answer := httptest.NewRecorder()
			api.ServeHTTP(answer, r)
			w.Header().Set("Content-Type", "application/json")
			w.WriteHeader(answer.Code)
			_, _ = s.rewrite.WriteString(w, answer.Body.String())
		} else {
			api.ServeHTTP(w, r)
		}
	}))
	t.Cleanup(listening.Close)
	s.url = listening.URL
	return s
}

func (s *testServer) Resolve(ctx context.Context, q api.Request) (api.Stream, *api.Destination, error) {
	stream, to, err := s.Service.Resolve(ctx, q)
	if err != nil || s.lost == nil {
		return stream, to, err
	}
	return damaged{stream, s.lost}, to, nil
}

type damaged struct {
	api.Stream
	lost [][2]uint64
}

func (d damaged) Read(ctx context.Context, from uint64, take func(s2.RawRecord) bool) (uint64, *s2.Position, error) {
	var failed error
	next, tail, err := d.Stream.Read(ctx, from, func(r s2.RawRecord) bool {
		for _, lost := range d.lost {
			if lost[0] <= r.SeqNum && r.SeqNum <= lost[1] {
				failed = &s2.Error{Status: http.StatusGone, Code: s2.CodeLost, Message: "lost", Lost: &s2.LostRange{First: lost[0], Last: lost[1]}}
			}
		}
		return failed == nil && take(r)
	})
	if failed != nil {
		err = failed
	}
	return next, tail, err
}

func (s *testServer) client(options ...client.Option) *client.Client {
	c, err := client.New(s.url, options...)
	must(s.t, err)
	return c
}

func (s *testServer) stream(name string, options ...client.Option) *client.Stream {
	return s.client(options...).Stream(basin, name)
}

func keeping(retention, deleteOnEmpty uint64) s2.StreamConfig {
	return s2.StreamConfig{RetentionPolicy: &s2.RetentionPolicy{AgeSecs: retention}, DeleteOnEmpty: &s2.DeleteOnEmpty{MinAgeSecs: deleteOnEmpty}}
}

func (s *testServer) create(name string, config s2.StreamConfig, bodies string) {
	must(s.t, s.stream(name).Create(s.t.Context(), config))
	s.append(name, bodies)
}

// append appends a record for each word, with an old timestamp.
func (s *testServer) append(name, bodies string, options ...client.Option) {
	for body := range strings.FieldsSeq(bodies) {
		r := client.Text(body)
		if token, ok := strings.CutPrefix(body, "fence:"); ok {
			r.Record = s2.Command{Name: s2.Fence, Token: token}.Record()
		}
		r.Timestamp = new(uint64(1000 + len(bodies)))
		_, err := s.stream(name, options...).Append(s.t.Context(), client.Batch{Records: []client.Record{r}})
		must(s.t, err)
	}
}

func (s *testServer) wantRecords(name string, from, count uint64, want string, options ...client.Option) {
	s.t.Helper()
	var got []string
	for r, err := range s.stream(name, options...).Read(s.t.Context(), client.From(from), client.Count(count)) {
		must(s.t, err)
		if len(r.Headers) > 0 {
			r.Body = slices.Concat(r.Headers[0].Name, r.Headers[0].Value, []byte(":"), r.Body)
		}
		got = append(got, string(r.Body))
	}
	if strings.Join(got, " ") != want {
		s.t.Errorf("%s has %q from %d, want %q", name, got, from, want)
	}
}

func (s *testServer) wantKept(name string, retention, deleteOnEmpty uint64) {
	s.t.Helper()
	got, err := s.stream(name).Config(s.t.Context())
	must(s.t, err)
	if got = got.Over(s2.DefaultStreamConfig()); got.RetentionPolicy.AgeSecs != retention || got.DeleteOnEmpty.MinAgeSecs != deleteOnEmpty {
		s.t.Errorf("%s has %v and %v, want %d and %d", name, got.RetentionPolicy, got.DeleteOnEmpty, retention, deleteOnEmpty)
	}
}

func (s *testServer) configure(p s2.BasinPatch) {
	_, err := s.client().ConfigureBasin(s.t.Context(), basin, p)
	must(s.t, err)
}

// run is one run of a copy: of a stream, or of all basins.
type run struct {
	stream    string
	retention Retention
	key       client.Option
	problems  int64
	says      string // "": nothing
}

func (r run) check(source, target *testServer) {
	t := source.t
	t.Helper()
	var mu sync.Mutex
	var reports string
	c := Copier{Parallel: 2, Retention: r.retention, HasKey: r.key != nil, Report: func(text string) { mu.Lock(); reports += text + "\n"; mu.Unlock() }}
	var options []client.Option
	if r.key != nil {
		options = append(options, r.key)
	}
	c.Source = func(string) (*client.Client, error) { return source.client(options...), nil }
	c.Target = func(string) (*client.Client, error) { return target.client(options...), nil }
	if r.stream == "" {
		must(t, c.All(t.Context()))
	} else {
		must(t, c.Copy(t.Context(), Name{basin, r.stream}, Name{basin, r.stream}))
	}
	if c.Progress.Problems.Load() != r.problems || !strings.Contains(reports, r.says) || r.says == "" && reports != "" {
		t.Errorf("%d problems, want %d and %q:\n%s", c.Progress.Problems.Load(), r.problems, r.says, reports)
	}
}

func TestATargetNeverKeepsLessUnasked(t *testing.T) {
	source, target := newServer(t), newServer(t)
	target.configure(s2.BasinPatch{DefaultStreamConfig: s2.To(patchTo(keeping(900, 0)))})
	for i, c := range []struct {
		run
		exists                   *s2.StreamConfig
		retention, deleteOnEmpty uint64
	}{
		{run{says: "keeps its longer retention (unlimited)"}, new(keeping(0, 0)), 0, 0},
		{run{says: "keeps its longer delete-on-empty (60 s)"}, new(keeping(10, 60)), 20, 60},
		{run{}, new(keeping(10, 1)), 20, 5},
		{run{retention: OfSource, says: "retention is shortened from unlimited to 20 s"}, new(keeping(0, 0)), 20, 5},
		{run{retention: OfTarget}, new(keeping(10, 1)), 10, 1},
		{run{says: "the copy has the source's retention (20 s)"}, nil, 20, 5},
		{run{retention: OfTarget}, nil, 900, 0},
	} {
		c.stream = fmt.Sprint(i)
		source.create(c.stream, keeping(20, 5), "a b")
		if c.exists != nil {
			target.create(c.stream, *c.exists, "")
		}
		c.check(source, target)
		target.wantKept(c.stream, c.retention, c.deleteOnEmpty)
		target.wantRecords(c.stream, 0, 9, "a b")
	}
}

func TestARunWithEachKeyCompletesAStream(t *testing.T) {
	source, target, stranger := newServer(t), newServer(t), newServer(t)
	a, b := client.EncryptionKey(s2.EncryptionKey{1}), client.EncryptionKey(s2.EncryptionKey{2})
	for _, s := range []*testServer{source, stranger} {
		s.configure(s2.BasinPatch{StreamCipher: s2.To(s2.AES256GCM)})
		s.create("s", s2.StreamConfig{}, "")
	}
	source.append("s", "a b", a)
	source.append("s", "cc d", b)
	source.append("s", "eeeee", a)
	run{key: a, problems: 1, says: "copied only below number 2"}.check(source, target)
	run{key: b, problems: 1, says: "copied only below number 4"}.check(source, target)
	run{key: a, says: "not all were compared"}.check(source, target)
	run{key: a, says: "not all were compared"}.check(source, target)
	target.wantRecords("s", 0, 2, "a b", a)
	target.wantRecords("s", 2, 2, "cc d", b)
	target.wantRecords("s", 4, 9, "eeeee", a)

	stranger.append("s", "other records", a)
	run{key: b, problems: 1, says: "another record at number 1"}.check(source, stranger)
}

func TestRecordsBehindALossKeepTheirNumbers(t *testing.T) {
	source, target, earlier := newServer(t), newServer(t), newServer(t)
	source.create("plain", s2.StreamConfig{}, "a b c d e f g")
	source.create("fenced", s2.StreamConfig{}, "a fence:mine c d e f g")
	run{}.check(source, earlier)
	source.lost = [][2]uint64{{1, 2}, {4, 4}, {6, 6}}
	for range 2 {
		run{problems: 2, says: "the source has lost 4 records, the first at number 1"}.check(source, target)
		target.wantRecords("plain", 0, 9, "a nova-lost: nova-lost: d nova-lost: f nova-lost:")
		target.wantRecords("fenced", 0, 4, "a fence:mine nova-lost: d")
	}
	run{stream: "plain"}.check(source, earlier)
	earlier.wantRecords("plain", 0, 9, "a b c d e f g")

	source.lost = nil
	run{stream: "plain", problems: 1, says: "4 of its records were trimmed, have expired or are lost at the target"}.check(source, target)
}

func TestACutOverBringsTheDefaultBasinsSettings(t *testing.T) {
	source, unused, used := newServer(t), newServer(t), newServer(t)
	source.configure(s2.BasinPatch{CreateStreamOnAppend: s2.To(true), DefaultStreamConfig: s2.To(patchTo(keeping(604800, 0)))})
	source.append("s", "a")
	run{says: "is unused, and gets the source's create_stream_on_append, retention_policy"}.check(source, unused)
	run{}.check(source, unused)
	unused.append("later", "a")
	unused.wantKept("later", 604800, 0)

	used.create("own", s2.StreamConfig{}, "")
	run{problems: 1, says: "differs in create_stream_on_append, retention_policy"}.check(source, used)
	used.wantRecords("s", 0, 9, "a")
}

func TestWhatOnlyTheTargetHasIsNamed(t *testing.T) {
	source, target, ctx := newServer(t), newServer(t), t.Context()
	for _, name := range strings.Fields("a b c d e") {
		source.create(name, s2.StreamConfig{}, "")
	}
	must(t, source.client().CreateBasin(ctx, "old-basin", s2.BasinConfig{DefaultStreamConfig: new(keeping(0, 0))}))
	run{}.check(source, target)
	for _, name := range strings.Fields("a c e") {
		must(t, source.stream(name).Delete(ctx))
	}
	must(t, source.client().DeleteBasin(ctx, "old-basin"))
	run{says: "nova-default: only the target has 3 streams, since a copy deletes nothing. The first: a, c, e\nonly the target has 1 basin"}.check(source, target)
}

func TestARefusedConfigurationIsSubstituted(t *testing.T) {
	source, target := newServer(t), newServer(t)
	express := keeping(777, 0)
	express.StorageClass = new(s2.Express)
	must(t, source.client().CreateBasin(t.Context(), "cold-basin", s2.BasinConfig{DefaultStreamConfig: &express}))
	source.create("new", express, "a")
	source.create("exists", express, "a")
	target.create("exists", keeping(1, 0), "")
	source.rewrite = strings.NewReplacer("express", "cold", `"age":777`, fmt.Sprint(`"age":`, 1<<41))
	run{says: "cold-basin: the target refuses the storage class cold, and uses standard"}.check(source, target)
	run{says: "nova-default/new: the target refuses the storage class cold"}.check(source, target)
	for _, name := range []string{"new", "exists"} {
		target.wantKept(name, 0, 0)
		target.wantRecords(name, 0, 9, "a")
	}
}

func TestATargetThatLimitsRetention(t *testing.T) {
	source, target := newServer(t), newServer(t)
	source.create("s", s2.StreamConfig{}, "a")
	target.configure(s2.BasinPatch{DefaultStreamConfig: s2.To(patchTo(keeping(900, 0)))})
	target.refuses = func(_ *http.Request, body string) s2.Code {
		return map[bool]s2.Code{true: s2.CodeInvalid}[strings.Contains(body, "infinite")]
	}
	run{problems: 1, says: "give --retention target"}.check(source, target)
	run{retention: OfTarget, says: "created later get the target's retention (900 s)"}.check(source, target)
	target.wantKept("s", 900, 0)
	target.wantRecords("s", 0, 9, "a")
}

func TestSameServer(t *testing.T) {
	for pair, want := range map[[2]string]bool{
		{"localhost:7070", "7070"}: true, {"http://[::1]:7070/v1", ":7070"}: true, {"a:1,B", "http://b:80/"}: true,
		{"7070", "7071"}: false, {"a:7070", "b:7070"}: false, {"a/one", "a/two"}: false, {"http://a", "https://a"}: false,
	} {
		if SameServer(pair[0], pair[1]) != want {
			t.Errorf("%q: want %v", pair, want)
		}
	}
}
