package client_test

import (
	"cmp"
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"net/http"
	"net/http/httptest"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"pgregory.net/rapid"

	"nova/internal/retry"
	"nova/internal/testkit/memfs"
	"nova/internal/testkit/steptest"
	"nova/prod/client"
	"nova/prod/s2"
)

// A worker reads many streams from a model of its servers, which is cheap and has faults that a cluster seldom shows:
// lost or missing records, tails that fall, and streams that hang or are refused. Each record is delivered in order, or
// is in a true notice. That happens within seconds, whatever other streams do, and a failing stream is asked ever less often.
func TestSeedsOfDeliveries(t *testing.T) {
	coverage := steptest.Cover(t, "a run without Follow fails", "a failed stream is read again", workerPassesDamage, workerWaitsAtDamage)
	rapid.Check(t, steptest.Property(func(c *steptest.Case) {
		s := &modelSeed{Case: c, coverage: coverage, disk: memfs.New(1 << 20), live: map[string]*version{}, generation: 1, saved: progress{}}
		s.unlisted, s.ended, s.listedIn = map[string]bool{}, map[uint32]bool{}, map[idInGeneration]bool{}
		s.deliveredAfter = map[string]int{}
		c.Steps, s.latency = 36, steptest.Pick(c, "latency", time.Millisecond, 90*time.Millisecond)
		s.names = []string{"s/a", "s/b", "t/a", "s/c", "t/b"}[:steptest.Pick(c, "streams", 3, 1, 5)]
		s.servers = steptest.Pick(c, "servers", "new", "old,new", "down,new")
		c.Step("append", 6, func() { s.append(steptest.Pick(c, "stream", s.names...)) })
		c.Pauses(8, 6*time.Second, 100*time.Millisecond, 2*time.Second, 12*time.Second, 40*time.Second)
		c.Step("remove records", 3, s.removeRecords)
		c.WaitingStep("restart", 1, func() { s.restart(c.Below("follows", 3) < 2, steptest.Pick(c, "prefix", "", "", "s/")) })
		if c.Below("faults", 3) > 0 {
			c.Step("spoil streams", 1, s.spoilStreams)
			c.Step("damage a delivered record", 2, s.damageDelivered)
			c.Step("fail one read", 1, func() { s.grownStream().failsOnce = true })
			c.Step("outage", 1, func() {
				s.outageEnds = time.Now().Add(steptest.Pick(c, "for", 3*time.Second, 30*time.Second, 70*time.Second))
			})
			c.Step("fail the program", 1, func() { s.failing = steptest.Pick(c, "in", "Handle", "Flush") })
		}
		if copies := c.Below("restores", 3); copies > 0 {
			c.Step("restore", 2, func() { s.restore(copies == 2) })
			c.Step("lose what is unlisted", copies-1, s.loseUnlisted)
		}
		s.append(s.names[0])
		s.removeRecords()
		s.restart(c.Below("follows", 3) < 2, "")
		c.Run(s.checkDelivered)
		s.end()
	}))
}

// modelSeed is the servers of a worker, and what that has done. The case's mutex guards it.
type modelSeed struct {
	*steptest.Case
	coverage *steptest.Coverage
	names    []string
	servers  string
	latency  time.Duration

	live, copied     map[string]*version // by name
	history          []*version          // those that a restore has replaced, or a user deleted
	lastID, copiedID int
	clock            uint64 // gives each record a timestamp of its own
	generation       uint32
	copiedIn         uint32 // the generation of copied
	restores         int
	ended            map[uint32]bool // generations; one can begin again
	listedIn         map[idInGeneration]bool
	rolledBack       bool
	cluster          string
	listRefusal      error
	outageEnds       time.Time
	hangEnds         time.Time // of the last read that hangs
	heldUntil        time.Time // the worker may have been kept from all streams

	disk     *memfs.Disk
	stop     func()
	run      *modelRun
	saved    progress
	initial  map[string]uint64 // the tails of the first list, by id
	unlisted map[string]bool
	failing  string // the function of the worker that fails next

	deliveredAfter map[string]int // by id: so many restores preceded the last delivery
}

type idInGeneration struct {
	id         string
	generation uint32
}

