package datadir

import (
	"errors"
	"fmt"
	"net/url"
	"strings"
	"testing"
	"time"

	"go.etcd.io/etcd/api/v3/v3rpc/rpctypes"
	clientv3 "go.etcd.io/etcd/client/v3"
	"go.uber.org/zap"

	"nova/core/backup"
	"nova/core/keys"
	"nova/internal/testkit/tier"
)

func must(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

func smallEtcd(t *testing.T) EtcdConfig {
	return EtcdConfig{Dir: t.TempDir(), Listen: url.URL{Scheme: "http", Host: "127.0.0.1:0"}, QuotaBytes: 8 << 20, History: 10 * time.Second, NoFsync: true}
}

// stepped is an etcd whose rounds of maintenance a test runs, on a clock of its own.
type stepped struct {
	*maintenance
	t    *testing.T
	etcd *Etcd
	now  time.Time
}

func newStepped(t *testing.T) *stepped { return newSteppedWith(t, smallEtcd(t)) }

func newSteppedWith(t *testing.T, c EtcdConfig) *stepped {
	t.Parallel()
	e, err := launch(t.Context(), c)
	must(t, err)
	t.Cleanup(e.Close)
	return &stepped{e.newMaintenance(c), t, e, time.Now()}
}

func (s *stepped) pass(d time.Duration) {
	for end := s.now.Add(d); s.now.Before(end); s.now = s.now.Add(maintainEvery) {
		must(s.t, s.round(s.t.Context(), s.now))
	}
}

// fill writes history for a percentage of the quota, or until a write fails.
func fill(t *testing.T, e *Etcd, percent int64) error {
	file, client := e.server.Server.Backend(), e.NewClient()
	const row = 16 << 10 // with its key
	for written := int64(0); 100*written < percent*e.server.Config().QuotaBackendBytes; written += row {
		if _, err := client.Put(t.Context(), "nova/filler", strings.Repeat("x", row-100)); err != nil {
			return err
		}
		if written%(64*row) == 0 {
			file.ForceCommit()
		}
	}
	file.ForceCommit()
	return nil
}

// awaitRoom waits until etcd takes a write, and is mostly empty.
func awaitRoom(t *testing.T, e *Etcd, meanwhile func()) {
	t.Helper()
	for deadline := time.Now().Add(time.Minute); ; time.Sleep(50 * time.Millisecond) {
		_, err := e.NewClient().Put(t.Context(), "nova/room", "")
		inUse := e.server.Server.Backend().SizeInUse()
		if err == nil && inUse < e.server.Config().QuotaBackendBytes/4 {
			return
		}
		if time.Now().After(deadline) {
			t.Fatalf("%d bytes are in use, and a write gets %v", inUse, err)
		}
		meanwhile()
	}
}

func (s *stepped) put(key string) (revision int64) {
	reply, err := s.client.Put(s.t.Context(), key, "")
	must(s.t, err)
	return reply.Header.Revision
}

func (s *stepped) wantKept(revision int64, kept bool) {
	s.t.Helper()
	_, err := s.client.Get(s.t.Context(), "any", clientv3.WithRev(revision))
	if kept && err != nil || !kept && !errors.Is(err, rpctypes.ErrCompacted) {
		s.t.Fatalf("reading revision %d: %v; want it kept: %v", revision, err, kept)
	}
}

func TestHistoryIsKeptForItsTimeAndForReads(t *testing.T) {
	s := newStepped(t)
	unread, read := s.put("nova/a"), s.put("nova/b")
	s.put("nova/c")
	_, err := s.client.Get(t.Context(), "nova/a", clientv3.WithRange("nova/z"), clientv3.WithRev(read), clientv3.WithLimit(1))
	must(t, err)
	unpinned := time.Now().Add(pinFor)
	s.pass(s.config.History)
	s.wantKept(unread, true)
	s.pass(time.Minute)
	s.wantKept(unread, false)
	s.wantKept(read, true)
	s.pass(unpinned.Sub(s.now) + s.config.History)
	s.wantKept(read, false)
}

func TestSpaceIsFreedWhileEtcdRuns(t *testing.T) {
	for _, percent := range []int64{55, 72, 84, 200} {
		t.Run(fmt.Sprint(percent, " percent"), func(t *testing.T) {
			s := newStepped(t)
			if err := fill(t, s.etcd, percent); errors.Is(err, rpctypes.ErrNoSpace) != (percent > 100) {
				t.Fatal(err)
			}
			s.pass(2 * leastHistory)
			s.wantKept(2, false)
			awaitRoom(t, s.etcd, func() { s.pass(maintainEvery) })
		})
	}
}

func TestAFileFullOfRowsIsNotDefragmentedAgainAndAgain(t *testing.T) {
	tier.Long(t)
	s := newStepped(t)
	for i := range 800 {
		_, err := s.client.Put(t.Context(), fmt.Sprint("nova/", i), strings.Repeat("x", 8000))
		must(t, err)
	}
	times := map[time.Time]bool{}
	for range 20 {
		s.put("nova/a")
		s.pass(maintainEvery)
		times[s.defragmented] = true
	}
	if delete(times, time.Time{}); len(times) < 1 || len(times) > 10 {
		t.Errorf("it was defragmented %d times", len(times))
	}
}

// TestTheEmbeddedEtcdRecognisesABackup in prod/meta/etcd shows that a backup sends such requests.
func TestABackupIsSparedInAFullEtcd(t *testing.T) {
	stamp := []clientv3.Op{clientv3.OpPut("nova/"+keys.ChangePrefix+keys.StampKey, ""), clientv3.OpPut("nova/"+keys.StampKey, "")}
	readRevision := []clientv3.Op{clientv3.OpDelete("nova/" + string(revisionKey))}
	for name, c := range map[string]struct {
		begin  []clientv3.Op
		remote bool
	}{"in the process": {stamp, false}, "by a command": {stamp, true}, "without a stamp": {readRevision, false}} {
		t.Run(name, func(t *testing.T) {
			s, ctx := newStepped(t), t.Context()
			client := s.client
			if c.remote {
				remote, err := clientv3.New(clientv3.Config{Endpoints: []string{s.etcd.Addr()}, Logger: zap.NewNop()})
				must(t, err)
				defer func() { _ = remote.Close() }()
				client = remote
			}
			older := s.put("nova/a")
			s.put("nova/b")
			began, err := client.Txn(ctx).Then(c.begin...).Commit()
			must(t, err)
			if err := fill(t, s.etcd, 200); !errors.Is(err, rpctypes.ErrNoSpace) {
				t.Fatal(err)
			}
			for _, page := range [][2]string{{backup.FirstKey, "b"}, {"b", backup.EndKey}} {
				s.pass(2 * s.config.History)
				s.wantKept(older, false)
				_, err := client.Get(ctx, "nova/"+page[0], clientv3.WithRange("nova/"+page[1]), clientv3.WithRev(began.Header.Revision))
				must(t, err)
			}
			s.pass(max(time.Since(s.now), 0) + 2*pinAtEnd)
			s.wantKept(began.Header.Revision, false)
			awaitRoom(t, s.etcd, func() { s.pass(maintainEvery) })
		})
	}
}

func TestAStartFreesSpace(t *testing.T) {
	tier.Long(t)
	for _, percent := range []int64{84, 200} {
		c := smallEtcd(t)
		e, err := launch(t.Context(), c)
		must(t, err)
		if err := fill(t, e, percent); errors.Is(err, rpctypes.ErrNoSpace) != (percent > 100) {
			t.Fatal(err)
		}
		e.Close()
		e, err = StartEtcd(t.Context(), c)
		must(t, err)
		if _, err := e.NewClient().Get(t.Context(), "any", clientv3.WithRev(2)); !errors.Is(err, rpctypes.ErrCompacted) {
			t.Errorf("after %d%%, reading the history gets %v", percent, err)
		}
		awaitRoom(t, e, func() {})
		e.Close()
	}
}

func TestABackupOfSeveralPartsMayReadItsLastPageAgain(t *testing.T) {
	c := smallEtcd(t)
	c.QuotaBytes = 64 << 20 // Each commit between the puts may copy the large rows before it.
	s, ctx := newSteppedWith(t, c), t.Context()
	for i := range 10 {
		_, err := s.client.Put(ctx, fmt.Sprint("nova/", i), strings.Repeat("x", 512<<10))
		must(t, err)
	}
	began, err := s.client.Txn(ctx).Then(clientv3.OpDelete("nova/" + string(revisionKey))).Commit()
	must(t, err)
	before, revision := time.Now(), began.Header.Revision
	_, err = s.client.Get(ctx, "nova/", clientv3.WithRange("nova/"+backup.EndKey), clientv3.WithRev(revision))
	must(t, err)
	if pinned := s.pins.oldest(before.Add(pinFor), 0); pinned != revision {
		t.Errorf("revision %d is pinned during a slow PUT, want %d", pinned, revision)
	}
	if pinned := s.pins.oldest(time.Now().Add(2*pinFor), 0); pinned == revision {
		t.Error("the pin does not end")
	}
}
