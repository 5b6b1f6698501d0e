package streams

import (
	"fmt"
	"maps"
	"net/http"
	"net/http/httptest"
	"regexp"
	"slices"
	"strings"
	"testing"
	"testing/synctest"

	"golang.org/x/sync/errgroup"

	"nova/core"
	"nova/core/format"
	"nova/core/keys"
	"nova/internal/testkit/tier"
	"nova/prod/api"
	"nova/prod/s2"
)

// target is the name of the stream, and the id of the token, that all attempts are about.
const target = "t/x"

// setting is what exists before an attempt. Each includes the one before. The basin creates streams on use.
type setting int

const (
	noBasin setting = iota
	noStream
	aStream
	aRecord
	aToken
)

// attempt is a request to a route.
type attempt struct {
	in          setting
	does        string // what it changes, if a token allows it: the verb of the description
	query, body string
	header      []string
}

// attempts has requests for each route.
func attempts(t *testing.T) map[string][]attempt {
	const (
		config      = `{"retention_policy":{"age":3600}}`
		basinConfig = `{"default_stream_config":` + config + `}`
	)
	frame, err := s2.EncodeFrame((&s2.AppendInput{Records: []s2.AppendRecord{text("a")}}).EncodeProto(), s2.NoCompression, false)
	must(t, err)
	with := func(name, value string) []string { return []string{name, value, s2.StreamConfigHeader, config} }
	as := func(m s2.Media) []string { return with("Content-Type", m.ContentType()) }
	looks := []attempt{{in: aStream}}
	return map[string][]attempt{
		"GET /v1/basins": looks, "GET /v1/basins/{basin}": looks, "GET /v1/streams": looks, "GET /v1/access-tokens": looks,
		"GET /v1/locations": looks, "GET /v1/locations/default": looks, "/v1/metrics": looks, "/v1/metrics/": looks, "/": looks,

		"PUT /v1/locations/default": {{in: aStream, body: `"nova"`}},
		"POST /v1/basins":           {{in: noBasin, does: "create", body: `{"basin":"test-basin"}`}},
		"PUT /v1/basins/{basin}":    {{in: noBasin, does: "create"}, {in: noStream, does: "configure"}},
		"PATCH /v1/basins/{basin}":  {{in: noStream, does: "configure", body: basinConfig}},
		"DELETE /v1/basins/{basin}": {{in: aStream, does: "delete"}},

		"POST /v1/streams":            {{in: noStream, does: "create", body: `{"stream":"t/x","config":` + config + `}`}},
		"GET /v1/streams/{stream}":    {{in: noStream}},
		"PUT /v1/streams/{stream}":    {{in: noStream, does: "create", body: config}, {in: aStream, does: "configure", body: config}},
		"PATCH /v1/streams/{stream}":  {{in: noStream, body: config}, {in: aStream, does: "configure", body: config}},
		"DELETE /v1/streams/{stream}": {{in: aStream, does: "delete"}, {in: aStream, header: with("If-Match", "0")}},
		"POST /v1/streams/{stream}/records": {
			{in: aStream, does: "append to", body: `{"records":[{}]}`, header: as(s2.JSON)},
			{in: noStream, does: "append to", body: "a", header: as(s2.Text)},
			{in: noStream, does: "append to", body: string(frame), header: as(s2.Session)},
			{in: noStream, does: "fence", body: `{"records":[{"headers":[["","fence"]]}]}`, header: as(s2.JSON)},
			{in: noStream, does: "trim", body: `{"headers":[["","trim"]],"base64":"AAAAAAAAAAA="}`, header: as(s2.Lines)},
			{in: noStream, body: `{"records":[{}],"match_seq_num":1}`},
			{in: noStream, body: "{", header: as(s2.Lines)},
		},
		"GET /v1/streams/{stream}/records": {
			{in: noStream, does: "create", query: "?wait=0", header: as(s2.Session)},
			{in: noStream, query: "?seq_num=1"},
			{in: noStream, header: with("If-Match", "1")},
		},
		"GET /v1/streams/{stream}/records/tail": {{in: noStream, does: "create", header: as(s2.JSON)}},

		"POST /v1/access-tokens":        {{in: aRecord, does: "issue", body: `{"id":"t/x","scope":{"ops":["issue-access-token"]}}`}},
		"DELETE /v1/access-tokens/{id}": {{in: aToken, does: "revoke"}},
	}
}