// version is a stream in one generation.
type version struct {
	s2.StreamTail
	timestamps      []uint64
	first, listed   uint64
	listedAsCurrent uint64 // the tail in the last list of a run without Follow
	lost            *s2.LostRange
	deleted         bool
	trouble         s2.Code // of reads
	failsOnce       bool    // the next read meets the shortest of outages
	damage          damage
	changed         time.Time
}

const hanging s2.Code = "hangs"

func (s *modelSeed) append(name string) {
	v := s.live[name]
	if v == nil {
		s.lastID, s.clock = s.lastID+1, s.clock+1
		v = &version{StreamTail: s2.StreamTail{ID: fmt.Sprint(s.lastID), StreamInfo: s2.StreamInfo{Name: name, CreatedAt: time.Unix(int64(s.clock), 0)}}}
		s.live[name] = v
	}
	for range steptest.Pick(s.Case, "records", 3, 1, 7, 0) {
		s.clock++
		v.timestamps = append(slices.Clip(v.timestamps), s.clock)
	}
	v.listed, v.changed = max(v.listed, uint64(max(0, len(v.timestamps)-steptest.Pick(s.Case, "unlisted", 0, 0, 2)))), time.Now()
}

// grownStream appends to a stream, so that what follows meets unread records.
func (s *modelSeed) grownStream() *version {
	name := steptest.Pick(s.Case, "stream", s.names...)
	s.append(name)
	return s.live[name]
}

func (s *modelSeed) removeRecords() {
	v := s.grownStream()
	end := uint64(len(v.timestamps) - s.Below("records left", len(v.timestamps)+1))
	switch by := steptest.Pick(s.Case, "by", "trim", "loss", "deletion"); {
	case by == "deletion":
		v.deleted, s.history = true, append(s.history, v)
		delete(s.live, v.Name)
	case by == "loss" && v.lost == nil && end >= v.first+2:
		v.lost = &s2.LostRange{First: end - 2, Last: end - 1}
		v.first = steptest.Pick(s.Case, "first", v.first, end-2)
	default:
		v.first = max(v.first, end)
	}
}

func (s *modelSeed) spoilStreams() {
	trouble := steptest.Pick(s.Case, "trouble", hanging, "", s2.CodeUnavailable, s2.CodeRateLimited, s2.CodePermissionDenied)
	for _, name := range s.names[:1+s.Below("further streams", len(s.names))] {
		s.append(name)
		s.live[name].trouble = trouble
	}
}

func cloneVersions(all map[string]*version) map[string]*version {
	clones := map[string]*version{}
	for name, v := range all {
		clones[name] = new(*v)
	}
	return clones
}

// restore begins a generation whose tails may have fallen. With copies, it takes one and goes back to it by turns. The
// generation then follows the copy's, or is the copy's as after a disk's snapshot, and so can repeat or fall.
func (s *modelSeed) restore(withCopies bool) {
	if withCopies && s.copied == nil {
		s.copied, s.copiedID, s.copiedIn = cloneVersions(s.live), s.lastID, s.generation
		return
	}
	s.history, s.live = slices.AppendSeq(s.history, maps.Values(s.live)), cloneVersions(s.live)
	s.ended[s.generation] = true
	s.generation++
	s.restores++
	if withCopies {
		s.live, s.lastID, s.rolledBack = cloneVersions(s.copied), s.copiedID, true
		s.generation = s.copiedIn + uint32(s.Below("generations after the copy's", 2))
		if s.Below("the copy is kept", 2) == 0 {
			s.copied = nil
		}
	}
	fall := steptest.Pick[uint64](s.Case, "the tails fall by", 0, 0, 2)
	for _, v := range s.live {
		v.listed -= min(v.listed, fall)
		v.damage.isHarmless, v.damage.mustCompare = false, !s.ended[s.generation]
	}
	s.hold(5 * time.Second) // The reads of the last list fail.
	for range s.Below("appends", 3) {
		s.grownStream()
	}
}

// loseUnlisted gives other records the numbers from the listed tails on. After a fall, or in a run without Follow,
// the worker may have had those. The generation then has a second history, as after a disk's snapshot.
func (s *modelSeed) loseUnlisted() {
	for _, name := range s.names {
		if v := s.live[name]; v != nil && v.lost == nil && v.first <= v.listed && v.listed < uint64(len(v.timestamps)) {
			s.history, s.rolledBack = append(s.history, new(*v)), true
			s.ended[s.generation] = s.ended[s.generation] || v.listed < v.listedAsCurrent
			v.timestamps = v.timestamps[:v.listed]
			v.damage.isHarmless = false // The worker may have to read the stream again.
			s.append(name)
		}
	}
}

