package transfer

import (
	"context"
	"fmt"
	"reflect"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"pgregory.net/rapid"

	"nova/internal/testkit/steptest"
	"nova/prod/client"
	"nova/prod/s2"
)

// Users change two servers between the runs of nova copy, which meet a fault at any request. No run harms either
// server, one that reports no problem has copied everything, and one without an obstacle reports none.
func TestSeedsOfTransfers(t *testing.T) {
	coverage := steptest.Cover(t)
	rapid.Check(t, steptest.Property(func(c *steptest.Case) {
		const denied = s2.CodePermissionDenied
		s := &copySeed{Case: c, coverage: coverage, diverged: map[Name]bool{}}
		s.source = newPeer(steptest.Pick(c, "the source refuses", rule{}, rule{}, rule{}, rule{"POST ", denied}, rule{"/basins/", denied}))
		s.target = newPeer(steptest.Pick(c, "the target refuses", rule{}, rule{}, rule{fmt.Sprint(veryLong), s2.CodeInvalid},
			rule{"express", s2.CodeInvalid}, rule{"infinite", s2.CodeInvalid}, rule{"/basins/", denied}, rule{"GET /v1/streams ", denied}))
		s.configureBasin(s.source, seedNames[c.Below("basin", 3)].Basin)
		s.append(s.source, seedNames[0])
		for range 6 {
			for range 1 + c.Below("changes", 5) {
				s.change(steptest.Pick(c, "stream", seedNames[0], seedNames[0], seedNames[1], seedNames[2]))
			}
			s.copy()
		}
		s.copyBesideATrim()
		s.copyOntoSimilar()
	}))
}

const veryLong = foreverSecs + 1

var seedNames = []Name{{basin, "a"}, {basin, "ab"}, {"other-basin", "a"}}

type copySeed struct {
	*steptest.Case
	coverage       *steptest.Coverage
	source, target *peer
	written        uint64
	diverged       map[Name]bool // the target may have something else than the source's records
}

func (s *copySeed) drawConfig() s2.StreamConfig {
	if steptest.Pick(s.Case, "defaults", false, true) {
		return s2.StreamConfig{}
	}
	c := keeping(steptest.Pick[uint64](s.Case, "age", 20, 0, 900, veryLong), steptest.Pick[uint64](s.Case, "on empty", 5, 0, 60, veryLong))
	c.StorageClass = new(steptest.Pick(s.Case, "class", s2.Standard, s2.Express))
	c.Timestamping = &s2.Timestamping{Mode: new(steptest.Pick(s.Case, "mode", s2.ClientPrefer, s2.Arrival, s2.ClientRequire))}
	c.Timestamping.Uncapped = new(steptest.Pick(s.Case, "uncapped", false, true))
	return c
}

func (s *copySeed) configureBasin(p *peer, name string) {
	time.Sleep(p.DeleteAfter)
	config := s2.BasinConfig{DefaultStreamConfig: new(s.drawConfig()), CreateStreamOnRead: steptest.Pick(s.Case, "creates", false, true)}
	if steptest.Pick(s.Case, "encrypts", false, false, true) {
		config.StreamCipher = new(s2.AES256GCM)
	}
	_, _, err := p.EnsureBasin(s.Context(), name, s2.EnsureBasin{Config: &config, RemovesCipher: true})
	must(s, err)
}

// open creates a stream unless it exists.
func (s *copySeed) open(p *peer, name Name) *client.Stream {
	if _, err := p.BasinConfig(s.Context(), name.Basin); err != nil {
		s.configureBasin(p, name.Basin)
	}
	stream := p.direct.client(steptest.Pick[byte](s.Case, "key", 1, 1, 1, 2)).Stream(name.Basin, name.Stream)
	if _, err := stream.Config(s.Context()); err != nil {
		must(s, stream.Create(s.Context(), s.drawConfig()))
	}
	info, err := describe(s.Context(), p.direct.client(0), name)
	if must(s, err); info.Cipher == nil {
		return stream.WithoutKey()
	}
	return stream
}

