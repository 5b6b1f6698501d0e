package host

import (
	"encoding/json"
	"fmt"
	"net/http"
	"net/url"
	"slices"
	"strconv"
	"strings"
	"sync"
	"time"

	"nova/core"
	"nova/core/format"
	"nova/core/keys"
	"nova/core/law"
	"nova/prod/s2"
	"nova/sim/world"
)

// The names that managers use begin with each other, and with those of the topics.
var (
	basinNames  = []string{basin + "-a", basin + "-ab"}
	streamNames = []string{"s/", "s/ab", "/"}
	// allNames also has those of the topics and of the tokens.
	allNames = slices.Concat(basinNames, streamNames, []string{basin, "s", "s/a", "s1", "t", "t0", "t1"})
)

// settings are the parts of a stream's configuration that users choose.
type settings struct {
	class  core.Class
	maxAge int // seconds
}

func (s settings) json() string {
	policy := `{"infinite":{}}`
	if s.maxAge > 0 {
		policy = fmt.Sprintf(`{"age":%d}`, s.maxAge)
	}
	return fmt.Sprintf(`{"storage_class":%q,"retention_policy":%s}`, s.class, policy)
}

func settingsOf(c s2.StreamConfig) (s settings) {
	if c.StorageClass != nil && *c.StorageClass == s2.Express {
		s.class = core.Express
	}
	if c.RetentionPolicy != nil {
		s.maxAge = int(c.RetentionPolicy.AgeSecs)
	}
	return s
}

// Ages in seconds that tell where a stream's settings came from.
const (
	headerAge  = 1800   // S2-Stream-Config
	defaultAge = 86_400 // a basin's default, which every user overrides
)

// judgeDescriptor requires that S2-Stream-Config configures each stream that its request creates, and no other.
func (l *ledger) judgeDescriptor(c *world.Change) {
	d, _ := format.DecodeStream(c.Val) // The laws judge the encoding.
	old, _ := format.DecodeStream(c.Was)
	switch age := d.MaxAge / 1000; {
	case age == defaultAge:
		l.sayf("stream %s/%s was created without the settings that its request had", d.Bucket, d.Name)
	case age == headerAge && (d.Bucket == basin && !l.onUse || !c.New && old.MaxAge != d.MaxAge):
		l.sayf("S2-Stream-Config has changed stream %s/%s, or created it against its basin's will", d.Bucket, d.Name)
	case (d.Cipher != format.Plain) != (l.encrypted && d.Bucket == basin):
		l.sayf("stream %s/%s does not have its basin's cipher", d.Bucket, d.Name)
	}
}

// hadSettings reports whether a name had a stream with these settings in a window.
func (l *ledger) hadSettings(basin, name string, w window, want settings) bool {
	return l.had(keys.Name(basin, name), w, func(name version) bool {
		return name.exists && l.had(keys.Stream(name.streamID()), w, func(v version) bool {
			d, err := format.DecodeStream(v.val)
			return err == nil && !d.Deleted && want == settings{d.Class, int(d.MaxAge / 1000)}
		})
	})
}

// expect judges an answer: a success by a condition on the catalog, and an error by judgeError.
func (x *exchange) expect(basin, name string, holds func(l *ledger, w window) bool) {
	x.judge(func(l *ledger, w window) {
		if x.err != nil {
			x.judgeError(l, w, basin, name, x.err)
		} else if !holds(l, w) {
			l.sayf("%s, basin %s: no value that the rows had meanwhile, and that the change log has, fits the answer", x.what, basin)
		}
	})
}

// expectCreate is expect for a request that may find a row in its way.
func (x *exchange) expectCreate(basin, name, key string, holds func(l *ledger, w window) bool) {
	if s2.HasCode(x.err, s2.CodeExists) {
		x.err, holds = nil, func(l *ledger, w window) bool { return l.had(key, w, present) }
	}
	x.expect(basin, name, holds)
}

// nothing is the type of an answer whose body is not read.
type nothing struct{}

