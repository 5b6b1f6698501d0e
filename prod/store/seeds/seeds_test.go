// Package seeds runs prod/store and the protocols below it against a store in maps. It is apart from the other
// tests, which start servers.
package seeds

import (
	"cmp"
	"fmt"
	"io"
	"maps"
	"math"
	"reflect"
	"slices"
	"strings"
	"testing"
	"time"

	"pgregory.net/rapid"

	"nova/core"
	"nova/core/format"
	"nova/core/keys"
	"nova/internal/testkit/steptest"
	"nova/prod/driver"
	"nova/prod/store"
	"nova/prod/store/azure"
	"nova/prod/store/gcs"
)

// A case draws a kind of store and its quirks, and then one operation after another. Each gets the reply of a map.
// After a fault it may get Unknown instead, unless it can be repeated and only one request was hit.
//
// Spec R15, SR21.
func TestSeedsOfAdapters(t *testing.T) {
	t.Setenv("GOOGLE_APPLICATION_CREDENTIALS", "")
	t.Setenv("AZURE_STORAGE_ACCOUNT", "account")
	t.Setenv("AZURE_STORAGE_KEY", "a2V5")
	coverage := steptest.Cover(t, partialEvents()...)
	rapid.Check(t, steptest.Property(func(c *steptest.Case) {
		s := newSeed(c, coverage)
		defer s.store.Endpoint().Close()
		watch := steptest.NewWatch(c, s.store, "requestCounts", "usualLatency", "clock", "Store.single", "Store.noCRC", "Store.settings", "Store.rules", "Store.versioning", "Habit",
			"Credentials.refusal", "Credentials.refusedAgain", "Credentials.pause") // It remembers loads that did not help.
		c.Steps = 45
		c.Step("read", 4, s.read)
		c.Step("list", 3, s.list)
		c.Step("create", 3, s.create)
		c.Step("delete", 1, s.delete)
		if s.isS3() {
			c.Step("upload", 2, s.upload)
			c.Step("list uploads", 1, s.findUploads)
		}
		c.Step("read the rules", 1, s.readRules)
		c.Run(func() {})
		_, err := s.withoutFault(core.List("st", "", "", 1)) // Only an answer ends the report of refused credentials.
		s.must(err)
		watch.CheckAsNew(s.store)
	}))
}

var seedKeys = []string{"data/x/1", "data/x/10", "data/x/2", "data/a%2Fb +&?#/é~1@2", "data/x-1",
	keys.Slot("a", 1, 0), keys.Slot("a", 1, 1), keys.Slot("a", 2, 0), keys.Slot("a-b", 1, 0)}

var texts = []string{"abcdefghij", "abc", "a", ""}

// source is an object that no step changes.
var source = core.Obj{Store: "st", Key: "source"}

type seed struct {
	*steptest.Case
	*bucket
	config store.Config
	store  *store.Store
	root   string // of the store's keys
}

func newSeed(c *steptest.Case, coverage *steptest.Coverage) *seed {
	b := &bucket{has: map[quirk]bool{}, trace: c.Trace, objects: map[string]string{}, uploads: map[string]*upload{}}
	b.count = func(event string) { coverage.Event(c, event, true) }
	b.kind = steptest.Pick(c, "kind", plainS3, directoryS3, googleCloud, azureBlobs, plainS3)
	for _, q := range quirks {
		b.has[q] = steptest.Pick(c, string(q), false, true, false)
	}
	const url = "http://store.invalid"
	config := store.Config{URL: url, AccessKey: "key", SecretKey: "secret", Transport: b, Log: c.Logger()}
	config.AllowVersioning, config.AllowUnsafeLifecycle = c.Below("allows versioning", 3) == 2, c.Below("allows rules", 3) == 2
	config.InUse, config.SinglePut = c.Below("in use", 2) == 1, !b.isS3()
	config.Now = func() core.Ms { return core.Ms(time.Now().UnixMilli()) }
	s := &seed{Case: c, bucket: b, root: steptest.Pick(c, "prefix", "", "team/nova/")}
	var err error
	switch config.Prefix = s.root; b.kind {
	case googleCloud:
		config.Cloud, err = gcs.Connect(c.Context(), url, b)
	case azureBlobs:
		config.Cloud, err = azure.Connect(c.Context(), "", url, b)
	case plainS3, directoryS3:
		config.Region, config.KMSKey = steptest.Pick(c, "region", "", "eu-west-1"), steptest.Pick(c, "KMS key", "", "key")
	}
	s.must(err)
	s.config, b.kmsKey = config, config.KMSKey
	// These say how a store is reached, or belong to a cluster, which the seeds of prod/cluster and of the host have.
	steptest.Options(coverage, c, &config, "URL", "AccessKey", "SecretKey", "Credentials", "HostStyle", "FIPS", "DualStack", "RootCAs", "Dial",
		"Cluster", "Backend", "Renamed", "Spell")
	endpoint, err := store.Connect(config)
	s.must(err)
	s.store, err = endpoint.Store("st", store.Bucket{Name: "bucket", Express: b.kind == directoryS3})
	s.must(err)
	for _, key := range seedKeys {
		if steptest.Pick(c, "exists", true, false) {
			b.objects[s.root+key] = steptest.Pick(c, "text", texts...)
		}
	}
	if s.root != "" {
		b.objects["data/x/1"], b.objects["team/novel"] = "foreign", "foreign"
	}
	s.meetStore()
	return s
}

