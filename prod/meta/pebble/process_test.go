package pebble

import (
	"context"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"math/rand/v2"
	"slices"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/cockroachdb/pebble/v2/vfs"
	"github.com/cockroachdb/pebble/v2/vfs/errorfs"

	"nova/core"
	"nova/sim/world"
)

const (
	storeDir = "pebble"
	// With tinyMemory a few transactions fill a memtable, and no block stays in the cache.
	tinyMemory = 64 << 10
	// With ampleMemory only the test begins a flush.
	ampleMemory = 2 << 20
	testHistory = 5 * time.Minute
	// afterAllKeys ends the model's scans, which need an end.
	afterAllKeys = "\xff\xff\xff\xff"
)

// failer is a testing.T or a rapid.T.
type failer interface {
	Helper()
	Fatalf(format string, args ...any)
}

func check(t failer, err error) {
	t.Helper()
	if err != nil {
		t.Fatalf("%v", err)
	}
}

// chooser returns a function that chooses a number for the short or the long form of a test.
func chooser(isLong bool) func(short, long int) int {
	if isLong {
		return func(_, long int) int { return long }
	}
	return func(short, _ int) int { return short }
}

func configOn(fs vfs.FS) Config {
	return Config{
		Dir: storeDir, FS: fs, Create: true, MemoryBytes: tinyMemory, History: testHistory, Quota: 1 << 30,
		Exit: func(err error) { panic(err) }, Log: slog.New(slog.DiscardHandler),
	}
}

// openForTest returns a new store, which must not fail.
func openForTest(t *testing.T, fs vfs.FS) *Database {
	c := configOn(fs)
	c.MemoryBytes = ampleMemory
	db, err := Open(c)
	check(t, err)
	t.Cleanup(func() { check(t, db.Close()) })
	return db
}

func mustCommit(t *testing.T, db *Database, ws ...core.Write) (revision int64) {
	t.Helper()
	reply, err := db.Txn(t.Context(), ws)
	if err != nil || reply.Outcome != core.OK {
		t.Fatalf("a transaction ends with %v: %v", reply.Outcome, err)
	}
	return reply.Rev
}

func hook(disk vfs.FS, before errorfs.InjectorFunc) vfs.FS { return errorfs.Wrap(disk, before) }

// process is one run of a server on a disk. After Config.Exit its goroutines block, and it touches no file.
type process struct {
	config Config
	db     atomic.Pointer[Database] // nil until Open has returned
	seen   atomic.Int64             // the highest revision that any caller has learnt of

	once   sync.Once
	exited chan struct{}
	cause  error // of the exit
}

// newProcess calls before, unless it is nil, before each file operation. An error fails the operation.
func newProcess(disk vfs.FS, create bool, before func(errorfs.Op) error) *process {
	p := &process{exited: make(chan struct{})}
	p.config = configOn(hook(disk, func(op errorfs.Op) error {
		select {
		case <-p.exited:
			select {}
		default:
		}
		if before == nil {
			return nil
		}
		return before(op)
	}))
	p.config.Create, p.config.Exit = create, p.exit
	return p
}

func (p *process) exit(cause error) {
	p.once.Do(func() {
		p.cause = cause
		close(p.exited)
	})
}

// run opens the store, calls work and closes the store. It returns the first error, or the cause of the exit.
func (p *process) run(work func(*Database) error) error {
	done := make(chan error, 1)
	go func() {
		db, err := Open(p.config)
		if err == nil {
			p.db.Store(db)
			err = errors.Join(work(db), db.Close())
		}
		done <- err
	}()
	select {
	case err := <-done:
		p.exit(err)
	case <-p.exited:
	}
	return p.cause
}

func (p *process) see(revision int64) {
	for old := p.seen.Load(); old < revision && !p.seen.CompareAndSwap(old, revision); {
		old = p.seen.Load()
	}
}

// visible returns the highest revision that a caller has seen, or could see now.
func (p *process) visible() int64 {
	if db := p.db.Load(); db != nil {
		_, newest, _ := db.History(context.Background(), 0) // 0 once the store is closed
		p.see(newest)
	}
	return p.seen.Load()
}

// workload is a fixed series of transactions. Each puts counterKey and a row of its own, so that any gap shows.
// The first also puts leasedKey, which the next opening deletes.
type workload struct {
	txns [][]core.Write // txns[i] gets revision i+2
	rows [][]core.Row   // by revision, without leasedKey
}

const counterKey, leasedKey = "counter", "leased"

func newWorkload(length int) *workload {
	w, model := &workload{rows: make([][]core.Row, 2)}, newModelWorld()
	random := rand.NewChaCha8([32]byte{})
	for i := range length {
		value := make([]byte, 300+random.Uint64()%1500)
		_, _ = random.Read(value) // It cannot fail.
		txn := []core.Write{core.Put(counterKey, fmt.Sprint(i)), core.Put(fmt.Sprintf("row/%03d", i), string(value))}
		if i%5 == 4 {
			txn = append(txn, core.DelRange(fmt.Sprintf("row/%03d", i/2), fmt.Sprintf("row/%03d", i/2+2)))
		}
		model.Apply(new(core.Txn(txn...)), world.When{})
		w.rows = append(w.rows, allRows(&model.Meta))
		if i == 0 {
			txn = append(txn, core.PutLeased(leasedKey, ""))
		}
		w.txns = append(w.txns, txn)
	}
	return w
}