func (u *user) createStream(basin, name string, s settings) error {
	q := request{method: http.MethodPost, path: "/streams", basin: basin}
	if u.oneIn(2) {
		q.header = []string{"S2-Request-Token", fmt.Sprint("request-", u.rng.IntN(2))}
	}
	x := call[nothing](u, q, fmt.Sprintf(`{"stream":%q,"config":%s}`, name, s.json()), nil)
	err, repeated := x.err, x.header.Get("S2-Provision-Result") == "noop"
	x.expectCreate(basin, name, keys.Name(basin, name), func(l *ledger, w window) bool {
		return repeated && l.had(keys.Name(basin, name), w, present) || l.hadSettings(basin, name, w, s)
	})
	return err
}

// configure changes a stream's settings by PUT, which may also create it, or by PATCH.
func (u *user) configure(method, basin, name string, s settings) {
	x := call[nothing](u, request{method: method, path: streamPath(name), basin: basin}, s.json(), nil)
	x.expect(basin, name, func(l *ledger, w window) bool { return l.hadSettings(basin, name, w, s) })
}

func (u *user) showStream(basin, name string) {
	var got s2.StreamConfig
	x := call(u, request{method: http.MethodGet, path: streamPath(name), basin: basin}, "", &got)
	x.expect(basin, name, func(l *ledger, w window) bool { return l.hadSettings(basin, name, w, settingsOf(got)) })
}

// deleteStream deletes the stream that has a name now, and no successor. Others ask for the stream
// meanwhile, so that some do between the deletion and its entry in the change log.
func (u *user) deleteStream(basin, name string) {
	var id uint64
	u.r.s.locked(func() {
		row, _ := u.r.s.world.Meta.Lookup(keys.Name(basin, name))
		id = version{val: row.Val}.streamID()
		u.r.told.asks(law.Ask{Stream: id, Delete: true})
	})
	if id != 0 && u.r.net.faulty.Load() {
		u.r.net.begin(logSlow, 100*time.Millisecond)
	}
	var others sync.WaitGroup
	defer others.Wait()
	for i := 0; i < 6 && id != 0; i++ {
		other := &user{r: u.r, rng: newRand(u.rng.Uint64(), 0), over: u.over, credential: u.credential}
		others.Go(func() {
			other.pause(100 * time.Millisecond)
			other.showStream(basin, name)
		})
	}
	header := []string{"If-Match", strconv.FormatUint(id, 10)}
	x := call[nothing](u, request{method: http.MethodDelete, path: streamPath(name), basin: basin, header: header}, "", nil)
	if s2.HasCode(x.err, s2.CodeStreamNotFound) {
		x.err = nil
	}
	x.expect(basin, name, func(l *ledger, w window) bool {
		l.stream(id).deleted = l.stale == 0 && w.fresh == w.call
		return l.had(keys.Name(basin, name), w, func(v version) bool { return v.streamID() != id || id == 0 })
	})
}

// operate disturbs the stream of a topic under its users: it deletes it, or moves it to the other class.
func (u *user) operate(t *topic) {
	var exists bool
	u.r.s.locked(func() { exists = u.r.told.id(t.name) != 0 })
	switch s := (settings{t.class, t.maxAge}); {
	case !exists:
		_ = u.createStream(basin, t.name, s) // The next turn tries again.
	case u.oneIn(2):
		u.deleteStream(basin, t.name)
		_ = u.createStream(basin, t.name, s)
	default:
		s.class = u.drawClass(t.class)
		u.configure(http.MethodPatch, basin, t.name, s)
	}
}

// drawClass keeps the usual class in a calm run: a star that hands one stream over to another class
// begins a new chain, which interrupts all of its streams.
func (u *user) drawClass(usual core.Class) core.Class {
	if u.r.shape.weather == calm {
		return usual
	}
	return pick(u.rng, core.Standard, core.Express)
}

