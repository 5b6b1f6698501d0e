package streams

import (
	"flag"
	"fmt"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"nova/core"
	"nova/core/keys"
	"nova/internal/testkit/tier"
	"nova/prod/admin"
	"nova/prod/admin/verify"
	"nova/prod/api"
	"nova/prod/auditor"
	"nova/prod/cluster"
	"nova/prod/s2"
)

var emptyStreams = flag.Int("empty-streams", 40, "streams of TestEmptyStreamsLeaveNothing")

func onEmpty(secs uint64) s2.StreamConfig {
	return s2.StreamConfig{DeleteOnEmpty: &s2.DeleteOnEmpty{MinAgeSecs: secs}}
}

func (f *fleet) audit() {
	auditor, err := auditor.Start(f.cluster, auditor.Config{ID: "a"})
	must(f.t, err)
	f.t.Cleanup(auditor.Kill)
}

// awaitNoRows waits until no key has one of the prefixes.
func (f *fleet) awaitNoRows(prefixes ...string) {
	f.t.Helper()
	deadline := time.Now().Add(3*time.Minute + time.Duration(*emptyStreams)*100*time.Millisecond)
	for len(prefixes) > 0 {
		n, err := f.cluster.Count(f.t.Context(), prefixes[0], keys.PrefixEnd(prefixes[0]))
		switch {
		case err == nil && n == 0:
			prefixes = prefixes[1:]
		case time.Now().After(deadline):
			f.t.Fatalf("%d rows are left under %s (error: %v)", n, prefixes[0], err)
		default:
			time.Sleep(100 * time.Millisecond)
		}
	}
}

func patchStream(t *testing.T, s *Service, name string, p s2.StreamPatch) (s2.StreamConfig, error) {
	return s.ChangeStream(t.Context(), api.Address{Basin: basinName, Stream: name}, func(c s2.StreamConfig) (s2.StreamConfig, error) { return p.Apply(c), nil })
}

// Half of the streams have a living leader, and half a dead one.
func TestEmptyStreamsLeaveNothing(t *testing.T) {
	tier.Long(t)
	synctest.Test(t, testEmptyStreamsLeaveNothing)
}
func testEmptyStreamsLeaveNothing(t *testing.T) {
	f := newFleet(t, func(d *core.Dials) { *d = cluster.Brisk() }) // Production's graces would take a day.
	living, _ := f.service("living")
	dying, star := f.service("dying")
	config := onEmpty(1)
	config.RetentionPolicy = &s2.RetentionPolicy{AgeSecs: 2}
	_, _, err := living.EnsureBasin(t.Context(), basinName, s2.EnsureBasin{Config: &s2.BasinConfig{DefaultStreamConfig: &config, CreateStreamOnAppend: true}})
	must(t, err)
	const writers = 32
	var all sync.WaitGroup
	for w := range writers {
		all.Go(func() {
			for i := w; i < *emptyStreams; i += writers {
				if err := f.appendByName([]*Service{living, dying}[i%2], fmt.Sprint("s", i)); err != nil {
					t.Errorf("stream %d: %v", i, err)
				}
			}
		})
	}
	all.Wait()
	star.Kill()
	f.audit()
	f.awaitNoRows("stream/", "due/retention/", "due/denorm/", "due/gc/", "due/orphan/", "due/reap/", "due/trimcheck/", "due/teardown/",
		"name/", "writer/", "trim/", "ref/", "empty/", "sched/", "park/")
	for deadline := time.Now().Add(3 * time.Minute); ; time.Sleep(time.Second) { // The dead star's fences go last.
		v, err := admin.Verify(t.Context(), f.cluster, verify.Options{})
		if err == nil && v.OK && v.Standing.Objects+v.Standing.Uploads == 0 {
			break
		}
		if time.Now().After(deadline) {
			t.Fatalf("the buckets are not empty: %+v, %v", v, err)
		}
	}
	kinds := map[string]int{}
	_, err = f.cluster.Rows(t.Context(), 0, "a", "~", func(r core.Row) error {
		kind, _, _ := strings.Cut(r.Key, "/")
		kinds[kind]++
		return nil
	})
	must(t, err)
	t.Logf("after %d streams the cluster's own rows are left: %v", *emptyStreams, kinds)
}