func (s *modelSeed) hold(d time.Duration) { s.heldUntil = latest(s.heldUntil, time.Now().Add(d)) }

func latest(times ...time.Time) time.Time { return slices.MaxFunc(times, time.Time.Compare) }

// end removes all faults, and then gives a following worker a cause to stop.
func (s *modelSeed) end() {
	if !s.currentRun().Follow {
		s.restart(true, "")
	}
	time.Sleep(steptest.Pick(s.Case, "the faults last", 70*time.Second, 0))
	s.Locked(func() { s.append("s/last") })
	s.observe(3)
	s.Locked(func() {
		for _, v := range s.live {
			v.trouble, v.listed, v.changed = "", uint64(len(v.timestamps)), time.Now()
			if !v.damage.isHarmless {
				v.damage = damage{}
			}
		}
		s.outageEnds, s.failing = time.Now(), ""
	})
	s.observe(12)
	last, code := s.currentRun(), steptest.Pick(s.Case, "at last", "", s2.CodeAuthn, s2.CodePermissionDenied, s2.CodeBasinNotFound)
	s.Locked(func() {
		s.cluster = "another "
		if code != "" {
			s.listRefusal = s2.Errorf(code, "no")
		}
	})
	time.Sleep(10 * time.Second)
	s.stop()
	if !s2.HasCode(last.err, code) && !errors.Is(last.err, client.ErrOtherCluster) {
		s.Errorf("a worker must stop where waiting cannot help: after %q it ends with %v", code, last.err)
	}
}

func (s *modelSeed) observe(rounds int) {
	for range rounds {
		time.Sleep(5 * time.Second)
		synctest.Wait()
		s.Locked(s.checkDelivered)
	}
}

func (s *modelSeed) currentRun() (r *modelRun) {
	s.Locked(func() { r = s.run })
	return r
}

// RoundTrip answers as the servers would.
func (r *modelRun) RoundTrip(request *http.Request) (*http.Response, error) {
	r.Trace(request.URL.Path)
	if err := retry.Sleep(request.Context(), r.latency); err != nil {
		return nil, err
	}
	media, answer := s2.Protobuf, r.read
	if request.URL.Path == "/v1/streams" {
		media, answer = s2.JSON, r.list
	}
	r.Lock()
	body, err := answer(request)
	r.Unlock()
	w, status := httptest.NewRecorder(), http.StatusOK
	if s2.HasCode(err, hanging) {
		return frozenServer{}.RoundTrip(request)
	} else if err != nil {
		status, body = s2.EncodeError(err)
	}
	w.Header().Set("Content-Type", media.ContentType())
	w.WriteHeader(status)
	_, err = w.Write(body)
	return w.Result(), err
}

func (r *modelRun) outage(request *http.Request) error {
	if time.Now().Before(r.outageEnds) {
		r.hold(time.Second)
		r.metOutage = true
	} else if request.URL.Host != "down" {
		return nil
	}
	return s2.Errorf(s2.CodeUnavailable, "down")
}

func (r *modelRun) list(request *http.Request) ([]byte, error) {
	if err := cmp.Or(r.outage(request), r.listRefusal); err != nil {
		return nil, err
	}
	if request.URL.Host == "old" {
		return nil, s2.CheckConditions(request, "prefix", "start_after", "limit")
	}
	prefix, after := request.FormValue("prefix"), request.FormValue("start_after")
	page := s2.TailList{ListOrigin: s2.ListOrigin{Cluster: r.cluster + "cluster", Generation: r.generation, Scope: "below " + prefix}}
	for _, name := range slices.Sorted(maps.Keys(r.live)) {
		if !strings.HasPrefix(name, prefix) || name <= after {
			continue
		}
		if fmt.Sprint(len(page.Streams)) == request.FormValue("limit") {
			page.HasMore = true
			break
		}
		v := *r.live[name]
		if request.FormValue("tails") == string(s2.CurrentTails) {
			v.listed = uint64(len(v.timestamps))
			r.live[name].listedAsCurrent = v.listed
		}
		if v.listed > 0 {
			v.MinTail, v.LastTimestamp = &v.listed, v.timestamps[v.listed-1]
		}
		if v.listed == v.damage.seqNum+1 { // The list has that record's timestamp.
			r.live[name].damage.mustCompare = false
		}
		if v.listed == uint64(len(r.passed[v.ID])) && v.beginsWith(r.passed[v.ID]) { // The list confirms the position, so no read is repeated.
			key := fmt.Sprint(v.ID, " ", r.generation)
			r.retries[key] = retried{excuses: r.retries[key].excuses}
		}
		r.listedIn[idInGeneration{v.ID, r.generation}] = true
		page.Streams, r.listed[v.ID] = append(page.Streams, v.StreamTail), v.listed
	}
	r.hasListed = true
	return json.Marshal(page)
}