// manage does something with a basin or a stream that nobody appends to.
func (u *user) manage() {
	in, name := pick(u.rng, basin, basinNames[0], pick(u.rng, basinNames...)), pick(u.rng, streamNames...)
	s := settings{u.drawClass(core.Standard), pick(u.rng, 0, 3600, 7200)}
	switch u.rng.IntN(12) {
	case 0:
		_ = u.createStream(in, name, s) // It is judged, and nothing depends on it.
	case 1:
		u.configure(http.MethodPut, in, name, s)
	case 2:
		u.configure(http.MethodPatch, in, name, s)
	case 3:
		u.showStream(in, name)
	case 4:
		if u.oneIn(2) {
			in = basin
			_ = u.createStream(in, name, s)
		}
		u.deleteStream(in, name)
	case 5:
		u.list("/streams", in, func(name string) string { return keys.Name(in, name) }, pick(u.rng, "", "s", "s/a"), pick(u.rng, "", "s", "s/"))
	case 6:
		u.list("/basins", "", keys.Basin, pick(u.rng, "", basin+"-a"), pick(u.rng, "", basin, basin+"-a"))
	case 7:
		u.appendNothing(pick(u.rng, basinNames...), name)
	case 8:
		u.askWrongly()
	default:
		u.manageBasin(pick(u.rng, basinNames...))
	}
}

func isMarked(v version) bool {
	b, err := format.DecodeBasin(v.val)
	return err == nil && b.DeletedAt != 0
}

// createsOnAppend fits the row of a usable basin with this setting.
func createsOnAppend(want bool) func(version) bool {
	return func(v version) bool {
		var c s2.BasinConfig
		b, err := format.DecodeBasin(v.val)
		return err == nil && b.DeletedAt == 0 && json.Unmarshal([]byte(b.Config), &c) == nil && c.CreateStreamOnAppend == want
	}
}

func (u *user) manageBasin(name string) {
	key, path, creates := keys.Basin(name), "/basins/"+name, u.oneIn(2)
	config := fmt.Sprintf(`{"create_stream_on_append":%v,"default_stream_config":{"timestamping":{},"retention_policy":{"age":%d}}}`, creates, defaultAge)
	has := func(l *ledger, w window) bool { return l.had(key, w, createsOnAppend(creates)) }
	switch u.rng.IntN(7) {
	case 0, 1:
		body := fmt.Sprintf(`{"basin":%q,"config":%s}`, name, config)
		call[nothing](u, request{method: http.MethodPost, path: "/basins"}, body, nil).expectCreate(name, "", key, has)
	case 2, 3:
		call[nothing](u, request{method: http.MethodPut, path: path}, `{"config":`+config+`}`, nil).expect(name, "", has)
	case 4:
		call[nothing](u, request{method: http.MethodPatch, path: path}, config, nil).expect(name, "", has)
	case 5:
		var got s2.BasinConfig
		x := call(u, request{method: http.MethodGet, path: path}, "", &got)
		creates = got.CreateStreamOnAppend
		x.expect(name, "", has)
	case 6:
		u.r.s.locked(func() { u.r.told.doomBasin(name) })
		x := call[nothing](u, request{method: http.MethodDelete, path: path}, "", nil)
		x.expect(name, "", func(l *ledger, w window) bool { return l.had(key, w, isMarked) })
	}
}

// appendNothing sends no lines. That creates a missing stream if its basin says so.
func (u *user) appendNothing(in, name string) {
	header := []string{"Content-Type", s2.Text.ContentType()}
	var got s2.LinesAck
	x := call(u, request{method: http.MethodPost, path: streamPath(name) + "/records", basin: in, header: header}, "", &got)
	u.r.s.locked(func() { u.r.disturbed[name] = true }) // It may have been deleted under the star that leads it.
	x.expect(in, name, func(l *ledger, w window) bool {
		return got == s2.LinesAck{} && l.had(keys.Name(in, name), w, func(v version) bool { return v.streamID() == x.stream })
	})
}