func (s *copySeed) append(p *peer, name Name) {
	stream := s.open(p, name)
	tail, err := stream.Tail(s.Context())
	must(s, err)
	for i := range uint64(1 + s.Below("records", 3)) {
		s.written++
		r := client.Text(fmt.Sprint(s.written))
		switch steptest.Pick(s.Case, "record", "short", "long", "trim", "fence") {
		case "long":
			r.Body, r.Headers = slices.Repeat([]byte("x"), 2500), []s2.Header{{Name: []byte("n"), Value: r.Body}}
		case "trim":
			end := tail.SeqNum + i + 1
			r.Record = s2.Command{Name: s2.Trim, First: steptest.Pick(s.Case, "below", end/2, end, 1, end+5)}.Record()
		case "fence":
			r.Record = s2.Command{Name: s2.Fence, Token: steptest.Pick(s.Case, "token", "x", "")}.Record()
		}
		r.Timestamp = new(steptest.Pick(s.Case, "timestamp", s.written, 1, 1<<42))
		_, err := stream.Append(s.Context(), client.Batch{Records: []client.Record{r}})
		must(s, err)
	}
}

func (s *copySeed) change(name Name) {
	p := s.source
	if steptest.Pick(s.Case, "at the target", false, false, true) {
		p = s.target
	}
	switch steptest.Pick(s.Case, "change", "append", "append", "configure", "append", "basin", "delete", "lose", "delete basin") {
	case "append":
		s.append(p, name)
		s.diverged[name] = s.diverged[name] || p == s.target
	case "configure":
		_, err := s.open(p, name).Configure(s.Context(), patchTo(s.drawConfig()))
		must(s, err)
	case "basin":
		s.configureBasin(p, name.Basin)
	case "delete":
		must(s, s.open(p, name).Delete(s.Context()))
		s.diverged[name] = true
	case "lose":
		s.source.lost = steptest.Pick(s.Case, "lost", [][2]uint64{{1, 2}, {4, 4}}, nil, [][2]uint64{{0, 0}})
	case "delete basin":
		_ = p.DeleteBasin(s.Context(), seedNames[2].Basin) // It need not exist.
		s.diverged[seedNames[2]] = true
	}
}

// copyRun is one run, and what it has reported.
type copyRun struct {
	Copier
	key         byte
	clean       bool // it exits with 0
	undisturbed bool // no fault or refusal may fail it
}

