package streams

import (
	"errors"
	"fmt"
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"nova/core"
	"nova/core/serve"
	"nova/prod/access/tenant"
	"nova/prod/api"
	"nova/prod/s2"
	"nova/prod/star/ingest"
	"nova/prod/star/records"
)

func (f *fleet) eventually(what string, holds func() bool) {
	f.t.Helper()
	for deadline := time.Now().Add(2 * time.Minute); !holds(); time.Sleep(20 * time.Millisecond) {
		if time.Now().After(deadline) {
			f.t.Fatalf("timeout: %s", what)
		}
	}
}

func isRateLimited(err error) bool {
	var coded *s2.Error
	return errors.As(err, &coded) && coded.Code == s2.CodeRateLimited
}

func trimRecord(first uint64) s2.AppendRecord {
	return s2.AppendRecord{Record: s2.Command{Name: s2.Trim, First: first}.Record()}
}

func TestBackPressureKeepsAReserve(t *testing.T) { synctest.Test(t, testBackPressureKeepsAReserve) }
func testBackPressureKeepsAReserve(t *testing.T) {
	f := newFleet(t)
	s, _ := f.service("a")
	fill := func(p int64) {
		f.stores.SetPercentFull(p)
		f.eventually("the sample arrives", func() bool { return s.Session.Pressure().Space().InUse == p<<20 })
	}
	f.create(s, "kept", s2.StreamConfig{})
	f.create(s, "deleted", s2.StreamConfig{})
	stream := f.open(s, "kept", api.ToAppend)

	fill(core.RefuseCreates)
	if _, err := s.CreateStream(t.Context(), basinName, s2.CreateStream{Stream: "new"}, ""); !isRateLimited(err) {
		t.Errorf("create: %v", err)
	}
	if _, made, err := s.EnsureStream(t.Context(), api.Address{Basin: basinName, Stream: "kept"}, s2.StreamConfig{}); err != nil || made != api.Noop {
		t.Errorf("ensure a stream that exists: %v, %v", made, err)
	}
	f.mustAppend(stream, text("a"))
	brief := s2.TokenInfo{ID: "brief", ExpiresAt: new(time.Now().Add(24 * time.Hour))}
	_, byTenant := s.IssueToken(t.Context(), brief, api.Rights{Tenant: &tenant.ID{Basin: basinName}})
	_, byAdministrator := s.IssueToken(t.Context(), brief, api.Rights{})
	if !isRateLimited(byTenant) || byAdministrator != nil {
		t.Errorf("a token for a day: a tenant gets %v, and an administrator %v", byTenant, byAdministrator)
	}

	fill(core.RefuseAppends)
	if _, err := f.append(stream, trimRecord(1), text("refused")); !isRateLimited(err) {
		t.Errorf("append: %v", err)
	}
	if got := f.read(f.open(s, "kept", api.ToRead), 0); !slices.Equal(got, []string{"a"}) {
		t.Errorf("read %q", got)
	}
	f.mustAppend(stream, trimRecord(1))
	if err := s.DeleteStream(t.Context(), api.Address{Basin: basinName, Stream: "deleted"}, ""); err != nil {
		t.Error(err)
	}

	fill(core.RefuseAppends - 1)
	if ack := f.mustAppend(stream, text("b")); ack.Start.SeqNum != 2 {
		t.Errorf("the refused append took numbers: the next is at %d", ack.Start.SeqNum)
	}
}

func TestAppendsDoNotQueueBehindSlowLookups(t *testing.T) {
	synctest.Test(t, testAppendsDoNotQueueBehindSlowLookups)
}