// list asks for a page of streams, basins or tokens. The page has, in order,
// only names that existed, and all that existed throughout.
func (u *user) list(path, in string, keyOf func(name string) string, prefix, after string) {
	type item struct{ Name, ID string }
	var got struct {
		Streams, Basins []item
		Tokens          []item `json:"access_tokens"`
		HasMore         bool   `json:"has_more"`
	}
	limit := 1 + u.rng.IntN(4)
	query := url.Values{"prefix": {prefix}, "start_after": {after}, "limit": {strconv.Itoa(limit)}}
	x := call(u, request{method: http.MethodGet, path: path + "?" + query.Encode(), basin: in}, "", &got)
	x.expect(in, "", func(l *ledger, w window) bool {
		last, names := after, []string{}
		for _, it := range slices.Concat(got.Streams, got.Basins, got.Tokens) {
			name := it.Name + it.ID
			if name <= last || !strings.HasPrefix(name, prefix) || !l.had(keyOf(name), w, present) {
				return false
			}
			last, names = name, append(names, name)
		}
		for _, name := range allNames {
			owed := strings.HasPrefix(name, prefix) && name > after && (name < last || !got.HasMore)
			if owed && !slices.Contains(names, name) && !l.had(keyOf(name), w, absentOrExpired) {
				return false
			}
		}
		return len(names) == limit || len(names) < limit && !got.HasMore
	})
}

// wrongRequests have no effect, and always the same answer.
var wrongRequests = []struct {
	method, path, body string
	header             []string
	want               s2.Code
}{
	{"GET", "/nowhere", "", nil, s2.CodeBadPath},
	{"GET", "/metrics", "", nil, s2.CodeNotImplemented},
	{"GET", "/basins/X", "", nil, s2.CodeBadPath},
	{"GET", "/basins?limit=x", "", nil, s2.CodeBadQuery},
	{"GET", "/streams?limit=x", "", nil, s2.CodeBadQuery},
	{"GET", "/access-tokens?limit=x", "", nil, s2.CodeBadQuery},
	{"GET", "/streams/s/records?count=x", "", nil, s2.CodeBadQuery},
	{"GET", "/streams/s/records?limit=1", "", nil, s2.CodeBadQuery},
	{"GET", "/streams/s/records", "", []string{"Last-Event-ID", "1,1,1"}, s2.CodeBadHeader},
	{"GET", "/streams/s/records", "", []string{"Accept", "text/event-stream", "Last-Event-ID", "x"}, s2.CodeBadHeader},
	{"GET", "/streams/s/records?seq_num=0", "", []string{"If-Match", "0"}, s2.CodeStreamNotFound},
	{"GET", "/streams/s/records/tail", "", []string{"S2-Basin", "X"}, s2.CodeBadHeader},
	{"GET", "/streams", "", []string{"S2-Basin", "X"}, s2.CodeBadHeader},
	{"POST", "/streams", "{}", []string{"S2-Basin", "X"}, s2.CodeBadHeader},
	{"POST", "/streams", "{", nil, s2.CodeBadJSON},
	{"POST", "/streams", "x", []string{"Content-Type", "text/plain"}, s2.CodeMediaType},
	{"POST", "/basins", "{", nil, s2.CodeBadJSON},
	{"POST", "/access-tokens", "{", nil, s2.CodeBadJSON},
	{"PUT", "/basins/" + basin, "{", nil, s2.CodeBadJSON},
	{"PATCH", "/basins/" + basin, "{", nil, s2.CodeBadJSON},
	{"PUT", "/streams/s", "{", nil, s2.CodeBadJSON},
	{"PATCH", "/streams/s", "{", nil, s2.CodeBadJSON},
	{"POST", "/streams/s/records", "{", nil, s2.CodeBadJSON},
	{"POST", "/streams/s/records", "x", []string{"Content-Type", "image/png"}, s2.CodeMediaType},
	{"POST", "/streams/s/records", "x", []string{"Content-Type", "text/plain", "S2-Format", "base64"}, s2.CodeBadHeader},
}

func (u *user) askWrongly() {
	q := pick(u.rng, wrongRequests...)
	x := call[nothing](u, request{method: q.method, path: q.path, header: q.header}, q.body, nil)
	x.expectRefusal(q.want)
}

// expectRefusal requires one code, unless something else has gone wrong first.
func (x *exchange) expectRefusal(want s2.Code) {
	if !s2.HasCode(x.err, want) {
		x.what += fmt.Sprintf(", which must get %s", want)
		x.expect(basin, "s", func(*ledger, window) bool { return false })
	}
}