func (s *copySeed) copy() {
	time.Sleep(steptest.Pick(s.Case, "pause", time.Minute, 0))
	ctx, interrupt := context.WithCancel(s.Context())
	defer interrupt()
	fault, r := drawFault(s.Case, interrupt), &copyRun{key: steptest.Pick[byte](s.Case, "with key", 1, 0, 1, 2)}
	s.source.link.fault, s.target.link.fault = fault, fault
	r.Source = func(string) (*client.Client, error) { return s.source.link.client(r.key), nil }
	r.Target = func(string) (*client.Client, error) { return s.target.link.client(r.key), nil }
	r.Parallel, r.HasKey, r.Quick = 1+s.Below("parallel", 2), r.key != 0, steptest.Pick(s.Case, "quick", false, false, true)
	must(s, r.Retention.Set(steptest.Pick(s.Case, "retention", retentionNames...)))
	var mu sync.Mutex
	var said string
	r.Report = func(text string) {
		mu.Lock()
		defer mu.Unlock()
		said += text + "\n"
	}
	var originals, earlier []streamState
	var basins []*s2.BasinConfig
	for _, name := range seedNames {
		originals, earlier = append(originals, s.source.state(s.Case, name)), append(earlier, s.target.state(s.Case, name))
		basins = append(basins, s.basinOf(s.target, name))
	}
	var err error
	asked := steptest.Pick(s.Case, "copy", Name{}, seedNames[0], Name{Basin: basin}, Name{Basin: seedNames[2].Basin})
	if asked == (Name{Basin: basin}) {
		r.Prefix = steptest.Pick(s.Case, "prefix", "", "ab")
	}
	steptest.Options(s.coverage, s.Case, &r.Copier)
	if asked == (Name{}) {
		err = r.All(ctx)
	} else {
		err = r.Copy(ctx, asked, asked)
	}
	s.Logf("the run ends with %v: %s\n%s", err, &r.Progress, said)
	r.clean = err == nil && r.Progress.Problems.Load() == 0
	limit := s.target.link.refuses
	r.undisturbed = !fault.mayFail() && s.source.link.refuses.code == "" && limit.code != s2.CodePermissionDenied &&
		limit.part != "infinite"

	hasObstacle, surplus := false, false
	for i, name := range seedNames {
		from, before, after := originals[i], earlier[i], s.target.state(s.Case, name)
		s.Logf("%s\nsource %v\nbefore %v\nafter  %v", name, from, before, after)
		isAsked := asked == Name{} || asked == name || (asked == Name{Basin: name.Basin} && strings.HasPrefix(name.Stream, r.Prefix))
		if !reflect.DeepEqual(from, s.source.state(s.Case, name)) || (!isAsked || !from.exists) && !reflect.DeepEqual(before, after) {
			s.Fatalf("the run has changed %s at the source, or unasked at the target", name)
		}
		if !isAsked {
			continue
		}
		original, result := s.basinOf(s.source, name), s.basinOf(s.target, name)
		s.judgeBasin(r, original, basins[i], result, name.Basin == basin && !earlier[0].exists && !earlier[1].exists, asked == name)
		hasObstacle = hasObstacle || original == nil && asked != Name{} || asked != name && !reflect.DeepEqual(original, result)
		surplus = surplus || before.exists && !from.exists
		if !from.exists {
			hasObstacle = hasObstacle || asked == name
			continue
		}
		s.diverged[name] = s.diverged[name] && before.tail > 0 || s.source.lost != nil
		s.judgeHarm(r, from, before, after)
		fits := !s.diverged[name] && canResume(r, from, before, result)
		hasObstacle = hasObstacle || !fits
		if r.clean || fits && r.undisturbed {
			s.judgeWhole(r, name, from, before, after)
		}
	}
	if r.undisturbed && (!hasObstacle && !r.clean || r.clean && surplus && !strings.Contains(said, "only the target has")) {
		s.Fatal("a run fails without an obstacle, or does not name what only the target has")
	}
}

func (s *copySeed) basinOf(p *peer, name Name) *s2.BasinConfig {
	if config, err := p.BasinConfig(s.Context(), name.Basin); err == nil {
		return &config
	}
	return nil
}

func (s *copySeed) judgeBasin(r *copyRun, from, before, after *s2.BasinConfig, unused, oneStream bool) {
	switch {
	case before != nil && !unused && !reflect.DeepEqual(before, after):
		s.Fatalf("the settings of a basin in use have changed from %+v to %+v", before, after)
	case !r.clean || !r.undisturbed || from == nil || oneStream:
	case after == nil || from.CreateStreamOnRead != after.CreateStreamOnRead || (from.StreamCipher == nil) != (after.StreamCipher == nil):
		s.Fatalf("the basin %+v is copied as %+v", from, after)
	}
}

// canResume reports whether the ciphers and the key fit, and whether an earlier copy shares a record with its source.
func canResume(r *copyRun, from, before streamState, in *s2.BasinConfig) bool {
	for _, record := range from.records {
		if record.key != 0 && record.key != r.key {
			return false
		}
	}
	for _, record := range before.records {
		if record.key != 0 && record.key != r.key {
			return false
		}
	}
	encrypts := before.encrypted || !before.exists && in != nil && in.StreamCipher != nil
	return in != nil && encrypts == from.encrypted && (r.HasKey || !encrypts) && (before.tail == 0 || from.first < before.tail)
}

func (s *copySeed) isLost(n uint64) bool {
	return slices.ContainsFunc(s.source.lost, func(lost [2]uint64) bool { return lost[0] <= n && n <= lost[1] })
}