// meetStore reads and lists an object, as a process does when it looks for its cluster. It writes nothing, because
// some commands write without a probe.
func (s *seed) meetStore() {
	s.objects[s.root+source.Key] = texts[1]
	for _, op := range []core.Op{core.ReadTail(source, 1), core.List("st", source.Key, "", 1)} {
		_, err := s.withoutFault(op)
		s.must(err)
	}
}

func (s *seed) must(err error) {
	if err != nil {
		s.Fatal(err)
	}
}

func (s *seed) object() core.Obj {
	return core.Obj{Store: "st", Key: steptest.Pick(s.Case, "key", seedKeys...)}
}

func soon() core.Ms { return core.Ms(time.Now().Add(time.Minute).UnixMilli()) }

func bodyOf(text string) *driver.Body {
	return &driver.Body{N: int64(len(text)), Open: func() io.ReadCloser { return io.NopCloser(strings.NewReader(text)) }}
}

// withFault may spoil some requests of an operation. It returns the outcomes that this allows beside the right one.
func (s *seed) withFault(isRepeated bool, do func()) (allowed []core.Outcome) {
	s.fault, s.hits, s.spoiled, s.refusedCreate = "", 0, false, false
	if steptest.Pick(s.Case, "has a fault", false, true) {
		among := steptest.Pick(s.Case, "faults", partialFaults, faults)
		s.fault, s.skip, s.hits = steptest.Pick(s.Case, "fault", among...), steptest.Pick(s.Case, "after requests", 0, 0, 1, 2), steptest.Pick(s.Case, "for requests", math.MaxInt, 1)
	}
	if s.fault == failsBefore || s.fault == failsAfter {
		s.failure = steptest.Pick(s.Case, "failure", failures...)
	}
	if slices.Contains(partialFaults, s.fault) {
		s.partial = partial{steptest.Pick(s.Case, "blank body", blankBodies...), s.Below("has a length", 2) == 0, s.Below("place", 400)}
	}
	once := s.hits == 1
	do()
	switch {
	case !s.spoiled:
		return nil
	case s.fault == denied || s.fault == bucketIsGone:
		return []core.Outcome{core.Refused, core.Unknown} // The answer to a HEAD has no code.
	case once && isRepeated:
		return nil
	}
	return []core.Outcome{core.Unknown}
}

// expect requires a reply. It returns that, which a fault may have replaced.
func (s *seed) expect(op core.Op, want core.Reply, isRepeated bool, do func() (core.Reply, error)) (got core.Reply) {
	var err error
	allowed := s.withFault(isRepeated, func() { got, err = do() })
	switch {
	case slices.Contains(allowed, got.Outcome) && err == nil:
		s.Fatalf("a failure must have a cause: %s gets %s", op, got.Outcome)
	case !slices.Contains(allowed, got.Outcome) && !reflect.DeepEqual(got, want):
		s.Fatalf("a reply must be that of a map: %s gets %+v, %v; want %+v", op, got, err, want)
	}
	return got
}

// send is expect for Store.Do.
func (s *seed) send(op core.Op, body *driver.Body, want core.Reply) core.Reply {
	return s.expect(op, want, !op.Mutates() || op.Kind == core.KAbort, func() (core.Reply, error) { return s.store.Do(s.Context(), op, body) })
}

// write sends a request that creates an object unless one exists.
func (s *seed) write(op core.Op, body *driver.Body, text string) {
	before, after := maps.Clone(s.objects), maps.Clone(s.objects)
	want := core.Reply{Outcome: core.Exists}
	if _, exists := before[s.root+op.Key]; !exists {
		after[s.root+op.Key], want.Outcome = text, core.OK
	}
	got := s.send(op, body, want).Outcome
	applied, unapplied := maps.Equal(s.objects, after), maps.Equal(s.objects, before)
	if (got == core.Refused || !applied) && (got == core.OK || !unapplied) {
		s.Fatalf("an outcome must say what a write has done: %s gets %s, and leaves %q", op, got, s.objects)
	}
}