func testAppendsDoNotQueueBehindSlowLookups(t *testing.T) {
	f := newFleet(t)
	a, _ := f.service("a")
	b, _ := f.service("b")
	f.create(a, "s", s2.StreamConfig{})
	b.Limits.Overload = 3
	var ends []func()
	for range b.Limits.Overload + 1 {
		end, err := b.beginLookup(tenant.ID{Basin: basinName})
		must(t, err)
		ends = append(ends, end)
	}
	if _, err := b.Open(t.Context(), api.Address{Basin: basinName, Stream: "absent"}, api.ToAppend); isRateLimited(err) {
		t.Error("a burst alone counts as an overload")
	}
	time.Sleep(600*time.Millisecond + changeRequests*b.Session.UnloadedStoreLatency())
	ends[0]()
	if _, err := b.Open(t.Context(), api.Address{Basin: basinName, Stream: "s"}, api.ToAppend); !isRateLimited(err) {
		t.Errorf("behind many slow lookups: %v", err)
	}
	ends[1]()
	f.mustAppend(f.open(b, "s", api.ToAppend), text("a"))
}

// A reader without a leader sees a slot before its append is answered. So an append that finds its
// stream deleted must not be told that it had no effect while there may be such readers.
//
// Spec C19.
func TestAnAppendThatMeetsADeletionWhileEtcdIsFull(t *testing.T) {
	synctest.Test(t, testAnAppendThatMeetsADeletionWhileEtcdIsFull)
}

func testAnAppendThatMeetsADeletionWhileEtcdIsFull(t *testing.T) {
	f := newFleet(t)
	a, _ := f.service("a")
	b, _ := f.service("b")
	f.create(a, "s", s2.StreamConfig{})
	open := f.open(a, "s", api.ToAppend).(*stream)
	f.mustAppend(open, text("a"))
	if err := b.DeleteStream(t.Context(), api.Address{Basin: basinName, Stream: "s"}, ""); err != nil {
		t.Fatal(err)
	}
	pending, err := open.star.Appender(open.known.id).Add(t.Context(), ingest.Batch{Records: []s2.SequencedRecord{{Record: text("b").Record}}})
	if err != nil {
		t.Fatal(err)
	}
	if _, err := a.await(t.Context(), pending); records.Reason(err) != serve.Deleted {
		t.Errorf("with room in etcd: %v", err)
	}
	a.Session.Pressure().NoteFull()
	_, err = a.await(t.Context(), pending)
	if !s2.Undecided(open.tell(err, api.ToAppend, "append to")) {
		t.Errorf("with etcd full: %v", err)
	}
}

// Under etcd's space alarm every acknowledged record can be read: also one that is not absorbed,
// after its star has died, through a star that cannot open the stream.
func TestReadsWorkWhileEtcdIsFull(t *testing.T) { synctest.Test(t, testReadsWorkWhileEtcdIsFull) }
func testReadsWorkWhileEtcdIsFull(t *testing.T) {
	f := newFleet(t, func(d *core.Dials) { d.AbsorbEvery = 600_000 })
	a, star := f.service("a")
	b, _ := f.service("b")
	f.create(a, "s", s2.StreamConfig{})
	f.create(a, "empty", s2.StreamConfig{})
	var want []string
	for i := range f.cluster.Dials.SettleBatch + 5 { // One batch is absorbed.
		want = append(want, fmt.Sprint(i))
		f.mustAppend(f.open(a, "s", api.ToAppend), text(want[i]))
	}
	f.stores.SetNoSpace(true)
	f.eventually("the alarm is seen", a.Session.Pressure().Full)
	for _, s := range []*Service{a, b} {
		if got := f.read(f.open(s, "s", api.ToRead), 0); !slices.Equal(got, want) {
			t.Errorf("read %q", got)
		}
		if got := f.read(f.open(s, "empty", api.ToRead), 0); len(got) > 0 {
			t.Errorf("read %q", got)
		}
		if _, err := f.append(f.open(s, "s", api.ToAppend), text("refused")); !isRateLimited(err) {
			t.Errorf("append: %v", err)
		}
		star.Kill()
	}
	f.stores.SetNoSpace(false)
	f.eventually("appends resume", func() bool {
		stream, err := b.Open(t.Context(), api.Address{Basin: basinName, Stream: "s"}, api.ToAppend)
		if err != nil {
			return false
		}
		ack, err := f.append(stream, text("next"))
		if err == nil && ack.Start.SeqNum != uint64(len(want)) {
			t.Errorf("the next record is %d", ack.Start.SeqNum)
		}
		return err == nil
	})
}
