package host

import (
	"context"
	"fmt"
	"math/rand/v2"
	"strings"
	"sync/atomic"
	"syscall"
	"time"

	"nova/core"
	"nova/internal/testkit/memfs"
	"nova/internal/testkit/memstores"
	"nova/prod/store"
	"nova/prod/store/dir"
	"nova/sim/world"
)

// One seed in directoriesEvery runs nova serve without a bucket.
const directoriesEvery, directoriesAt = 20, 12

const objectsDir = "/data/objects"

// directory is the disk of a server without a bucket. The judges see its files as the objects of a store,
// whether or not they are synced. The metastore loses nothing, as etcd syncs its own files.
type directory struct {
	*run
	disk    *memfs.Disk
	draw    *rand.Rand
	process *memfs.Process // of the server
	owner   atomic.Pointer[dir.Owner]
	syncs   chan heldSync // takes one only while a fault waits for it
	failed  chan struct{} // the owner has asked the process to end
}

// heldSync is a sync that waits for its result.
type heldSync struct {
	kind   memfs.Call
	result chan error
}

// runOnADirectory has users work on a server whose machine loses its power, whose syncs fail, and whose disk fills.
func (l Life) runOnADirectory() Report {
	drawn := drawShape(l.Seed)
	l.shape = shape{servers: 1, directory: true, weather: stormy, buckets: [core.Classes][]string{{dir.Name}, {dir.Name}},
		unprobed: true, encrypted: drawn.encrypted, recent: drawn.recent, batch: drawn.batch}
	l.Dials = func(d *core.Dials) { d.PartMin, d.PartMax, d.PartCount = d.OutputCap, 4<<30, 1 }
	r := l.begin()
	defer func() { r.directory.owner.Load().Close() }()
	u := r.newUser(0)
	defer u.over.CloseIdleConnections()
	topics := u.ledBy(3, r.stars...)
	stop := r.keepBusy(topics, 5, 300*time.Millisecond, func(u *user, t *topic) {
		if u.append(t); t == topics[2] && u.oneIn(3) {
			u.deleteStream(basin, t.name)
			_ = u.createStream(basin, t.name, settings{}) // It is judged.
		}
	})
	for until := time.Now().Add(6 * l.For); time.Now().Before(until); { // Until slots are deleted.
		time.Sleep(time.Duration(300+r.directory.draw.IntN(1500)) * time.Millisecond)
		r.directory.injectFault()
	}
	stop()
	r.undoAsTenant(r.directory.fillBriefly)
	return r.end(topics)
}

func (r *run) newDirectory() *directory {
	d := &directory{run: r, disk: memfs.New(4 << 30), draw: newRand(r.seed, 50), syncs: make(chan heldSync)}
	d.disk.Changed = d.tellJudges
	d.own()
	return d
}

func (d *directory) tellJudges(path, bytes string, exists bool) {
	key, isObject := strings.CutPrefix(path, objectsDir+"/"+dir.Name+"/")
	if !isObject {
		return
	}
	object, at := core.Obj{Store: dir.Name}, world.When{Admitted: now()}
	inCluster, own := memstores.OwnKey(key)
	if object.Key = key; own {
		object.Key = inCluster
	}
	op := core.Delete(object)
	if exists {
		op = core.Create(object, core.LiteralBody(bytes), now()+1)
	}
	d.s.locked(func() {
		if own {
			d.s.applyLocked(op, at)
		} else {
			d.s.noteLog(&op, &core.Reply{})
		}
	})
}

// beforeCall lets a sync take some time, or hands it to a fault.
func (d *directory) beforeCall(kind memfs.Call, _ string) error {
	if kind != memfs.SyncFile && kind != memfs.SyncFolder {
		return nil
	}
	held := heldSync{kind, make(chan error)}
	select {
	case d.syncs <- held:
		return <-held.result
	default:
		time.Sleep(d.net.between(time.Millisecond, 8*time.Millisecond))
		return nil
	}
}

// own opens the directory for the server's next process. Only a full disk may keep it from that.
func (d *directory) own() {
	for {
		failed := make(chan struct{}, 1)
		d.process, d.failed = d.disk.Start(d.beforeCall), failed
		owner, err := dir.Own(context.Background(), dir.Config{Dir: objectsDir, FS: d.process, Log: d.log, OnFailure: func(error) { failed <- struct{}{} }})
		if err == nil {
			d.owner.Store(owner)
			return
		}
		if !d.net.meets(diskFull, nil, "") {
			panic(fmt.Sprint("the directory does not open: ", err))
		}
		d.empty()
	}
}

func (d *directory) empty() {
	d.disk.Empty()
	d.net.begin(diskFull, 0)
}

// configOf returns how a process reaches the objects: a server as their owner, and a command beside it.
func (d *directory) configOf(p *process) store.Config {
	if p.node != nil {
		return store.Config{Backend: d.owner.Load().Store, SinglePut: true}
	}
	return store.Config{Backend: must(dir.OpenIn(d.disk.Start(func(memfs.Call, string) error { return nil }), objectsDir)), SinglePut: true}
}

// injectFault injects one, mostly just before one of the next syncs.
func (d *directory) injectFault() {
	kind := d.draw.IntN(6)
	if kind == 0 {
		d.fill()
		return
	}
	held := heldSync{result: make(chan error, 1)}
	for range d.draw.IntN(6) {
		close(held.result)
		select {
		case held = <-d.syncs:
		case <-time.After(300 * time.Millisecond):
			held = heldSync{result: make(chan error, 1)}
		}
	}
	if kind == 1 {
		d.failSync(held)
	} else {
		d.restart(kind > 2, func() { close(held.result) })
	}
}

// failSync fails a sync. After that of a folder, the server must ask to end, and the disk is mounted again.
func (d *directory) failSync(held heldSync) {
	defer d.net.open(syncFailed, "")()
	if held.result <- syscall.EIO; held.kind != memfs.SyncFolder {
		return
	}
	select {
	case <-d.failed:
	case <-time.After(time.Second):
		d.s.blame("the sync of a folder has failed, and the server goes on")
	}
	d.restart(true, func() {})
}

// fill has another program take the reserve or all of the disk for a while, perhaps across a restart.
func (d *directory) fill() {
	d.net.begin(diskFull, forGood)
	defer d.empty()
	defer d.net.open(diskFull, "")()
	d.disk.Fill(pick[int64](d.draw, 0, 0, 300, 100<<20))
	time.Sleep(time.Duration(d.draw.IntN(1500)) * time.Millisecond)
	if d.draw.IntN(2) == 0 {
		d.restart(d.draw.IntN(2) == 0, func() {})
	}
}

// restart kills the server or cuts the power, and starts the server again. It calls ended in between.
func (d *directory) restart(cutsPower bool, ended func()) {
	server := d.stars[0]
	server.down.Store(true)
	if d.process.Kill(); cutsPower {
		defer d.net.open(powerCut, "")()
		resume := d.suspendLaws() // The invariants judge what the cut has left, and not its steps.
		d.disk.Cut(d.draw)
		resume()
	}
	ended()
	d.stop(server, starKilled)
	d.owner.Load().Close()
	d.own()
	server.down.Store(false)
}