// request makes the request of an attempt.
func (a attempt) request(route string, by holder) *http.Request {
	method, path, hasMethod := strings.Cut(route, " ")
	if !hasMethod {
		method, path = http.MethodPost, route
	}
	stream := "t%2Fx"
	if by.AutoPrefixStreams {
		stream, a.body = "x", strings.Replace(a.body, `"stream":"t/`, `"stream":"`, 1)
	}
	path = strings.NewReplacer("{basin}", basinName, "{stream}", stream, "{id}", "t%2Fx").Replace(path)
	r := httptest.NewRequest(method, path+a.query, strings.NewReader(a.body))
	r.Header.Set("Authorization", "Bearer "+by.token)
	r.Header.Set("S2-Basin", basinName)
	for field := range slices.Chunk(a.header, 2) {
		r.Header.Set(field[0], field[1])
	}
	return r
}

type holder struct {
	s2.TokenInfo
	token string
}

// issueAll issues a token for each single operation and each kind of scope, and for each right of a tokens file.
func issueAll(t *testing.T, s *Service) (all []holder) {
	prefix := func(text string) *s2.ResourceSet { return &s2.ResourceSet{Prefix: &text} }
	exact := func(text string) *s2.ResourceSet { return &s2.ResourceSet{Exact: &text} }
	for kind, sets := range map[string][2]*s2.ResourceSet{ // of basins; of streams and tokens
		"all": {prefix(""), prefix("")}, "auto-prefix": {prefix("test-"), prefix("t/")}, "exact": {exact(basinName), exact(target)},
		"other names": {exact(basinName), prefix("u/")}, "other basin": {exact("other-basin"), prefix("t/")}, "none": {},
	} {
		for _, op := range s2.AllOps() {
			scope := s2.Scope{Basins: sets[0], Streams: sets[1], AccessTokens: sets[1], Ops: []s2.Op{op}}
			all = append(all, holder{TokenInfo: s2.TokenInfo{ID: fmt.Sprint("holder ", op, " ", kind), Scope: scope, AutoPrefixStreams: kind == "auto-prefix"}})
		}
	}
	for _, may := range []api.Operation{api.MayRead, api.MayAppend, api.MayManage} {
		for _, right := range []api.Right{{Basin: "*"}, {Basin: basinName, Prefix: "t/"}, {Basin: "*", Prefix: "u/"}} {
			right.May = []api.Operation{may}
			all = append(all, holder{TokenInfo: s2.TokenInfo{ID: fmt.Sprint("holder ", right), Scope: right.Scope()}})
		}
	}
	var issuing errgroup.Group
	issuing.SetLimit(16)
	for i := range all {
		issuing.Go(func() (err error) {
			all[i].token, err = s.IssueToken(t.Context(), all[i].TokenInfo, api.Rights{})
			return err
		})
	}
	must(t, issuing.Wait())
	return all
}

// stage is a cluster in which attempts are made.
type stage struct {
	*fleet
	s        *Service
	revision int64
	rows     map[string]string // at that revision
}

var onStage = api.Address{Basin: basinName, Stream: target}

// look returns the rows that requests can change. Stars change the others in their own time.
func (g *stage) look() map[string]string {
	g.stores.Locked(func() {
		meta := &g.stores.World.Meta
		if meta.Rev() == g.revision {
			return
		}
		g.revision, g.rows = meta.Rev(), map[string]string{}
		for _, kind := range []string{"basin/", "name/", "stream/", "trim/", "token/"} {
			meta.Range(kind, keys.PrefixEnd(kind), func(row core.Row) bool { g.rows[row.Key] = row.Val; return true })
		}
	})
	return g.rows
}

// set brings a setting about, with a new stream.
func (g *stage) set(to setting) {
	t, s, ctx, rows := g.t, g.s, g.t.Context(), g.look()
	if rows[keys.Token(target)] != "" {
		must(t, s.RevokeToken(ctx, target))
	}
	if rows[keys.Name(basinName, target)] != "" {
		must(t, s.DeleteStream(ctx, onStage, ""))
	}
	if to == noBasin && rows[keys.Basin(basinName)] != "" {
		must(t, s.DeleteBasin(ctx, basinName))
	}
	must(t, s.ClearBasin(ctx, basinName))
	if to >= noStream {
		_, _, err := s.EnsureBasin(ctx, basinName, s2.EnsureBasin{Config: &s2.BasinConfig{CreateStreamOnAppend: true, CreateStreamOnRead: true}})
		must(t, err)
	}
	if to >= aStream {
		g.create(s, target, s2.StreamConfig{})
	}
	if to >= aRecord {
		g.mustAppend(g.open(s, target, api.ToAppend), text("first"))
	}
	if to >= aToken {
		_, err := s.IssueToken(ctx, s2.TokenInfo{ID: target}, api.Rights{})
		must(t, err)
	}
}

