package host

import (
	"context"
	"fmt"
	"math/rand/v2"
	"os"
	"strings"
	"sync/atomic"
	"time"

	"github.com/cockroachdb/pebble/v2/vfs"

	"nova/core"
	"nova/internal/shipped"
	"nova/internal/testkit/memfs"
	"nova/internal/testkit/memstores"
	"nova/internal/testkit/pebblefs"
	"nova/prod/cluster"
	"nova/prod/meta/pebble"
	"nova/prod/store"
	"nova/prod/store/dir"
	"nova/sim/world"
)

const objectsDir, pebbleDir = "/data/objects", "/data/pebble"

// machine is the disk of a nova serve --data. It holds the real Pebble store and, without a bucket, the objects.
// The judges see the objects' files whether or not they are synced, and the rows once they are acknowledged.
type machine struct {
	*run
	address *metaAddress
	disk    *memfs.Disk
	memory  int64              // of Pebble; so little that a run has many flushes and compactions
	granted map[string]core.Ms // the TTL of each leased row; the lock of the stores guards it
	syncs   chan heldSync      // takes one only while a fault waits for it
	turn    chan struct{}      // is held while the files are opened or closed, and guards the next two
	draw    *rand.Rand         // of what a power cut leaves
	files   *openFiles         // nil: nobody has opened them yet
}

// openFiles is a machine's directory as one process of the server has it open. Commands use it too, as they would
// through the socket. Between two processes of the server, the first request opens it.
type openFiles struct {
	*machine
	process *memfs.Process
	life    context.Context // ends with the process
	end     context.CancelFunc
	rows    *pebble.Database
	objects *dir.Owner // nil with a bucket

	// inUse is false while the files are opened or closed. Pebble then holds a mutex during its syncs, and a wait
	// for a mutex stops the bubble's clock, so those take no time.
	inUse      atomic.Bool
	losesPower atomic.Bool // before the files are opened again

	submitting chan struct{}  // is held while a transaction goes into Pebble's queue
	pending    []*transaction // in the order of that queue; the lock of the stores guards it
}

// newMachine puts an empty disk behind an address, whose metastore must be empty.
func (r *run) newMachine(a *metaAddress) *machine {
	m := &machine{run: r, address: a, disk: memfs.New(4 << 30), granted: map[string]core.Ms{}, syncs: make(chan heldSync), turn: make(chan struct{}, 1)}
	if r.shape.directory {
		m.disk.Changed = m.tellJudges
	}
	r.s.locked(func() {
		m.draw = newRand(r.seed, uint64(1000+len(r.machines)))
		a.machine, r.machines = m, append(r.machines, m)
		r.s.at(a).Raise(1) // Pebble's first revision
	})
	m.memory = pick[int64](m.draw, 128<<10, 128<<10, 512<<10)
	return m
}

func (m *machine) tellJudges(path, bytes string, exists bool) {
	key, isObject := strings.CutPrefix(path, objectsDir+"/"+dir.Name+"/")
	if !isObject {
		return
	}
	object, at := core.Obj{Store: dir.Name}, world.When{Admitted: now()}
	inCluster, own := memstores.OwnKey(key)
	object.Key = key
	if own {
		object.Key = inCluster
	}
	op := core.Delete(object)
	if exists {
		op = core.Create(object, core.LiteralBody(bytes), now()+1)
	}
	m.s.locked(func() {
		if own {
			m.s.applyLocked(op, at)
		} else {
			m.s.noteLog(&op, &core.Reply{})
		}
	})
}

// open returns the open files, and opens them if their last process has ended. Only a full disk may keep it from that.
func (m *machine) open() *openFiles {
	m.turn <- struct{}{}
	defer func() { <-m.turn }()
	last := m.files
	if last != nil && last.life.Err() == nil {
		return last
	}
	if last != nil && last.losesPower.Load() {
		m.cutPower()
	}
	for {
		f := &openFiles{machine: m, submitting: make(chan struct{}, 1)}
		f.life, f.end = context.WithCancel(context.Background())
		f.process = m.disk.Start(f.beforeCall)
		err := f.openBoth(last == nil)
		if err == nil {
			if last != nil {
				f.judgeOpening(last)
			}
			f.inUse.Store(true)
			m.files = f
			return f
		}
		if f.crash(); !m.net.meets(diskFull, nil, "") {
			panic(fmt.Sprint("the directory does not open: ", err))
		}
		m.empty()
	}
}