func (r *modelRun) read(request *http.Request) ([]byte, error) {
	v := r.live[strings.TrimSuffix(strings.TrimPrefix(request.URL.Path, "/v1/streams/"), "/records")]
	id, generation := request.Header.Get("If-Match"), request.Header.Get(s2.GenerationHeader)
	ask, err := s2.ParseRead(request.URL.Query())
	switch err = cmp.Or(err, r.outage(request)); {
	case err != nil:
	case generation != "" && generation != fmt.Sprint(r.generation):
		r.hold(0)
		err = s2.Errorf(s2.CodeBadHeader, "another generation")
	case v == nil || (id != "" && id != v.ID):
		return nil, s2.Errorf(s2.CodeStreamNotFound, "deleted")
	case v.trouble != "":
		err = s2.Errorf(v.trouble, "trouble")
	case v.failsOnce:
		v.failsOnce, err = false, s2.Errorf(s2.CodeUnavailable, "for a moment")
	case ask.Start >= uint64(max(len(v.timestamps), len(r.passed[id]))): // The list is from before a restore.
		err = &s2.OutOfRange{Tail: s2.Position{SeqNum: uint64(len(v.timestamps))}}
	case v.isDamaged(max(ask.Start, v.first)):
		err = v.damage.refusal()
		r.coverage.Event(r.Case, workerWaitsAtDamage, v.damage.mustCompare && ask.Start+1 == uint64(len(r.passed[id])))
	case r.isFollowUp(id):
	case ask.Start < uint64(len(r.passed[id])) && *ask.Count > 1 && v.needsSecondRead(r.passed[id]): // That one counts.
		r.excuseUnnoticeableRestore(v, ask.Start)
		return v.read(ask)
	}
	if r.noteAnswer(id, generation, request.URL.Host, err); err != nil {
		return nil, err
	}
	r.excuseUnnoticeableRestore(v, ask.Start)
	return v.read(ask)
}

// needsSecondRead reports whether a read from the last delivered record gives none after it, and shows no difference.
func (v *version) needsSecondRead(passed []uint64) bool {
	last, tail := uint64(len(passed)-1), uint64(len(v.timestamps))
	isLost := func(n uint64) bool { return v.lost != nil && v.lost.First <= n && n <= v.lost.Last }
	isSame := v.first <= last && last < tail && v.timestamps[last] == passed[last]
	isTrimmed := last < tail && tail <= v.first
	return isTrimmed || isLost(max(last, v.first)) || (isSame && (isLost(last+1) || v.isDamaged(last+1) || last+1 == tail))
}

func (v *version) read(ask s2.Read) ([]byte, error) {
	tail, batch := s2.Position{SeqNum: uint64(len(v.timestamps))}, s2.ReadBatch{}
	if ask.Start >= tail.SeqNum {
		return nil, &s2.OutOfRange{Tail: tail}
	}
	for n := max(ask.Start, v.first); n < tail.SeqNum && uint64(len(batch.Records)) < *ask.Count; n++ {
		if isLost := v.lost != nil && v.lost.First <= n && n <= v.lost.Last; isLost && batch.Records == nil {
			return nil, &s2.Error{Status: http.StatusGone, Code: s2.CodeLost, Lost: v.lost}
		} else if isLost || v.isDamaged(n) {
			break
		}
		batch.Records = append(batch.Records, s2.SequencedRecord{Position: s2.Position{SeqNum: n, Timestamp: v.timestamps[n]}})
	}
	if batch.Records == nil {
		batch.Tail = &tail
	}
	return batch.Encode(s2.Encoding{Media: s2.Protobuf}), nil
}
