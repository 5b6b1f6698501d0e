package host

import (
	"context"
	"errors"
	"reflect"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"nova/core"
	"nova/core/keys"
	"nova/core/law"
	corerestore "nova/core/restore"
	"nova/internal/testkit/memstores"
	"nova/internal/testkit/tier"
	"nova/prod/client"
	"nova/prod/cluster"
	"nova/prod/restore"
	"nova/prod/s2"
	"nova/prod/server"
	"nova/sim/checks"
)

func TestMistakesAreUndoneAfter23Hours(t *testing.T) {
	tier.Computing(t)
	bubble(t, 1, func(l Life) Report {
		const hour = 3_600_000
		l.Dials = func(d *core.Dials) {
			*d = core.SpecDials()
			d.ReadGrace, d.Shards = 24*hour, 1
			d.Linger, d.AgeCap = [core.Classes]core.Ms{5000, 5000}, [core.Classes]core.Ms{5000, 5000}
		}
		r, ctx := l.begin(), context.Background()
		api, over := r.client(r.stars[0])
		defer over.CloseIdleConnections()
		check := func(_ any, err error) {
			if t.Helper(); err != nil {
				t.Error(err)
			}
		}
		read := func(st *topic) (all []s2.SequencedRecord) {
			for record, err := range api.Stream(st.in(), st.name).Read(ctx, client.From(0)) {
				check(nil, err)
				all = append(all, record)
			}
			return all
		}
		deleted, trimmed, expired, inBasin := &topic{name: "deleted"}, &topic{name: "trimmed"}, &topic{name: "expired"}, &topic{basin: "deleted-basin", name: "s"}
		want := map[*topic][]s2.SequencedRecord{deleted: nil, trimmed: nil, expired: nil, inBasin: nil}
		check(nil, api.CreateBasin(ctx, inBasin.basin, s2.BasinConfig{}))
		for _, wait := range []time.Duration{20 * time.Second, time.Second} { // The first records are rewritten.
			for st := range want {
				s := api.Stream(st.in(), st.name)
				if want[st] == nil {
					check(nil, s.Create(ctx, s2.StreamConfig{}))
				}
				check(s.Append(ctx, batch("one of "+st.name, "another")))
				want[st] = read(st)
			}
			time.Sleep(wait)
		}
		before := now()
		time.Sleep(time.Millisecond)
		r.s.locked(func() {
			r.told.asks(law.Ask{Stream: r.told.idOf(deleted), Delete: true})
			r.told.asks(law.Ask{Stream: r.told.idOf(trimmed), Trim: 4})
			r.told.doomBasin(inBasin.basin)
		})
		check(nil, errors.Join(api.Stream(basin, deleted.name).Delete(ctx), api.DeleteBasin(ctx, inBasin.basin)))
		check(api.Stream(basin, trimmed.name).Command(ctx, s2.Command{Name: s2.Trim, First: 4}, nil))
		check(api.Stream(basin, expired.name).Configure(ctx, s2.StreamPatch{RetentionPolicy: s2.To(s2.RetentionPolicy{AgeSecs: 1})}))
		time.Sleep(10 * time.Second)
		if left := len(read(trimmed)) + len(read(expired)); left != 1 {
			t.Errorf("%d records are left, want only the trim", left)
		}
		r.serving.end()
		r.auditing.end()
		for range 23 { // An auditor that ran all day would cost minutes.
			time.Sleep(time.Hour - 20*time.Second)
			life := r.auditing.start()
			r.auditing.all.Go(func() { r.keep(life, r.auditors[0], r.auditor) })
			time.Sleep(20 * time.Second)
			r.auditing.end()
		}
		if tombstone, backups := r.rowsUnder("due/teardown/"), r.backupsOf(t); len(tombstone) > 0 || backups < 24 {
			t.Errorf("the auditors have left %v, and %d backups", tombstone, backups)
		}

		state := func() (s *law.Snapshot) {
			r.s.locked(func() { s = checks.Snapshot(r.s.world) })
			return s
		}
		was := state()
		for st, records := range want {
			if got, err := r.readPast(st.in(), st.name, before); err != nil || len(got) != 4 || !reflect.DeepEqual(got, records) {
				t.Errorf("%s: %v, %v; want %v", st.name, got, err, records)
			}
		}
		if !reflect.DeepEqual(state(), was) {
			t.Error("the recoveries have changed rows or objects")
		}
		if _, err := r.readPast(basin, deleted.name, before-2*hour); err == nil || !strings.Contains(err.Error(), "the possible times are from") {
			t.Errorf("before the first backup: %v", err)
		}
		r.outside.end()
		r.net.landing.Wait()
		return Report{Breach: r.s.breach}
	})
}

// A run may read an older backup than the one that its recovery holds, and lose that meanwhile.
func TestAHeldTimeOutlastsTheBackupThatWasRead(t *testing.T) {
	tier.Computing(t)
	bubble(t, 1, func(l Life) Report {
		r, ctx := l.begin(), context.Background()
		time.Sleep(100 * time.Millisecond)
		var o restore.Options
		var held keys.Backup
		o.Until, o.Progress = now(), func(p corerestore.Report) { held = p.Backup }
		first := must(restore.OpenPast(ctx, r.config(&process{name: "first"}), o, restore.Hold{For: time.Minute}))
		var stalled atomic.Bool
		o.Progress = func(p corerestore.Report) {
			if p.Phase == corerestore.Finished && p.Backup != held && !stalled.Swap(true) {
				time.Sleep(3 * time.Duration(r.dials.ReadGrace) * time.Millisecond)
			}
		}
		p := &process{name: "second"}
		p.meddler.Store(new(meddler(func(q *memstores.Request, _ *memstores.Trip) {
			if q != nil && !stalled.Load() && strings.HasSuffix(q.Key, held.Part(0)) {
				q.Key += "-absent"
			}
		})))
		second, err := restore.OpenPast(ctx, r.config(p), o, restore.Hold{})
		if err == nil {
			second.Close()
		}
		if err != nil || !stalled.Load() {
			t.Errorf("it has read an older backup: %v, and ends with %v", stalled.Load(), err)
		}
		first.Release(ctx)
		first.Close()
		return r.end(nil)
	})
}

func (r *run) backupsOf(t *testing.T) int {
	on, err := cluster.OpenBackups(context.Background(), r.config(&process{name: "ls"}), "")
	if err != nil {
		t.Error(err)
		return 0
	}
	defer on.Close()
	all, _ := restore.Backups(context.Background(), on) // After an error there are too few.
	return len(all)
}

// readPast reads a stream as it was at a time, as nova stream recover does.
func (r *run) readPast(in, name string, at core.Ms) (records []s2.SequencedRecord, err error) {
	ctx, cancel := context.WithTimeout(context.Background(), time.Minute)
	defer cancel()
	var o restore.Options
	o.Until = at
	past, err := restore.OpenPast(ctx, r.config(&process{name: "recover"}), o, restore.Hold{})
	if err != nil {
		return nil, err
	}
	defer past.Close()
	if len(past.Losses) > 0 {
		return nil, errors.New(past.Losses[0])
	}
	source, stop := server.ServePast(past, client.EncryptionKey(usersKey), client.Patience(time.Second))
	defer stop()
	for record, err := range source.Stream(in, name).Read(ctx, client.From(0)) {
		if err != nil {
			return nil, err
		}
		records = append(records, record)
	}
	return records, nil
}
