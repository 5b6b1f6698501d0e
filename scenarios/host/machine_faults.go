package host

import (
	"math/rand/v2"
	"strings"
	"syscall"
	"time"

	"nova/internal/testkit/memfs"
)

// heldSync is a sync that waits for its result.
type heldSync struct {
	files  *openFiles
	kind   memfs.Call
	path   string
	result chan error
}

// beforeCall fails half of the reads of tables during that fault. It lets a sync take some time, or hands it to a fault.
func (f *openFiles) beforeCall(kind memfs.Call, path string) error {
	if !f.inUse.Load() || f.life.Err() != nil {
		return nil
	}
	isTable := strings.HasSuffix(path, ".sst")
	if kind == memfs.Read && isTable && f.net.meets(readFailed, nil, "") && f.net.between(0, 1) == 0 {
		f.s.locked(f.doubtPending)
		return syscall.EIO
	}
	if kind != memfs.SyncFile && kind != memfs.SyncFolder {
		return nil
	}
	held := heldSync{f, kind, path, make(chan error)}
	select {
	case f.syncs <- held:
		return <-held.result
	default:
	}
	if !strings.HasPrefix(path, pebbleDir) {
		time.Sleep(f.net.between(time.Millisecond, 8*time.Millisecond))
	} else if isTable || strings.HasSuffix(path, ".log") { // Pebble may hold a mutex during its other syncs.
		time.Sleep(f.net.between(200*time.Microsecond, 3*time.Millisecond))
	}
	return nil
}

// injectFault injects a fault of the disk, mostly just before one of the next syncs.
func (m *machine) injectFault(draw *rand.Rand) {
	f := pick(draw, diskFull, readFailed, syncFailed, starKilled, powerCut, powerCut, powerCut)
	if !m.net.has(f.String()) {
		return
	}
	switch f {
	case diskFull:
		m.fill(draw)
	case readFailed:
		long := m.net.between(100*time.Millisecond, time.Second)
		m.net.noteForAll(f, "", long)
		m.net.begin(f, long)
	case syncFailed:
		m.failSync(m.holdSync(draw), draw.IntN(2) == 0)
	default:
		held := m.holdSync(draw)
		held.files.kill(f == powerCut)
		close(held.result)
	}
}

// holdSync returns one of the next syncs or, if none comes soon, one without a path.
func (m *machine) holdSync(draw *rand.Rand) heldSync {
	for range draw.IntN(10) {
		select {
		case held := <-m.syncs:
			if draw.IntN(4) == 0 {
				return held
			}
			close(held.result)
		case <-time.After(100 * time.Millisecond):
		}
	}
	return heldSync{files: m.open(), result: make(chan error, 1)}
}

func (f *openFiles) kill(cutsPower bool) {
	if cutsPower {
		f.losesPower.Store(true)
	}
	f.crash()
}

// failSync fails a sync. After that of a folder or of the metastore, the server must end. A folder's also has the
// disk mounted again.
func (m *machine) failSync(held heldSync, cutsPower bool) {
	defer m.net.open(syncFailed, "")()
	if held.kind != memfs.SyncFolder && !strings.HasPrefix(held.path, pebbleDir) {
		held.result <- syscall.EIO
		return
	}
	held.files.losesPower.Store(cutsPower || held.kind == memfs.SyncFolder)
	held.result <- syscall.EIO
	select {
	case <-held.files.life.Done():
	case <-time.After(time.Second):
		m.s.blame("the sync of " + held.path + " has failed, and the server goes on")
	}
}

// fill has another program take the reserve or all of the disk for a while, perhaps across a restart.
func (m *machine) fill(draw *rand.Rand) {
	m.net.begin(diskFull, forGood)
	defer m.empty()
	defer m.net.open(diskFull, "")()
	m.disk.Fill(pick[int64](draw, 0, 300, 8<<20, 100<<20))
	time.Sleep(time.Duration(draw.IntN(1500)) * time.Millisecond)
	if draw.IntN(2) == 0 {
		m.open().kill(draw.IntN(2) == 0)
		m.open()
	}
}

// fillBriefly takes the disk's reserve for longer than a client's patience.
func (m *machine) fillBriefly() {
	m.net.begin(diskFull, forGood)
	over := m.net.open(diskFull, "")
	m.disk.Fill(100 << 20)
	time.AfterFunc(6*time.Second, func() {
		over()
		m.empty()
	})
	time.Sleep(1500 * time.Millisecond) // The server has seen it.
}

func (m *machine) empty() {
	m.disk.Empty()
	m.net.begin(diskFull, 0)
}
