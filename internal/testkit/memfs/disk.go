// Package memfs is a file system in memory that forgets what was not synced.
//
// It promises no more than POSIX. After a power cut each name in a folder leads to any one of the files
// that it has had since the folder's last sync, whatever became of the other names. A file has the bytes
// of its last sync, perhaps under the beginning of the later ones.
//
// A sync may fail. Its changes then stay in doubt until the next power cut, as Linux drops the pages that
// it could not write. The process that was told of the failure gets a false success if it tries again.
// Every sync of another process fails.
package memfs

import (
	"maps"
	"math/rand/v2"
	"slices"
	"strings"
	"sync"
	"syscall"
	"time"
)

// Disk is the file system of one machine. All methods may be called from many goroutines.
type Disk struct {
	// Changed is called when a path comes to have a file, with its bytes, or loses it: by a link, a
	// rename, an unlink or a power cut. It may be nil, and must not use the disk.
	Changed func(path, bytes string, exists bool)

	mu       sync.Mutex
	root     *node
	capacity int64
	used     int64 // by files with a name
	foreign  int64 // bytes that other programs take
	boots    int
	booted   time.Time
	serial   int
	failedIn *Process // the process whose sync of a folder has failed since the last power cut
}

// node is a file or a folder.
type node struct {
	names map[string]*node   // nil: it is a file
	doubt map[string][]*node // what else each name has led to since the last sync; nil stands for nothing

	bytes, synced string
	allocated     int64
	links         int
	modified      time.Time
	lock          *file
	dropped       bool // a sync has failed, and no later one has any effect
}

func newFolder() *node { return &node{names: map[string]*node{}, doubt: map[string][]*node{}} }

func (n *node) size() int64 { return max(int64(len(n.bytes)), n.allocated) }

// New returns an empty disk with so many bytes.
func New(capacity int64) *Disk {
	return &Disk{root: newFolder(), capacity: capacity, booted: time.Now()}
}

// Fill has another program take all but so many bytes.
func (d *Disk) Fill(leave int64) {
	d.mu.Lock()
	defer d.mu.Unlock()
	d.foreign = d.capacity - d.used - leave
}

// Empty removes what Fill has added.
func (d *Disk) Empty() {
	d.mu.Lock()
	defer d.mu.Unlock()
	d.foreign = 0
}

func (d *Disk) free() int64 { return max(d.capacity-d.used-d.foreign, 0) }

func partsOf(path string) []string {
	return strings.FieldsFunc(path, func(r rune) bool { return r == '/' })
}

func (d *Disk) find(path string) (*node, error) {
	n := d.root
	for _, name := range partsOf(path) {
		if n.names == nil {
			return nil, syscall.ENOTDIR
		}
		if n = n.names[name]; n == nil {
			return nil, syscall.ENOENT
		}
	}
	return n, nil
}

// set lets a name in a folder lead to a node, or to nothing.
func (d *Disk) set(folder *node, name string, n *node) {
	old := folder.names[name]
	folder.doubt[name] = append(folder.doubt[name], old)
	if old != nil {
		delete(folder.names, name)
		if old.links--; old.links == 0 {
			d.used -= old.size()
		}
	}
	if n != nil {
		folder.names[name] = n
		if n.links++; n.links == 1 {
			d.used += n.size()
		}
	}
}

func (n *node) sync() {
	if !n.dropped {
		n.synced = n.bytes
		clear(n.doubt)
	}
}

func (n *node) syncAll() {
	n.sync()
	for _, below := range n.names {
		below.syncAll()
	}
}

// candidates returns what a name in a folder may lead to after a power cut.
func (n *node) candidates(name string) []*node {
	return append(slices.Clip(n.doubt[name]), n.names[name])
}

// Outcomes returns the bytes that a power cut may leave at a path, and whether it may leave no file there.
// Of a file with unsynced bytes it gives the two extremes.
func (d *Disk) Outcomes(path string) (bytes []string, absent bool) {
	d.mu.Lock()
	defer d.mu.Unlock()
	at := []*node{d.root}
	for _, name := range partsOf(path) {
		var next []*node
		for _, folder := range at {
			next = append(next, folder.candidates(name)...)
		}
		absent = absent || slices.Contains(next, nil)
		at = slices.DeleteFunc(next, func(n *node) bool { return n == nil })
	}
	for _, n := range at {
		bytes = append(bytes, n.synced, n.bytes)
	}
	return bytes, absent
}

// Cut cuts the power, which ends all processes, and boots the machine again.
func (d *Disk) Cut(random *rand.Rand) {
	d.mu.Lock()
	defer d.mu.Unlock()
	before, after := map[string]string{}, map[string]string{}
	d.root.files("", before)
	d.boots, d.booted, d.used, d.failedIn = d.boots+1, time.Now(), 0, nil
	d.root = d.survivor(d.root, random, map[*node]*node{})
	d.root.files("", after)
	for _, path := range slices.Sorted(maps.Keys(before)) {
		if bytes, stays := after[path]; !stays || bytes != before[path] {
			d.tell(path, "", false)
			delete(before, path)
		}
	}
	for _, path := range slices.Sorted(maps.Keys(after)) {
		if _, stayed := before[path]; !stayed {
			d.tell(path, after[path], true)
		}
	}
}

// survivor returns what a power cut leaves of a node. Made has those that it has returned before.
func (d *Disk) survivor(n *node, random *rand.Rand, made map[*node]*node) *node {
	if made[n] != nil {
		return made[n]
	}
	if n.names == nil {
		bytes := n.synced
		if n.bytes != bytes && random.IntN(2) == 0 {
			written := random.IntN(len(n.bytes) + 1)
			bytes = n.bytes[:written] + n.synced[min(written, len(n.synced)):]
		}
		made[n] = &node{bytes: bytes, synced: bytes, allocated: n.allocated, modified: n.modified}
		return made[n]
	}
	left := newFolder()
	names := slices.AppendSeq(slices.Collect(maps.Keys(n.names)), maps.Keys(n.doubt))
	slices.Sort(names)
	for _, name := range slices.Compact(names) {
		all := n.candidates(name)
		if one := all[random.IntN(len(all))]; one != nil {
			d.set(left, name, d.survivor(one, random, made))
		}
	}
	left.sync()
	return left
}

// files collects the bytes of the files below a folder, by path.
func (n *node) files(path string, into map[string]string) {
	for name, below := range n.names {
		if below.names == nil {
			into[path+"/"+name] = below.bytes
		}
		below.files(path+"/"+name, into)
	}
}

func (d *Disk) tell(path, bytes string, exists bool) {
	if d.Changed != nil {
		d.Changed(path, bytes, exists)
	}
}