// firstKey is a row that only the model has. It sorts before the keys of all tests.
const firstKey = "\x00"

// newModelWorld returns a model at revision 1, as a new store is.
func newModelWorld() *world.World {
	w := world.New(world.Limits{}, world.Dialect{})
	w.Apply(new(core.Txn(core.Put(firstKey, ""))), world.When{})
	return w
}

func allRows(m *world.Meta) (rows []core.Row) {
	m.Range("", afterAllKeys, func(row core.Row) bool {
		if row.Key != firstKey {
			rows = append(rows, row)
		}
		return true
	})
	return rows
}

func sizeOfRows(rows []core.Row) (size int64) {
	for _, row := range rows {
		size += int64(len(row.Key) + len(row.Val) + 100)
	}
	return max(size, 1)
}

// play commits txns[from:to], while a reader, a follower and a conflicting writer tell p what they see.
func (w *workload) play(p *process, db *Database, from, to int) error {
	ctx, cancel := context.WithCancel(context.Background())
	var follower sync.WaitGroup
	defer follower.Wait()
	defer cancel()
	follower.Go(func() {
		db.Follow(ctx, int64(from+1), counterKey, counterKey+"\x00", func(rows []core.Row) { p.see(rows[len(rows)-1].Rev) })
	})
	session := db.newSession(time.Hour, nil)
	for i := from; i < to; i++ {
		var others sync.WaitGroup
		others.Go(func() {
			found, _ := db.Get(ctx, []string{counterKey}) // A failed read has revision 0.
			p.see(found[0].Rev)
		})
		others.Go(func() {
			unchanged := core.If(core.Version{Key: counterKey, Rev: int64(i + 1)})
			if reply, _ := db.Txn(ctx, []core.Write{unchanged, core.Del("absent")}); i > 0 && reply.Outcome == core.Conflict {
				p.see(int64(i + 2))
			}
		})
		reply, err := session.Txn(ctx, w.txns[i])
		p.see(reply.Rev)
		others.Wait()
		if err != nil {
			return err
		}
	}
	return nil
}

var errWrongRows = errors.New("the store is no prefix of the commits")

// prefix returns the revision of the workload that a newly opened store is at, or errWrongRows.
func (w *workload) prefix(db *Database) (revision int64, err error) {
	page, err := db.Scan(context.Background(), "", "", 1<<20)
	if err != nil {
		return 0, err
	}
	_, space, _, err := db.Space(context.Background())
	if err != nil {
		return 0, err
	}
	revision = max(page.Rev-1, 1) // The opening has deleted leasedKey, if that was there.
	if revision >= int64(len(w.rows)) || !slices.Equal(page.Rows, w.rows[revision]) || space.InUse != sizeOfRows(page.Rows) {
		return 0, fmt.Errorf("%w: it has %d rows of %d bytes at revision %d", errWrongRows, len(page.Rows), space.InUse, page.Rev)
	}
	return revision, nil
}

// reopen returns the revision of the workload that a new process finds.
func (w *workload) reopen(p *process) (int64, error) {
	err := p.run(func(db *Database) error {
		revision, err := w.prefix(db)
		p.see(revision)
		return err
	})
	return p.seen.Load(), err
}

// mustHave returns the revision on a disk, which must open, and have all that was seen.
func (w *workload) mustHave(t *testing.T, what string, disk vfs.FS, seen int64) int64 {
	t.Helper()
	revision, err := w.reopen(newProcess(disk, seen == 0, nil)) // The server creates the store until Open has returned once.
	if err != nil || revision < seen {
		t.Fatalf("%s: a caller has seen revision %d, and the store opens at %d: %v", what, seen, revision, err)
	}
	return revision
}

// afterPowerCut returns a copy of the disk that has some percent of what was not synced.
func afterPowerCut(disk *vfs.MemFS, percent int, seed uint64) *vfs.MemFS {
	return disk.CrashClone(vfs.CrashCloneCfg{UnsyncedDataPercent: percent, RNG: rand.New(rand.NewPCG(seed, 0))})
}

func copyOf(disk *vfs.MemFS) *vfs.MemFS { return afterPowerCut(disk, 100, 0) }

func filesOf(disk vfs.FS) []string {
	names, _ := disk.List(storeDir) // The folder may not exist yet.
	slices.Sort(names)
	for i := range names {
		names[i] = disk.PathJoin(storeDir, names[i])
	}
	return names
}

func readFile(t *testing.T, disk vfs.FS, name string) []byte {
	f, err := disk.Open(name)
	check(t, err)
	content, err := io.ReadAll(f)
	check(t, errors.Join(err, f.Close()))
	return content
}

// overwrite writes from the start of a file, which it creates if need be. It does not sync.
func overwrite(t *testing.T, disk vfs.FS, name string, content []byte) {
	f, err := disk.OpenReadWrite(name, vfs.WriteCategoryUnspecified)
	check(t, err)
	_, err = f.Write(slices.Clone(content))
	check(t, errors.Join(err, f.Close()))
}