// appendByName appends a record, and retries as a client does.
func (f *fleet) appendByName(s *Service, name string) error {
	for try := 0; ; try++ {
		stream, err := s.Open(f.t.Context(), api.Address{Basin: basinName, Stream: name}, api.ToAppend)
		if err == nil {
			_, err = f.append(stream, text("x"))
			stream.Close()
		}
		if code := said(err); try == 20 || code != s2.CodeHotServer && code != s2.CodeOther {
			return err
		}
	}
}

func TestDeleteOnEmptyFollowsTheCurrentConfiguration(t *testing.T) {
	synctest.Test(t, testDeleteOnEmptyFollowsTheCurrentConfiguration)
}

func testDeleteOnEmptyFollowsTheCurrentConfiguration(t *testing.T) {
	f := newFleet(t)
	s, _ := f.service("one")
	_, _, err := s.EnsureBasin(t.Context(), basinName, s2.EnsureBasin{Config: &s2.BasinConfig{DefaultStreamConfig: new(onEmpty(1)), CreateStreamOnAppend: true}})
	must(t, err)
	for name, ages := range map[string][2]uint64{"stays/lifted": {1, 0}, "stays/raised": {1, 3600}, "goes/set": {0, 1}, "goes/lowered": {3600, 1}} {
		f.create(s, name, onEmpty(ages[0]))
		_, err := patchStream(t, s, name, s2.StreamPatch{DeleteOnEmpty: s2.To(s2.DeleteOnEmptyPatch{MinAgeSecs: s2.To(ages[1])})})
		must(t, err)
	}
	f.create(s, "stays/zero", onEmpty(0))
	f.create(s, "stays/successor", onEmpty(1))
	must(t, s.DeleteStream(t.Context(), api.Address{Basin: basinName, Stream: "stays/successor"}, ""))
	f.create(s, "stays/successor", onEmpty(0))
	must(t, f.appendByName(s, "stays/full"))
	session := f.open(s, "goes/trimmed", api.ToAppend)
	f.mustAppend(session, text("x"), s2.AppendRecord{Record: s2.Command{Name: s2.Trim, First: 2}.Record()})
	f.create(s, "goes/last", onEmpty(2))

	f.audit()
	f.awaitNoRows(keys.Name(basinName, "goes/"))
	if list, err := s.ListStreams(t.Context(), basinName, s2.List{Limit: 100}); err != nil || len(list.Streams) != 5 {
		t.Errorf("streams left: %v, %v; want the five under stays/", list.Streams, err)
	}
	if _, err := f.append(session, text("late")); said(err) != s2.CodeHotServer {
		t.Errorf("an append to the deleted stream: %v; want a retry, which creates it again", err)
	}
	must(t, f.appendByName(s, "goes/trimmed"))
}

// A change that is overtaken by another sets all that it names, and nothing else.
func TestAnOvertakenChangeSetsWhatItNames(t *testing.T) {
	synctest.Test(t, testAnOvertakenChangeSetsWhatItNames)
}

func testAnOvertakenChangeSetsWhatItNames(t *testing.T) {
	f := newFleet(t)
	s, _ := f.service("a")
	f.create(s, "s", s2.StreamConfig{StorageClass: new(s2.Standard)})
	at, overtaken := api.Address{Basin: basinName, Stream: "s"}, false
	got, err := s.ChangeStream(t.Context(), at, func(c s2.StreamConfig) (s2.StreamConfig, error) {
		if !overtaken {
			overtaken = true
			_, err := s.ChangeStream(t.Context(), at, func(c s2.StreamConfig) (s2.StreamConfig, error) {
				c.StorageClass, c.DeleteOnEmpty = new(s2.Express), &s2.DeleteOnEmpty{MinAgeSecs: 900}
				return c, nil
			})
			must(t, err)
		}
		c.StorageClass, c.RetentionPolicy = new(s2.Standard), &s2.RetentionPolicy{AgeSecs: 60}
		return c, nil
	})
	if err != nil || *got.StorageClass != s2.Standard || got.RetentionPolicy.AgeSecs != 60 || got.DeleteOnEmpty.MinAgeSecs != 900 {
		t.Errorf("class %v, %+v, %+v: %v", *got.StorageClass, got.RetentionPolicy, got.DeleteOnEmpty, err)
	}
}
