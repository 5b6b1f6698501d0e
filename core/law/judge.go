package law

import (
	"nova/core"
	"nova/core/format"
)

// ChangeKind says what changed.
type ChangeKind uint8

const (
	RowPut          ChangeKind = iota + 1 // Row was written
	RowGone                               // the row Row.Key was deleted
	ObjectPut                             // Object was written
	ObjectGone                            // the object Object.Key in Object.Store was deleted
	UploadPut                             // Upload was begun
	UploadGone                            // Upload was completed or aborted
	Acknowledged                          // a star acknowledged Ack to a client
	Asked                                 // a client sent Ask; nothing of it is done yet
	LossAccepted                          // a person accepted that the records of the missing slot Loss are lost
	RecordsAccepted                       // a person accepted that the damaged chunk Ack is lost
)

// Change is one write that took effect, or one word from or to a client.
type Change struct {
	Kind   ChangeKind
	Row    core.Row
	Object Object
	Upload Upload
	Ack    Ack
	Ask    Ask
	Loss   Loss
}

// Judge holds a world to the laws as it changes. Apply takes a change, Check judges
// whatever the changes can have affected. An object's bytes are read once: the host
// checks that they stay the same while the object stands.
//
// The judge keeps what stands by what the laws speak of: streams, chains, and groups.
// A group is everything about one derived key. A change marks the stream, chain or
// group that it touches as dirty. Within a stream, it marks as stale:
//
//   - the rows that were written, or whose slot, object or batch marker changed;
//   - the acknowledged chunks under such rows, or in a chain whose head changed;
//   - the rows and chunks that the watermark has passed.
//
// Check judges what is marked. Breaches of everything else still stand.
type Judge struct {
	dials    *core.Dials
	stores   *core.Stores
	checksum Checksum

	scope         Scope
	hearsAsks     bool    // the host tells what clients ask for
	knowsSizes    bool    // everything is written under the judge's dials
	now           core.Ms // true time; 0: the host does not say
	spread        core.Ms // how far the clocks of the processes differ, at most
	generation    uint64
	restores      []restore
	rows          map[string]*fact // by key
	objects       map[core.Obj]*object
	streams       map[uint64]*stream
	chains        map[chainID]*chain
	decommissions map[string]value[format.Decommission] // irrevocable records, by star
	groups        map[groupID]*group
	slotsByChunk  map[chunkID][]*object
	refCounts     map[refTarget]*Refs
	missingAcks   []*ackedChunk // for which law 3 does not hold
	accepted      map[Loss]bool // missing slots that a person accepted as lost
	replaced      *ref          // the row that was dropped last: a new one at its key takes its place
	scratch       []refTarget   // memory for judgeRow

	dirtyStreams []*stream
	dirtyChains  []*chain
	dirtyGroups  []*group

	standing  map[any][]Breach // by fact, object, upload, stream, chain or group
	transient []Breach         // of changes and deletions: Check returns them once
	report    Report
}

// NewJudge makes a judge of an empty world. The dials and stores must not change.
func NewJudge(d *core.Dials, st *core.Stores, ck Checksum) *Judge {
	return &Judge{
		dials: d, stores: st, checksum: ck, spread: d.Skew,
		rows: map[string]*fact{}, objects: map[core.Obj]*object{}, streams: map[uint64]*stream{},
		chains: map[chainID]*chain{}, decommissions: map[string]value[format.Decommission]{}, groups: map[groupID]*group{}, slotsByChunk: map[chunkID][]*object{},
		refCounts: map[refTarget]*Refs{}, accepted: map[Loss]bool{}, standing: map[any][]Breach{},
	}
}

// SetTime sets the true time of the changes that follow. Only a judge that knows the time
// judges law 4.
func (j *Judge) SetTime(t core.Ms) {
	if t != j.now {
		j.flushStreams() // deaths until now are dated before the time moves on
		j.now = t
	}
}

// Report says on how many things each law has been evaluated so far.
func (j *Judge) Report() Report { return j.report }

