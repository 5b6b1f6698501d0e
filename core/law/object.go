package law

import (
	"cmp"
	"slices"
	"strings"

	"nova/core"
	"nova/core/format"
	"nova/core/keys"
)

// object is an object that stands.
type object struct {
	addr    core.Obj
	size    int64
	rawTail string
	*contents

	chain      *chain // if the object is a slot
	slotNumber uint64
	group      *group // if the object is a settled object
	key        keys.Settled

	checksums []checksumResult
}

// contents is what an object's last bytes say. Equal replicas share one contents.
type contents struct {
	tail   format.Tail
	sound  bool           // tail decodes, with the whole footer
	chunks []format.Chunk // of the footer, in its order
	sorted []int32        // indices of chunks, by stream and first record
}

func decodeContents(size int64, raw string) *contents {
	t, err := format.ParseTail(raw, size)
	if err != nil || !t.Whole {
		return &contents{}
	}
	c := &contents{tail: t, sound: true, chunks: t.Footer.Chunks()}
	c.sorted = make([]int32, len(c.chunks))
	for i := range c.sorted {
		c.sorted[i] = int32(i)
	}
	by := func(a, b int32) int {
		x, y := &c.chunks[a], &c.chunks[b]
		return cmp.Or(cmp.Compare(x.Stream, y.Stream), cmp.Compare(x.First, y.First))
	}
	if !slices.IsSortedFunc(c.sorted, by) {
		slices.SortStableFunc(c.sorted, by)
	}
	return c
}

// checksumResult says how the bytes of a chunk compare with the footer's checksum.
type checksumResult uint8

const (
	notRead checksumResult = iota
	matches
	differs
	unreadable
)

func (j *Judge) putObject(v Object) {
	addr := core.Obj{Store: v.Store, Key: v.Key}
	if old := j.objects[addr]; old != nil {
		j.evaluated(6)
		if old.size == v.Size && old.rawTail == v.Tail {
			return
		}
		j.transient = append(j.transient, Breach{6, objectName(addr), "it existed, and its bytes have changed"})
		j.removeObject(old)
	}
	o := &object{addr: addr, size: v.Size, rawTail: v.Tail}
	j.objects[addr] = o
	j.addObject(o)
}

// loadContents decodes an object's contents, or takes those of an equal replica.
func (o *object) loadContents(s *slot) {
	if s != nil {
		for _, r := range s.objects {
			if r.size == o.size && r.rawTail == o.rawTail {
				o.contents = r.contents
			}
		}
	}
	if o.contents == nil {
		o.contents = decodeContents(o.size, o.rawTail)
	}
}

// ForeignObject is what a breach says of an object whose key Nova does not make.
const ForeignObject = "this file is not Nova's: move or delete it"

// addObject adds an object to its chain or its group.
func (j *Judge) addObject(o *object) {
	if strings.HasPrefix(o.addr.Key, "chain/") {
		star, epoch, slot, err := keys.ParseSlot(o.addr.Key)
		if err != nil {
			j.standing[o] = []Breach{{0, objectName(o.addr), ForeignObject}}
			return
		}
		o.chain, o.slotNumber = j.chain(star, epoch), slot
		s := o.chain.slot(slot)
		o.loadContents(s)
		s.objects = append(s.objects, o)
		o.chain.count(o, 1)
		j.indexChunks(o, s, true)
		return
	}
	key, err := keys.ParseSettled(o.addr.Key)
	if err != nil || !key.HasInc {
		what := "foreign: it names no incarnation"
		if err != nil {
			what = ForeignObject
		}
		j.standing[o] = []Breach{{0, objectName(o.addr), what}}
		return
	}
	o.group, o.key = j.group(groupOf(key)), key
	o.loadContents(nil)
	o.group.objects = append(o.group.objects, o)
	j.judgeOutputSize(o)
	j.markGroup(o.group)
	j.markRefsOfGroup(o.group)
}

// indexChunks adds a slot's chunks to slotsByChunk, or removes them. The rows that name
// the slot are judged anew, and acknowledged chunks that were missing, or that this
// slot held.
func (j *Judge) indexChunks(o *object, s *slot, add bool) {
	j.markChain(o.chain)
	j.markRefsOfSlot(s)
	if !o.sound {
		return
	}
	for i := range o.chunks {
		id := chunkID{o.chunks[i].Stream, o.chunks[i].First}
		if add {
			j.slotsByChunk[id] = append(j.slotsByChunk[id], o)
		} else if rest := without(j.slotsByChunk[id], o); len(rest) > 0 {
			j.slotsByChunk[id] = rest
		} else {
			delete(j.slotsByChunk, id)
		}
		if st := j.streams[id.stream]; st != nil {
			for k := st.findAck(id.first); k < len(st.acks) && st.acks[k].First == id.first; k++ {
				if p := st.acks[k]; add && p.whyMissing != "" || !add && p.slot == o {
					j.markAck(p)
				}
			}
		}
	}
}