func (m *machine) cutPower() {
	defer m.net.open(powerCut, "")()
	if m.shape.directory {
		defer m.suspendLaws()() // The invariants judge what the cut has left, and not its steps.
	}
	m.disk.Cut(m.draw)
}

// openBoth opens the objects and then the rows, as a server does.
func (f *openFiles) openBoth(isNew bool) (err error) {
	if f.shape.directory {
		f.objects, err = dir.Own(context.Background(), dir.Config{Dir: objectsDir, MetastoreFile: pebbleDir, FS: f.process, Log: f.log, OnFailure: f.exit})
		if err != nil {
			return err
		}
		context.AfterFunc(f.life, f.objects.Close)
	}
	in := countedTables{pebblefs.FS{On: f.process}, f.run}
	opened := make(chan error, 1)
	go func() { // After exit, this goroutine never returns.
		var err error
		f.rows, err = pebble.Open(pebble.Config{
			Dir: pebbleDir, FS: in, Create: isNew, MemoryBytes: f.memory, History: 5 * time.Minute, Quota: 1 << 30, Now: now(), Exit: f.exit, Log: f.log,
		})
		opened <- err
	}()
	select {
	case err = <-opened:
	case <-f.life.Done():
		return errProcessEnded
	}
	if err == nil && isNew { // A server syncs its folders when it marks the directory as Pebble's.
		err = must(f.process.OpenFile("/", os.O_RDONLY)).SyncAll()
	}
	return err
}

// exit is how the stores end their process. They may do so only if the disk has failed.
func (f *openFiles) exit(cause error) {
	if f.life.Err() == nil {
		f.log.Info("the server ends for its disk", "err", cause)
		if !f.net.excuses(refusedStore, since(time.Now()), of(syncFailed, readFailed, diskFull)) {
			f.s.blame("the disk works, and the server ends: " + cause.Error())
		}
	}
	f.crash()
}

// crash ends the process at once. Pebble's goroutines stay blocked; see leftBehind.
func (f *openFiles) crash() {
	f.process.Kill()
	f.end()
}

// close ends the process in good order, unless it has crashed.
func (f *openFiles) close() {
	f.turn <- struct{}{}
	defer func() { <-f.turn }()
	if f.life.Err() != nil {
		return
	}
	f.inUse.Store(false)
	go func() {
		if err := f.rows.Close(); err != nil {
			f.exit(err)
		}
		if f.objects != nil {
			f.objects.Close()
		}
		f.crash()
	}()
	<-f.life.Done()
}

// closeMachines comes after the last process of a run.
func (r *run) closeMachines() {
	for _, m := range r.machines {
		if m.files != nil {
			m.files.close()
		}
	}
}

// describe does to a server's configuration what nova serve --data does.
func (f *openFiles) describe(c *cluster.Config) {
	const memoryMiB = 1024
	c.EmbedsMetastore = true
	if f.objects == nil {
		c.MetastoreDisk = f.rows.Disk
	}
	if f.shape.takesOver {
		c.MostWaitingRows = shipped.TakeOverWaitingRows(memoryMiB)
	}
}

// objectsOf returns how a process reaches the objects: a server as their owner, and a command beside it.
func (m *machine) objectsOf(p *process) store.Config {
	if f := m.filesOf(p); p.node != nil {
		return store.Config{Backend: f.objects.Store, SinglePut: true}
	}
	return store.Config{Backend: must(dir.OpenIn(m.disk.Start(func(memfs.Call, string) error { return nil }), objectsDir)), SinglePut: true}
}

// filesOf returns a server's own files, also after they are closed. Any other process gets those that are open now.
func (m *machine) filesOf(p *process) *openFiles {
	if p.files != nil {
		return p.files
	}
	return m.open()
}

// countedTables counts and traces the tables that Pebble writes.
type countedTables struct {
	vfs.FS
	r *run
}

func (c countedTables) Create(name string, category vfs.DiskWriteCategory) (vfs.File, error) {
	if strings.HasSuffix(name, ".sst") {
		c.r.s.locked(func() {
			c.r.net.writeTrace(fmt.Sprint(category, " creates ", name))
			if category == "pebble-compaction" {
				c.r.compacted++
			} else {
				c.r.flushed++
			}
		})
	}
	return c.FS.Create(name, category)
}

// describeMetastore says which one a run has had.
func (r *run) describeMetastore() (text string) {
	if len(r.machines) == 0 {
		return "the model of etcd and PostgreSQL"
	}
	r.s.locked(func() {
		text = fmt.Sprintf("Pebble, with %d tables from flushes and %d from compactions", r.flushed, r.compacted)
	})
	return text
}
