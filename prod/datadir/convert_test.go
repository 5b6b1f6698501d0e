package datadir

import (
	"cmp"
	"context"
	"fmt"
	"log/slog"
	"math/rand/v2"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/cockroachdb/pebble/v2/vfs"
	"github.com/cockroachdb/pebble/v2/vfs/errorfs"
	clientv3 "go.etcd.io/etcd/client/v3"

	"nova/core"
	"nova/core/format"
	"nova/core/keys"
	"nova/internal/testkit/tier"
	"nova/prod/meta/pebble"
)

func pebbleIn(in vfs.FS, dir string) pebble.Config {
	return pebble.Config{
		FS: in, Dir: PebbleDir(dir), MemoryBytes: 2 << 20, History: time.Minute, Quota: 1 << 30,
		Exit: func(err error) { panic(err) }, Log: slog.New(slog.DiscardHandler),
	}
}

// storedRows opens a store as a server does.
func storedRows(t *testing.T, c pebble.Config) (rows []core.Row, revision int64) {
	t.Helper()
	db, err := pebble.Open(c)
	must(t, err)
	defer func() { must(t, db.Close()) }()
	for from, more := "", true; more; {
		page, err := db.Rows(t.Context(), 0, from, "\xff", 100)
		must(t, err)
		if rows, more = append(rows, page.Rows...), page.More; more {
			from = rows[len(rows)-1].Key + "\x00"
		}
	}
	_, revision, err = db.History(t.Context(), 0)
	must(t, err)
	return rows, revision
}

func TestAConversionKeepsRowsRevisionsAndPauses(t *testing.T) {
	ctx, c := t.Context(), smallEtcd(t)
	e, err := StartEtcd(ctx, c)
	must(t, err)
	client := e.NewClient()
	var want []core.Row
	put := func(key, val string, seconds int64) core.Row {
		var options []clientv3.OpOption
		if seconds > 0 {
			lease, err := client.Grant(ctx, seconds)
			must(t, err)
			options = append(options, clientv3.WithLease(lease.ID))
		}
		reply, err := client.Put(ctx, "nova/"+key, val, options...)
		must(t, err)
		return core.Row{Version: core.Version{Key: key, Rev: reply.Header.Revision}, Val: val}
	}
	for i := range snapshotPage + 1 {
		want = append(want, put(fmt.Sprintf("name/%04d", i), strings.Repeat("\xff", i%3), 0))
	}
	want = append(want, put(keys.Pause(keys.GC), format.Pause{Until: 3_600_000}.Encode(), 3600))
	put(keys.Star("stopped"), "", 3600)
	put("deleted", "", 0)
	deleted, err := client.Delete(ctx, "nova/deleted")
	must(t, err)
	_ = client.Close() // It reports its own cancellation.
	e.Close()

	to := pebbleIn(vfs.Default, c.Dir)
	must(t, os.MkdirAll(to.Dir, 0o700))
	must(t, os.WriteFile(filepath.Join(to.Dir, "marker.manifest.000001.MANIFEST-000001"), nil, 0o600)) // of an earlier attempt
	must(t, Convert(ctx, c.Dir, "nova/", to))
	slices.SortFunc(want, func(a, b core.Row) int { return cmp.Compare(a.Key, b.Key) })
	if got, revision := storedRows(t, to); !slices.Equal(got, want) || revision <= deleted.Header.Revision {
		t.Errorf("at revision %d after %d, the store has %d rows, want %d: %v", revision, deleted.Header.Revision, len(got), len(want), got[len(got)-2:])
	}
	to.Now = 3_600_000
	if got, _ := storedRows(t, to); len(got) != len(want)-1 {
		t.Error("the pause outlasts its end")
	}
}

// fixedRows is a pebble.Source.
type fixedRows []core.Row

func (r fixedRows) Revision() int64 { return int64(2 * len(r)) }

func (r fixedRows) Each(visit func(core.Row, core.Ms) error) (err error) {
	for _, row := range r {
		err = cmp.Or(err, visit(row, 0))
	}
	return err
}