func without(os []*object, o *object) []*object {
	return slices.DeleteFunc(os, func(p *object) bool { return p == o })
}

func (j *Judge) dropObject(addr core.Obj) {
	o := j.objects[addr]
	if o == nil {
		return
	}
	if j.now != 0 {
		j.flushStreams() // deaths before the deletion are dated before it
		j.judgeDeletion(o)
	}
	j.removeObject(o)
	if id := o.target(); j.refCounts[id] != nil && j.refCounts[id].Live == 0 && !j.targetStands(id) {
		delete(j.refCounts, id)
	}
}

// removeObject is the inverse of addObject.
func (j *Judge) removeObject(o *object) {
	delete(j.objects, o.addr)
	if len(j.standing) > 0 {
		delete(j.standing, o)
	}
	switch {
	case o.chain != nil:
		s := o.chain.slot(o.slotNumber)
		s.objects = without(s.objects, o)
		o.chain.count(o, -1)
		o.chain.untidy = true
		j.indexChunks(o, s, false)
	case o.group != nil:
		o.group.objects = without(o.group.objects, o)
		j.markGroup(o.group)
		j.markRefsOfGroup(o.group)
	}
}

func (j *Judge) setUpload(u Upload, add bool) {
	key, err := keys.ParseSettled(u.Key)
	if err != nil || !key.HasInc {
		if !add {
			delete(j.standing, u)
			return
		}
		what := "an unfinished upload of what is no settled object"
		j.standing[u] = []Breach{{1, uploadName(u), what}}
		return
	}
	g := j.group(groupOf(key))
	j.markGroup(g)
	g.uploads = slices.DeleteFunc(g.uploads, func(x openUpload) bool { return x.upload == u })
	if add {
		g.uploads = append(g.uploads, openUpload{u, key})
	}
}

// findChunk is the index in chunks of a stream's chunk that begins at first, or -1.
func (o *object) findChunk(stream, first uint64) int {
	i, ok := o.searchChunk(stream, first)
	if !ok {
		return -1
	}
	return int(o.sorted[i])
}

// searchChunk is the index in sorted of a stream's first chunk that begins at first or
// later. It reports whether the chunk begins at first.
func (o *object) searchChunk(stream, first uint64) (int, bool) {
	lo, hi := 0, len(o.sorted)
	for lo < hi {
		h := int(uint(lo+hi) >> 1)
		if c := &o.chunks[o.sorted[h]]; c.Stream < stream || c.Stream == stream && c.First < first {
			lo = h + 1
		} else {
			hi = h
		}
	}
	if lo == len(o.sorted) {
		return lo, false
	}
	c := &o.chunks[o.sorted[lo]]
	return lo, c.Stream == stream && c.First == first
}

// searchRecord is the index in sorted of the stream's chunk that holds record seq, or of
// the next chunk if none does.
func (o *object) searchRecord(stream, seq uint64) int {
	i, ok := o.searchChunk(stream, seq)
	if !ok && i > 0 {
		if c := &o.chunks[o.sorted[i-1]]; c.Stream == stream && c.End() > seq {
			return i - 1
		}
	}
	return i
}

// verify compares the bytes of chunk i with the footer's checksum. It reads them once.
func (j *Judge) verify(o *object, i int) checksumResult {
	if o.checksums == nil {
		o.checksums = make([]checksumResult, len(o.chunks))
	}
	if o.checksums[i] == notRead {
		c := &o.chunks[i]
		switch crc, ok := j.checksum(o.addr, c.Off, c.Len); {
		case !ok:
			o.checksums[i] = unreadable
		case crc == c.CRC:
			o.checksums[i] = matches
		default:
			o.checksums[i] = differs
		}
	}
	return o.checksums[i]
}

func objectName(o core.Obj) string { return string(o.Store) + ":" + o.Key }

func uploadName(u Upload) string { return string(u.Store) + ":" + u.Key + "?upload=" + u.ID }