// compares reports whether a run must have compared a record that the target had.
func (s *copySeed) compares(r *copyRun, n uint64, from, before streamState) bool {
	return !s.isLost(n) && (n+1 == before.tail || !r.Quick && !from.encrypted) &&
		(from.records[n].key == 0 || from.records[n].key == r.key)
}

// longer takes ages of which 0 is for ever.
func longer(a, b uint64) uint64 { return max(a-1, b-1) + 1 }

// judgeHarm has what holds however a run ends.
func (s *copySeed) judgeHarm(r *copyRun, from, before, after streamState) {
	isOther := before.tail > from.tail
	for n, had := range before.records {
		original, exists := from.records[n]
		isOther = isOther || had.isData && (exists && had != original && s.compares(r, n, from, before) ||
			from.first >= before.tail && from.tail > before.tail && !from.encrypted)
		if exists && after.records[n] != had {
			s.Fatalf("the target has lost record %d", n)
		}
	}
	if isOther && (r.clean || !reflect.DeepEqual(before, after)) {
		s.Fatal("a stream with other records is changed, or counts as a copy")
	}
	for n := before.tail; n < after.tail; n++ {
		got, want := after.records[n], from.records[n]
		if isGone := n < from.first || s.isLost(n); isGone && got.isData || !isGone && (got.text != want.text || got.key != want.key) {
			s.Fatalf("record %d is copied as %+v, want %+v", n, got, want)
		}
	}
	if before.exists && (!after.exists || r.Retention != OfSource && longer(before.age, after.age) != after.age) {
		s.Fatal("the target keeps less than it did")
	}
	if before.tail < after.tail && after.tail < from.tail && from.onEmpty == 5 && after.onEmpty == 5 && r.Retention != OfTarget {
		s.Fatal("delete-on-empty may take an unfinished copy")
	}
}

func (s *copySeed) judgeWhole(r *copyRun, name Name, from, before, after streamState) {
	knowsToken := !s.diverged[name] && (before.tail == 0 || s.source.link.refuses.code == "")
	if !after.exists || after.tail != from.tail || knowsToken && after.token != from.token {
		s.Fatalf("the copy of %s has another tail or fencing token", name)
	}
	for n, want := range from.records {
		if (n >= before.tail || s.compares(r, n, from, before)) && after.records[n] != want {
			s.Fatalf("the copy of %s lacks record %d", name, n)
		}
	}
	want, own := from.settings, before.settings
	if !before.exists {
		own = settingsOf(defaultsOf(*s.basinOf(s.target, name)))
	} else if from.onEmpty > 0 && own.onEmpty == from.onEmpty+postponedSecs {
		own.onEmpty = from.onEmpty
	}
	if r.Retention == OfTarget {
		want.age, want.onEmpty = own.age, own.onEmpty
	} else if r.Retention == Longer && before.exists {
		want.age, want.onEmpty = longer(want.age, own.age), longer(want.onEmpty, own.onEmpty)
	}
	got := after.settings
	if s.target.link.refuses.code == s2.CodeInvalid { // What it may refuse may be substituted.
		for _, c := range []*settings{&got, &want} {
			c.age, c.onEmpty, c.class = c.age%veryLong, c.onEmpty%veryLong, s2.Standard
		}
	}
	if got != want {
		s.Fatalf("the copy of %s has the settings %+v, want %+v", name, got, want)
	}
}

