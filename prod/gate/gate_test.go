package gate

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"log/slog"
	"math"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"nova/core"
	"nova/core/format"
	"nova/core/keys"
	"nova/prod/driver"
)

// rig is a gate before an etcd and two standard buckets, with a driver that passes it.
type rig struct {
	*testing.T
	*Gate
	etcd    *etcd
	buckets [2]*bucket
	driver  *driver.Driver
}

func wallClock() core.Ms { return core.Ms(time.Now().UnixMilli()) }

func clusterRow() string {
	m := format.Membership{Cluster: format.Cluster{ID: "id"}, Stores: []core.Store{"a", "b"}}
	m.Agreement = format.AgreementOf(new(core.SpecDials()))
	m.Upgrade.To = format.Newest()
	return m.Encode()
}

// withGate runs a test in fake time. before may prepare the stores.
func withGate(t *testing.T, before, test func(*rig)) {
	synctest.Test(t, func(t *testing.T) {
		r := &rig{T: t, etcd: &etcd{rows: map[string]core.Row{}}}
		r.etcd.connection.Store(1)
		r.buckets = [2]*bucket{{objects: map[string]string{}}, {objects: map[string]string{}}}
		r.write(core.Put(keys.ClusterKey, clusterRow()), core.Put(keys.GenerationKey, format.EncodeGeneration(1, format.Newest())))
		if before != nil {
			before(r)
		}
		r.must(r.open(r.config()))
		test(r)
	})
}

// open opens the gate and its driver until the test ends.
func (r *rig) open(c Config) (err error) {
	if r.Gate, err = Open(r.Context(), c); err != nil {
		return err
	}
	r.Cleanup(r.Close)
	session, err := r.Database().Session(1000, r.Gate.Log)
	r.must(err)
	r.driver, err = driver.New(driver.Options{
		Dials: r.Env.Dials, Meta: session, Stores: r.Stores, Now: wallClock, Log: r.Gate.Log, Interceptor: r.Gate,
	})
	r.must(err)
	r.Cleanup(r.driver.Close)
	return nil
}

func (r *rig) config() Config {
	env := core.Env{Dials: core.SpecDials(), Generation: 1}
	env.Dials.BackupEvery, env.Stores.ByClass[core.Standard] = 60_000, []core.Store{"a", "b"}
	return Config{
		Running: func() string { return "" }, Latency: func() time.Duration { return 0 },
		Env: env, ClusterID: "id", Meta: r.etcd, Now: wallClock, Log: slog.New(slog.NewTextHandler(bugLog{r.T}, nil)),
		Stores: map[core.Store]driver.ObjectStore{"a": r.buckets[0], "b": r.buckets[1]},
	}
}

// bugLog fails the test if the gate reports a bug of its own, or damage that the test has not done.
type bugLog struct{ t *testing.T }

func (l bugLog) Write(line []byte) (int, error) {
	if bytes.Contains(line, []byte("this is a bug")) || bytes.Contains(line, []byte("unfinished start is damaged")) {
		l.t.Errorf("%s", line)
	}
	return len(line), nil
}

func (r *rig) must(err error) {
	r.Helper()
	if err != nil {
		r.Fatal(err)
	}
}

// write writes to etcd as another process does.
func (r *rig) write(writes ...core.Write) {
	_, err := r.etcd.Txn(r.Context(), writes)
	r.must(err)
}

// change sends a transaction that the change log needs, and requires an outcome.
func (r *rig) change(basin string, want core.Outcome) {
	r.Helper()
	r.expect(core.Txn(core.Put(keys.Basin(basin), "")), want)
}

func (r *rig) expect(op core.Op, want core.Outcome) {
	r.Helper()
	if got := r.driver.Do(r.Context(), op).Outcome; got != want {
		r.Errorf("%v: %v, want %v", op, got, want)
	}
}

func (r *rig) expectErr(want error) {
	r.Helper()
	if err := r.Err(); !errors.Is(err, want) {
		r.Errorf("the gate says %v, want %v", err, want)
	}
}

func (r *rig) has(key string) bool { return r.etcd.snapshot()[key].Rev != 0 }

func (r *rig) setAll(flag func(*bucket) *atomic.Bool, to bool) {
	for _, b := range r.buckets {
		flag(b).Store(to)
	}
}

func unavailable(b *bucket) *atomic.Bool   { return &b.unavailable }
func refusesWrites(b *bucket) *atomic.Bool { return &b.refusesWrites }

func TestEveryAcknowledgedChangeIsInTheLog(t *testing.T) {
	withGate(t, nil, func(r *rig) {
		r.buckets[0].unavailable.Store(true) // One bucket is enough.
		var all sync.WaitGroup
		for i := range 50 {
			all.Go(func() {
				time.Sleep(time.Duration(i) * time.Millisecond)
				name := fmt.Sprintf("b%02d", i)
				if r.change(name, core.OK); !r.buckets[1].holds(keys.Basin(name)) {
					r.Errorf("%s is acknowledged, and not in the log", name)
				}
			})
		}
		all.Wait()
	})
}