// smallDisk reports the free space that it is given.
type smallDisk struct {
	vfs.FS
	free uint64
}

func (d smallDisk) GetDiskUsage(string) (vfs.DiskUsage, error) {
	return vfs.DiskUsage{TotalBytes: 1 << 30, AvailBytes: d.free}, nil
}

func TestAConversionWithoutRoomChangesNothing(t *testing.T) {
	dir, disk := t.TempDir(), vfs.NewMem()
	rows := fixedRows{{Version: core.Version{Key: "a", Rev: 1}, Val: strings.Repeat("x", 1<<20)}}
	for _, err := range []error{
		Convert(context.Background(), dir, "nova/", pebbleIn(smallDisk{disk, EtcdDiskReserve - 1}, dir)),
		copyRows(dir, rows, pebbleIn(smallDisk{disk, pebble.LeastDiskBytes + 1<<20}, dir)),
	} {
		if err == nil || !strings.Contains(err.Error(), "make room") {
			t.Errorf("%v, want a refusal", err)
		}
	}
	if made, _ := os.ReadDir(dir); len(made) > 0 || strings.Count(disk.String(), "\n") > 1 {
		t.Errorf("files were made: %v %s", made, disk)
	}
}

// The power fails before each write of the three steps. The disk keeps none, half or all of what was not synced.
func TestAConversionSurvivesAPowerCutAtEveryFileOperation(t *testing.T) {
	tier.Long(t)
	const dir, database = "/data", "etcd's rows"
	var rows fixedRows
	for i := range 300 { // They fill several logs and tables.
		rows = append(rows, core.Row{Version: core.Version{Key: fmt.Sprintf("%04d", i), Rev: int64(1 + i)}, Val: strings.Repeat(fmt.Sprint(i%10), 8000)})
	}
	log := filepath.Join(EtcdDir(dir), "member", "wal", "0-0.wal")
	start := func(in vfs.FS) {
		engine, err := EngineOf(in, dir)
		must(t, err)
		if engine != WithPebble {
			if _, err := in.Stat(log); engine != WithEtcd || err != nil || !holds(in, EtcdFile(dir), database) {
				t.Fatalf("the engine is %d, and etcd's files are not whole: %v", engine, err)
			}
			must(t, removeFiles(in, PebbleDir(dir)))
			must(t, copyRows(dir, rows, pebbleIn(in, dir)))
			must(t, MarkPebble(in, dir))
		}
		must(t, RemoveEtcd(in, dir))
	}
	disk := vfs.NewCrashableMem()
	for _, path := range []string{log, EtcdFile(dir)} {
		must(t, disk.MkdirAll(filepath.Dir(path), 0o700))
		must(t, cmp.Or(writeSynced(disk, path, database), syncFolders(disk, path, "/")))
	}
	var mu sync.Mutex
	var cuts []*vfs.MemFS
	random := rand.New(rand.NewPCG(1, 2))
	start(errorfs.Wrap(disk, errorfs.InjectorFunc(func(op errorfs.Op) error {
		mu.Lock()
		defer mu.Unlock()
		if op.Kind.ReadOrWrite() == errorfs.OpIsWrite {
			for _, kept := range []int{0, 50, 100} {
				cuts = append(cuts, disk.CrashClone(vfs.CrashCloneCfg{UnsyncedDataPercent: kept, RNG: random}))
			}
		}
		return nil
	})))
	found := map[Engine]int{}
	for _, cut := range append(cuts, disk) {
		engine, _ := EngineOf(cut, dir) // start checks it.
		found[engine]++
		start(cut)
		got, revision := storedRows(t, pebbleIn(cut, dir))
		if _, err := cut.Stat(log); !slices.Equal(got, rows) || revision != rows.Revision() || err == nil {
			t.Fatalf("%d of %d rows at revision %d, and etcd's log: %v", len(got), len(rows), revision, err)
		}
	}
	if t.Logf("%d cuts leave etcd, and %d Pebble", found[WithEtcd], found[WithPebble]); found[WithEtcd] < 100 || found[WithPebble] < 10 {
		t.Error("that is too few")
	}
}