func (s *seed) create() {
	text := steptest.Pick(s.Case, "text", texts...)
	s.write(core.Create(s.object(), nil, soon()), bodyOf(text), text)
}

func (s *seed) read() {
	o := s.object()
	text, exists := s.objects[s.root+o.Key]
	size := int64(len(text))
	off, n := steptest.Pick(s.Case, "offset", 0, 2, size, size+1), steptest.Pick[int64](s.Case, "length", 3, 4, 100, 1)
	op := steptest.Pick(s.Case, "op", core.ReadRange(o, off, n), core.ReadTail(o, n), core.ReadRange(o, 0, -1), core.Stat(o))
	want := core.Reply{Size: size}
	switch {
	case !exists:
		want = core.Reply{Outcome: core.Absent}
	case op.Kind == core.KStat:
	case op.Len < 0:
		want.Val = text
	case op.Kind == core.KReadTail && size > 0:
		want.Val = text[max(size-n, 0):]
	case op.Kind == core.KReadRange && off < size:
		want.Val = text[off:min(off+n, size)]
	default:
		want = core.Reply{Outcome: core.OutOfRange}
	}
	if op.Kind != core.KReadRange || (op.Len > 0 && steptest.Pick(s.Case, "at once", true, false)) {
		s.send(op, nil, want)
		return
	}
	s.expect(op, want, false, func() (core.Reply, error) { // Its caller repeats a body that fails.
		body, reply, err := s.store.Open(s.Context(), o.Key, op.Off, op.Len)
		if reply.Outcome != core.OK {
			return reply, err
		}
		defer func() { _ = body.Close() }()
		val, err := io.ReadAll(body)
		if err != nil {
			return core.Reply{Outcome: core.Unknown}, err
		}
		return core.Reply{Size: reply.Size, Val: string(val)}, nil
	})
}

func (s *seed) list() {
	prefix := steptest.Pick(s.Case, "prefix", "data/x/", "", keys.SlotsPrefix, "data/x", "da", "none/")
	after, limit := steptest.Pick(s.Case, "after", append([]string{"", ""}, seedKeys...)...), steptest.Pick(s.Case, "limit", 1, 2, 100)
	var want core.Reply
	for _, key := range slices.Sorted(maps.Keys(s.objects)) {
		if own, isOwn := strings.CutPrefix(key, s.root); isOwn && strings.HasPrefix(own, prefix) && own > after {
			want.Items = append(want.Items, core.Item{Key: own, Size: int64(len(s.objects[key]))})
		}
	}
	want.Items, want.More = want.Items[:min(limit, len(want.Items))], len(want.Items) > limit
	if s.kind == directoryS3 && prefix == keys.SlotsPrefix && limit == 1 { // The search for a slot does not look further.
		want.More = len(want.Items) > 0
	}
	s.send(core.List("st", prefix, after, limit), nil, want)
}

func (s *seed) delete() {
	asked, left := rapid.SliceOfN(rapid.SampledFrom(seedKeys), 1, 3).Draw(s.T, "keys"), maps.Clone(s.objects)
	var replies []core.Reply
	var err error
	allowed := s.withFault(true, func() { replies, err = s.store.Delete(s.Context(), asked) })
	for i, key := range asked {
		_, stays := s.objects[s.root+key]
		excused := slices.Contains(allowed, replies[i].Outcome) && err != nil
		if !excused && (replies[i].Outcome != core.OK || stays) {
			s.Fatalf("each key of a deletion must get its own outcome: %s gets %s, and stays: %t; %v", key, replies[i].Outcome, stays, err)
		}
		if !stays {
			delete(left, s.root+key)
		}
	}
	if !maps.Equal(left, s.objects) {
		s.Fatalf("a deletion must take only its keys: %q leaves %q", asked, s.objects)
	}
}