func TestALoggedRowIsReadWithoutAFlush(t *testing.T) {
	withGate(t, nil, func(r *rig) {
		r.change("logged", core.OK)
		r.setAll(refusesWrites, true)
		r.change("unlogged", core.Unknown) // So any further flush fails.
		r.expect(core.Get(keys.Basin("logged")), core.OK)
	})
}

func TestNothingIsWrittenBeforeTheFirstCheck(t *testing.T) {
	withGate(t, func(r *rig) { r.setAll(unavailable, true) }, func(r *rig) {
		r.expectErr(errUnchecked)
		r.expect(core.Get(keys.GenerationKey), core.OK)
		if r.expect(core.Txn(core.Put("other", "")), core.Unknown); r.has("other") {
			r.Error("an unchecked etcd was written to")
		}
		r.setAll(unavailable, false)
		r.change("b", core.OK)
		r.expectErr(nil)
	})
}

func TestAReconnectionDropsMachinesAndChecksAgain(t *testing.T) {
	for _, setBack := range []bool{false, true} {
		withGate(t, nil, func(r *rig) {
			machine, done := r.ForMachine(r.Context())
			defer done()
			old := r.etcd.snapshot()
			r.change("b", core.OK)
			synctest.Wait()
			if setBack {
				r.etcd.replace(old)
			}
			r.etcd.connection.Add(1)
			r.driver.Do(r.Context(), core.Txn(core.Put("first", "")))
			if !errors.Is(context.Cause(machine), ErrReconnected) || setBack && r.has("first") {
				r.Errorf("the machine ends with %v; written: %v", context.Cause(machine), r.has("first"))
			}
			synctest.Wait()
			if !setBack {
				r.change("c", core.OK)
				return
			}
			r.expectErr(ErrSetBack)
			if _, err := Open(r.Context(), r.config()); !errors.Is(err, ErrSetBack) {
				r.Errorf("another process opens with %v", err)
			}
		})
	}
}

// A snapshot that lacks no logged change is accepted, and gives its later revisions out again.
func TestAChangeAtARepeatedRevisionIsLogged(t *testing.T) {
	withGate(t, nil, func(r *rig) {
		r.write(core.Put(keys.Basin("old"), ""))
		old, rev := r.etcd.snapshot(), r.etcd.rev
		for range 10 {
			r.write(core.Put("other", ""))
		}
		r.expect(core.Get("other"), core.OK)
		r.expect(core.Get(keys.Basin("old")), core.OK) // Its flush covers every revision so far.
		synctest.Wait()
		r.etcd.replace(old)
		r.etcd.rev = rev
		r.etcd.connection.Add(1)
		r.driver.Do(r.Context(), core.Get("other"))
		synctest.Wait()
		if r.change("new", core.OK); !r.buckets[0].holds(keys.Basin("new")) && !r.buckets[1].holds(keys.Basin("new")) {
			r.Error("the change is acknowledged, and not in the log")
		}
	})
}

func TestALaterGenerationEndsTheProcess(t *testing.T) {
	withGate(t, nil, func(r *rig) {
		r.buckets[1].put(keys.GenerationObject(2), "")
		time.Sleep(duration(r.Env.Dials.Confirm) + time.Second)
		r.expectErr(ErrSuperseded)
		machine, done := r.ForMachine(r.Context())
		defer done()
		if cause := context.Cause(machine); !errors.Is(cause, ErrSuperseded) {
			r.Errorf("a new machine gets %v", cause)
		}
		r.expect(core.Get(keys.GenerationKey), core.Unknown)
	})
}

func TestAMetastoreOfAnEarlierGenerationEndsTheProcess(t *testing.T) {
	withGate(t, nil, func(r *rig) {
		r.write(core.Put(keys.GenerationKey, format.EncodeGeneration(2, format.Newest())))
		restored := r.config()
		restored.Env.Generation = 2
		r.must(r.open(restored))
		r.write(core.Put(keys.GenerationKey, format.EncodeGeneration(1, format.Newest())))
		r.etcd.connection.Add(1)
		r.driver.Do(r.Context(), core.Get("other"))
		synctest.Wait()
		r.expectErr(ErrSuperseded)
	})
}