// The ways in which a description can name the target.
const (
	theBasin  = `(all basins|the basin "test-basin"|the basins that begin with "test-")`
	theStream = `(all streams|the stream "t/x"|the streams that begin with "t/") in ` + theBasin
	theToken  = `(all tokens|the token "t/x"|the tokens that begin with "t/")`
)

// changes returns, for each change since a setting, the pattern of a phrase that would cover it.
func (g *stage) changes(route string, in setting, before map[string]string) (patterns []string) {
	after, name := g.look(), keys.Name(basinName, target)
	either := maps.Clone(before)
	maps.Copy(either, after)
	named, _ := format.DecodeName(either[name]) // Without a row the id is 0.
	for key := range either {
		if key != name && before[key] != after[key] { // The name comes and goes with the descriptor.
			patterns = append(patterns, rowChange(key, before[key], after[key], named.ID))
		}
	}
	if after[name] == "" {
		return patterns
	}
	from := uint64(0)
	if in >= aRecord {
		from = 1
	}
	if !strings.HasSuffix(route, "/records") && g.s.Star(core.Standard).Acknowledged(named.ID).Next <= from {
		return patterns // This saves thousands of reads.
	}
	_, _, err := g.open(g.s, target, api.ToRead).Read(g.t.Context(), from, func(r s2.RawRecord) bool {
		verb := "append to"
		if command, ok := r.Command(); ok {
			verb = command.Name
		}
		patterns = append(patterns, verb+" "+theStream)
		return true
	})
	must(g.t, err)
	return patterns
}

func rowChange(key, was, is string, id uint64) string {
	basin, _ := format.DecodeBasin(is) // The key says which of the two it is.
	stream, _ := format.DecodeStream(is)
	switch isBasin, isStream := key == keys.Basin(basinName), key == keys.Stream(id); {
	case isBasin && was == "":
		return "create " + theBasin
	case isBasin && basin.DeletedAt != 0:
		return "delete " + theBasin + ", with all streams"
	case isBasin:
		return "configure " + theBasin
	case isStream && was == "" && stream.MaxAge != 0:
		return "create " + theStream + ", with any configuration"
	case isStream && was == "":
		return "create " + theStream
	case isStream && stream.Deleted:
		return "delete " + theStream
	case isStream:
		return "configure " + theStream
	case key == keys.Trim(id):
		return "trim " + theStream
	case key == keys.Token(target) && was == "":
		return "issue " + theToken
	case key == keys.Token(target):
		return "revoke " + theToken
	}
	return "change the row " + regexp.QuoteMeta(key)
}

func TestATokenChangesOnlyWhatItsDescriptionSays(t *testing.T) {
	tier.Computing(t)
	synctest.Test(t, testATokenChangesOnlyWhatItsDescriptionSays)
}

func testATokenChangesOnlyWhatItsDescriptionSays(t *testing.T) {
	table, all := attempts(t), api.Routes()
	g := &stage{fleet: newFleet(t)}
	g.s, _ = g.service("one")
	api, holders := api.New(api.Config{Service: g.s}), issueAll(t, g.s)
	for _, route := range all {
		if table[route] == nil {
			t.Errorf("the route %s has no attempt", route)
		}
		for _, a := range table[route] {
			g.set(a.in)
			var done []string
			for _, by := range holders {
				done = append(done, g.try(api, route, a, by)...)
			}
			does := func(change string) bool { return strings.HasPrefix(change, a.does) }
			if slices.ContainsFunc(done, does) != (a.does != "") {
				t.Errorf("%s %+v has done %q", route, a, done)
			}
		}
	}
}

// try makes an attempt with a token, judges what it has changed, and undoes that.
func (g *stage) try(api http.Handler, route string, a attempt, by holder) (changes []string) {
	before, answer := g.look(), httptest.NewRecorder()
	api.ServeHTTP(answer, a.request(route, by))
	if changes = g.changes(route, a.in, before); changes == nil {
		return nil
	}
	if answer.Code/100 == 4 || strings.Contains(answer.Body.String(), string(s2.CodePermissionDenied)) {
		g.t.Errorf("%s %+v by %s is refused with %s, and has done %q", route, a, by.ID, answer.Body, changes)
	}
	for _, change := range changes {
		if says := by.Scope.Changes(); !slices.ContainsFunc(says, regexp.MustCompile("^"+change).MatchString) {
			g.t.Errorf("%s %+v by %s has done %q, and the token can only %q", route, a, by.ID, change, says)
		}
	}
	g.set(a.in)
	return changes
}