// upload begins one, and then completes it, aborts it or leaves it.
func (s *seed) upload() {
	o := s.object()
	begun := s.send(core.CreateUpload(o, soon()), nil, core.Reply{Val: fmt.Sprint("u", s.begun+1)})
	var err error
	if begun.Outcome != core.OK {
		begun, err = s.withoutFault(core.CreateUpload(o, soon()))
		s.must(err)
	}
	tags := []string{"part1", "part2"}
	copied := core.Piece{Kind: core.Range, From: source, Len: int64(len(texts[1]))}
	second := steptest.Pick(s.Case, "second part", core.CopyPart(o, begun.Val, 2, copied, soon()), core.UploadPart(o, begun.Val, 2, nil, soon()))
	for i, op := range []core.Op{core.UploadPart(o, begun.Val, 1, nil, soon()), second} {
		if s.send(op, bodyOf(texts[i]), core.Reply{Val: tags[i]}).Outcome != core.OK {
			s.hits = 0
			_, err = s.store.Do(s.Context(), op, bodyOf(texts[i]))
			s.must(err)
		}
	}
	switch steptest.Pick(s.Case, "end", "complete", "leave", "abort") {
	case "complete":
		if steptest.Pick(s.Case, "another process has deleted the key", true, false) {
			delete(s.objects, s.root+o.Key)
		}
		s.write(core.Complete(o, begun.Val, tags, soon()), nil, texts[0]+texts[1])
	case "abort":
		if s.send(core.Abort(o, begun.Val), nil, core.Reply{}).Outcome == core.OK {
			s.send(core.Complete(o, begun.Val, tags, soon()), nil, core.Reply{Outcome: core.Absent})
		}
	}
}

func (s *seed) withoutFault(op core.Op) (core.Reply, error) {
	s.hits = 0
	return s.store.Do(s.Context(), op, nil)
}

// findUploads lists those of one key, or all. Only the latter may be incomplete, and must then say so.
func (s *seed) findUploads() {
	for len(s.uploads) < 3 && steptest.Pick(s.Case, "another process has left one", true, false, true) {
		_, err := s.withoutFault(core.CreateUpload(s.object(), soon()))
		s.must(err)
	}
	for range 3 { // Few of the faults concern a listing.
		s.findUploadsOnce()
	}
}

func (s *seed) findUploadsOnce() {
	op, ofAll := core.ListUploads(s.object()), steptest.Pick(s.Case, "all", false, true)
	var want core.Reply
	for _, id := range slices.Sorted(maps.Keys(s.uploads)) {
		if key := strings.TrimPrefix(s.uploads[id].key, s.root); ofAll || key == op.Key {
			want.Items = append(want.Items, core.Item{Key: key, Upload: id})
		}
	}
	s.expect(op, want, !ofAll, func() (got core.Reply, err error) {
		if !ofAll {
			got, err = s.store.Do(s.Context(), op, nil)
		} else if more, err := s.store.Uploads(s.Context(), func(it core.Item) { got.Items = append(got.Items, it) }); more || err != nil {
			return core.Reply{Outcome: core.Unknown}, cmp.Or(err, io.ErrUnexpectedEOF)
		}
		slices.SortFunc(got.Items, func(a, b core.Item) int { return strings.Compare(a.Upload, b.Upload) })
		return got, err
	})
}

// readRules reads new settings, and then the same ones under faults, which must leave the verdict as it is.
func (s *seed) readRules() {
	s.expires, s.hits = steptest.Pick(s.Case, "a rule expires objects", true, false), 0
	s.versioned, s.expiresVersions = s.kind == plainS3 && s.Below("versioned", 3) < 2, s.Below("a rule expires versions", 2) == 1
	read := func() {
		_, err := s.store.Dangers(s.Context())
		v := s.store.Verdict()
		ofVersions := slices.ContainsFunc(v.Dangers, func(text string) bool { return strings.HasPrefix(text, "versioning") })
		ofOthers := slices.ContainsFunc(v.Dangers, func(text string) bool { return !strings.HasPrefix(text, "versioning") })
		if ofOthers != s.expires || ofVersions != s.isCostly() {
			s.Fatalf("only the bucket's own settings may decide its verdict: it is unsafe: %t, and costly: %t, and has %+v; %v", s.expires, s.isCostly(), v, err)
		}
	}
	read()
	for range 4 {
		s.withFault(true, read)
	}
	if s.kind != plainS3 {
		return
	}
	s.hits, s.versioned, s.hidesRules = 0, !s.versioned, true // Versioning is then judged by the rules that were last seen.
	read()
	if err := s.store.CheckNew(s.Context(), format.Cluster{ID: "new"}); err == nil && !s.config.AllowUnsafeLifecycle {
		s.Fatalf("a new cluster must refuse rules that it may not read")
	}
	s.hidesRules = false
	err := s.store.CheckNew(s.Context(), format.Cluster{ID: "new"})
	if unfit := s.isCostly() || (s.expires && !s.config.AllowUnsafeLifecycle); (err != nil) != unfit {
		s.Fatalf("a new cluster must refuse exactly the settings that no option allows: %t, %v", unfit, err)
	}
}

func (s *seed) isCostly() bool { return s.versioned && !s.expiresVersions && !s.config.AllowVersioning }