func TestAChangeComparesTheClustersRow(t *testing.T) {
	restored := []core.Write{
		core.Put(keys.ClusterKey, clusterRow()), core.Put(keys.GenerationKey, format.EncodeGeneration(2, format.Newest())),
	}
	for want, writes := range map[error][]core.Write{ErrReplaced: {core.Del(keys.ClusterKey)}, ErrSuperseded: restored} {
		withGate(t, nil, func(r *rig) {
			r.write(writes...)
			if r.change("b", core.Unknown); r.has(keys.Basin("b")) {
				r.Error("the change has landed")
			}
			r.expectErr(want)
		})
	}
}

func TestAnEmptiedPrefixDeletesNoStreamOfAStar(t *testing.T) {
	from, end := keys.BasinsRange()
	for _, op := range []core.Op{
		core.Get(keys.Stream(1)), core.Scan("name/", "name0", 1), core.Get(keys.Basin("b")), core.Get(keys.Token("t")), core.Scan(from, end, 1),
	} {
		withGate(t, nil, func(r *rig) {
			star, err := r.newDriver(false, func(o *driver.Options) { o.Interceptor = r.ForStar() })
			r.must(err)
			defer star.Close()
			r.driver = star
			r.expect(op, map[core.Kind]core.Outcome{core.KGet: core.Absent, core.KScan: core.OK}[op.Kind])
			r.write(core.Del(keys.ClusterKey))
			r.expect(op, core.Unknown)
			r.expectErr(ErrReplaced)
		})
	}
}

func TestTheFloorCoversTheUndoWindow(t *testing.T) {
	withGate(t, func(r *rig) {
		for rev := range int64(5) { // Half a window apart, so the third newest begins the window.
			b := keys.Backup{Generation: 1, Rev: 1 + rev, Began: wallClock() - core.Ms(4-rev)*core.SpecDials().ReadGrace/2}
			r.buckets[0].objects[b.Manifest()] = ""
			r.write(core.Put(keys.StampKey, ""))
		}
	}, func(r *rig) {
		if floor := r.driver.Do(r.Context(), core.Take(core.FloorQueue)).Val; floor != "3" {
			r.Errorf("the floor is %q, want 3", floor)
		}
	})
}

func TestNothingIsDeletedBeforeTheFirstBackup(t *testing.T) {
	withGate(t, nil, func(r *rig) {
		floor := func() string { return r.driver.Do(r.Context(), core.Take(core.FloorQueue)).Val }
		if r.change("c", core.OK); !r.has(keys.StampKey) || floor() != "0" {
			r.Errorf("without a backup: stamp %v, floor %s", r.has(keys.StampKey), floor())
		}
		r.expect(core.Txn(core.IfMissing(keys.Basin("c")), core.Put(keys.Basin("c"), "")), core.Conflict)
		_, missing := r.Backups(r.Context())
		r.ExpectBackups()
		if _, nowMissing := r.Backups(r.Context()); missing || !nowMissing {
			r.Errorf("backups are missing: %v before they are expected, %v after", missing, nowMissing)
		}
	})
}

func TestStoreWritesEndWithTheConfirmation(t *testing.T) {
	withGate(t, nil, func(r *rig) {
		var sent []core.Ms
		create := func() core.Outcome {
			op := core.Create(core.Obj{Store: "a", Key: "k"}, core.LiteralBody("x"), math.MaxInt64)
			return r.Perform(r.Context(), op, func(op core.Op) core.Reply {
				sent = append(sent, op.Until)
				return core.Reply{}
			}).Outcome
		}
		if got, want := create(), wallClock()+r.Env.Dials.Admission; got != core.OK || sent[0] > want {
			r.Errorf("%v, until %v, want %d at most", got, sent, want)
		}
		r.setAll(unavailable, true)
		time.Sleep(duration(r.Env.Dials.Admission))
		if got := create(); got != core.Unknown || len(sent) > 1 {
			r.Errorf("without a confirmation: %v, sent %v", got, sent)
		}
	})
}

// A reply that comes after the confirmation has run out counts once the generation is confirmed again.
// The store that gave the last confirmation is asked first.
func TestALateReplyWaitsForTheNextConfirmation(t *testing.T) {
	withGate(t, nil, func(r *rig) {
		head := core.Get(keys.ChainHead("s", 1))
		for round, answering := range []int{1, 1, 0, 0} {
			r.setAll(unavailable, true)
			time.Sleep(2 * duration(r.Env.Dials.Admission))
			r.buckets[answering].unavailable.Store(false)
			began := time.Now()
			if got := r.Hold(r.Context(), &head, core.Reply{Outcome: core.Absent}).Outcome; got != core.Absent {
				r.Errorf("round %d: the reply is %v", round, got)
			}
			r.mu.Lock()
			if want := r.Env.Stores.ByClass[core.Standard][answering]; r.confirmer != want {
				r.Errorf("round %d: after %v, the next question goes to %q, want %q", round, time.Since(began), r.confirmer, want)
			}
			r.mu.Unlock()
		}
	})
}