// Apply takes one change, in the order in which changes took effect.
func (j *Judge) Apply(c Change) {
	switch c.Kind {
	case RowPut:
		j.putRow(c.Row)
	case RowGone:
		j.dropRow(c.Row.Key)
	case ObjectPut:
		j.putObject(c.Object)
	case ObjectGone:
		j.dropObject(core.Obj{Store: c.Object.Store, Key: c.Object.Key})
	case UploadPut, UploadGone:
		j.setUpload(c.Upload, c.Kind == UploadPut)
	case Asked:
		j.noteAsk(c.Ask)
	case LossAccepted:
		j.acceptLoss(c.Loss)
	case RecordsAccepted:
		s := j.stream(c.Ack.Stream)
		s.losses = append(s.losses, reach{c.Ack.First, c.Ack.End()})
	case Acknowledged:
		s := j.stream(c.Ack.Stream)
		j.markAck(s.addAck(c.Ack))
	}
}

// Check judges what the changes since the last call can have affected. It returns every
// breach that stands, and those of changes that were wrong in themselves.
func (j *Judge) Check() []Breach {
	j.judgeDirty()
	if len(j.standing) == 0 && len(j.transient) == 0 {
		return nil
	}
	out := j.transient
	j.transient = nil
	for _, bs := range j.standing {
		out = append(out, bs...)
	}
	return sorted(out)
}

func (j *Judge) judgeDirty() {
	for _, s := range j.dirtyStreams {
		s.dirty = false
		j.setBreaches(s, j.judgeStream(s))
		if s.empty() {
			delete(j.streams, s.id)
		}
	}
	j.dirtyStreams = j.dirtyStreams[:0]
	for _, c := range j.dirtyChains {
		c.dirty = false
		j.setBreaches(c, j.judgeChain(c))
		if c.empty() {
			delete(j.chains, c.id)
		}
	}
	j.dirtyChains = j.dirtyChains[:0]
	for _, g := range j.dirtyGroups {
		g.dirty = false
		j.setBreaches(g, j.judgeGroup(g))
		if g.empty() {
			delete(j.groups, g.id)
		}
	}
	j.dirtyGroups = j.dirtyGroups[:0]
}

// setBreaches replaces the breaches of one thing.
func (j *Judge) setBreaches(thing any, bs []Breach) {
	if len(bs) == 0 {
		if len(j.standing) > 0 {
			delete(j.standing, thing)
		}
	} else {
		j.standing[thing] = bs
	}
}

func (j *Judge) evaluated(law Law) { j.report.Evaluated[law]++ }

func (j *Judge) markStream(s *stream) { addOnce(&j.dirtyStreams, s, &s.dirty) }
func (j *Judge) markChain(c *chain)   { addOnce(&j.dirtyChains, c, &c.dirty) }
func (j *Judge) markGroup(g *group)   { addOnce(&j.dirtyGroups, g, &g.dirty) }

// addOnce adds a thing to a list of what must be judged anew. The thing's flag says whether
// the list has it already.
func addOnce[T any](list *[]T, thing T, listed *bool) {
	if !*listed {
		*listed = true
		*list = append(*list, thing)
	}
}

func (j *Judge) stream(id uint64) *stream {
	s := j.streams[id]
	if s == nil {
		s = &stream{id: id}
		j.streams[id] = s
	}
	return s
}

func (j *Judge) chain(star string, epoch uint64) *chain {
	id := chainID{star, epoch}
	c := j.chains[id]
	if c == nil {
		c = &chain{id: id}
		j.chains[id] = c
	}
	return c
}

func (j *Judge) group(id groupID) *group {
	g := j.groups[id]
	if g == nil {
		g = &group{id: id}
		j.groups[id] = g
	}
	return g
}

// value is a decoded row: absent, present, or present and damaged.
type value[T any] struct {
	present, damaged bool
	v                T
}

func (x *value[T]) ok() bool { return x.present && !x.damaged }

// enterValue decodes a row into x, or clears x.
func enterValue[T any](f *fact, add bool, x *value[T], decode func(string) (T, error)) {
	v, err := decode(f.row.Val)
	f.check(err)
	if *x = (value[T]{}); add {
		*x = value[T]{present: true, damaged: err != nil, v: v}
	}
}

// chunkID says where a chunk begins.
type chunkID struct{ stream, first uint64 }