// copyBesideATrim resumes a copy whose source is trimmed after any request. A run reports the records that this costs
// the target, and keeps a fencing token whose record is gone.
func (s *copySeed) copyBesideATrim() {
	name, source, target := seedNames[0], newPeer(rule{}), newPeer(rule{})
	stream := source.direct.client(0).Stream(basin, name.Stream)
	must(s, stream.Create(s.Context(), s2.StreamConfig{}))
	for range 3 {
		fence := s2.Command{Name: s2.Fence, Token: steptest.Pick(s.Case, "token", "x", "")}
		ack, err := stream.Append(s.Context(), client.Batch{Records: []client.Record{{Record: fence.Record()}, client.Text("a")}})
		must(s, err)
		below, before := ack.End.SeqNum+1-uint64(s.Below("kept", 3)), target.state(s.Case, name)
		source.link.fault = &linkFault{part: "GET /v1/streams/", how: "meanwhile"}
		source.link.fault.meanwhile = func() { _ = stream.Trim(s.Context(), below) } // The direct link does not fail.
		source.link.fault.left.Store(int64(s.Below("after request", 4)))
		c := s.copyStream(source, target, name)
		after, isClean := target.state(s.Case, name), c.Progress.Problems.Load() == 0
		hasGap := before.records[before.tail-1].isData && c.Progress.Skipped.Load() > 0
		if isClean && (hasGap || after.tail < ack.End.SeqNum) || after.tail > before.tail && after.token != fence.Token {
			s.Fatalf("the copy of %v goes from %v to %v; clean: %t", source.state(s.Case, name), before, after, isClean)
		}
	}
}

// copyOntoSimilar resumes a copy whose target may differ from its source in one part of one record.
func (s *copySeed) copyOntoSimilar() {
	name, source, target := seedNames[0], newPeer(rule{}), newPeer(rule{})
	record := func(timestamp uint64, header, value, body string) client.Record {
		r := client.Text(body)
		r.Timestamp, r.Headers = &timestamp, []s2.Header{{Name: []byte(header), Value: []byte(value)}}
		return r
	}
	originals := slices.Repeat([]client.Record{record(1, "n", "v", "b")}, 3)
	similar := slices.Clone(originals[s.Below("lacks", 3):])
	similar[s.Below("differs at", len(similar))] = steptest.Pick(s.Case, "in",
		record(2, "n", "v", "b"), record(1, "?", "v", "b"), record(1, "n", "?", "b"), record(1, "n", "v", "?"), originals[0])
	for p, records := range map[*peer][]client.Record{source: originals, target: similar} {
		stream := p.direct.client(0).Stream(basin, name.Stream)
		must(s, stream.Create(s.Context(), keeping(0, 0)))
		_, err := stream.Append(s.Context(), client.Batch{Records: records})
		must(s, err)
	}
	before, isClean := target.state(s.Case, name), s.copyStream(source, target, name).Progress.Problems.Load() == 0
	after := target.state(s.Case, name)
	if isClean != reflect.DeepEqual(similar, originals[:len(similar)]) || !isClean && !reflect.DeepEqual(before, after) {
		s.Fatalf("the copy of %v goes from %v to %v; clean: %t", source.state(s.Case, name), before, after, isClean)
	}
}

func (s *copySeed) copyStream(source, target *peer, name Name) *Copier {
	c := &Copier{Parallel: 1, Report: func(text string) { s.Log(text) }}
	c.Source = func(string) (*client.Client, error) { return source.link.client(0), nil }
	c.Target = func(string) (*client.Client, error) { return target.link.client(0), nil }
	must(s, c.Copy(s.Context(), name, name))
	return c
}

// Two addresses are of one server if they have the same host and port, however those are spelled.
func TestSeedsOfAddresses(t *testing.T) {
	hosts := [][]string{{"127.0.0.1", "", "localhost", "0.0.0.0", "[::1]"}, {"a.invalid", "A.invalid", "http://a.invalid"}, {"b.invalid"}}
	rapid.Check(t, func(t *rapid.T) {
		draw := func() (address string, server int) {
			server = rapid.IntRange(0, 2*len(hosts)-1).Draw(t, "server")
			host := rapid.SampledFrom(hosts[server/2]).Draw(t, "host")
			return fmt.Sprint(rapid.SampledFrom([]string{"", "ftp://bad,"}).Draw(t, "beside"), host, ":", 7070+server%2), server
		}
		a, first := draw()
		b, second := draw()
		if SameServer(a, b) != (first == second) {
			t.Fatalf("%q and %q: want %t", a, b, first == second)
		}
	})
}
