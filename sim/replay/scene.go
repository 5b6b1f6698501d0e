package replay

import (
	"cmp"
	"fmt"
	"hash/fnv"
	"maps"
	"slices"
	"sort"
	"strings"

	"nova/core"
	"nova/core/format"
	"nova/core/keys"
	"nova/core/transcript"
	"nova/sim"
	"nova/sim/world"
)

// scene is the world of a journal at one turn, with the machines that go on in it.
type scene struct {
	options ContinueOptions
	result  *Continuation
	live    []*rootMachine
	known   *knowledge
	bodies  map[core.Obj]*world.Body // of objects that were looked up; nil if the bytes are not known
	world   *world.World
	stores  core.Stores
	laws    *partialLaws
	guarded bool // the run ends at the guard's first objection
}

func newScene(o ContinueOptions, result *Continuation, known *knowledge) *scene {
	return &scene{options: o, result: result, known: known, bodies: map[core.Obj]*world.Body{}}
}

// config returns a run that begins in the scene.
func (x *scene) config() sim.Config {
	o := &x.options
	return sim.Config{Seed: o.Seed, Plan: o.Plan, Dials: &x.live[0].begin.Env.Dials, Dialect: new(dialectOf(o.Seed)),
		Effects: cmp.Or(o.Effects, 4000), Instant: true, Scene: Scene, Origin: x.origin()}
}

// build makes the world from what is known of it.
func (x *scene) build() error {
	d := &x.live[0].begin.Env.Dials
	x.stores = x.live[0].begin.Env.Stores
	names := make([]core.Store, 0, len(x.known.stores))
	for s := range x.known.stores {
		names = append(names, s)
	}
	for _, of := range x.stores.ByClass {
		names = append(names, of...)
	}
	x.world = world.New(world.LimitsOf(d), dialectOf(x.options.Seed), names...)
	x.laws = &partialLaws{whole: x.options.Whole, brokenBefore: map[string]bool{}, absentObjects: map[core.Obj]bool{}}
	x.raiseCounters()
	x.fillRows()
	x.fillStores()
	x.world.Blob = func(p *core.Piece) world.Body { return world.Forge(p.Len, p.CRC) }
	x.world.Dark = func(o core.Obj) bool { return !x.options.Whole && !x.laws.absentObjects[o] }
	return x.laws.judgeBeginning(x, d)
}

// raiseCounters keeps the ids of known streams from being given out again. The journal may not
// show the write of a counter.
func (x *scene) raiseCounters() {
	for _, f := range x.known.standingRows() {
		id, err := keys.ParseStream(f.row.Key)
		if err != nil {
			continue
		}
		counter := core.Row{Version: core.Version{Key: keys.StreamCounter(id), Rev: f.row.Rev}, Val: format.EncodeNumber(id)}
		if known := x.known.rows[counter.Key]; known != nil {
			if last, err := format.DecodeNumber(known.row.Val); err == nil && last >= id {
				continue
			}
		}
		x.known.rows[counter.Key] = &rowFact{row: counter}
	}
}

// leaseOf returns the process with whose session a row goes, or "". The owner of a leased row that
// was only read is not known, so such a row stays.
func (x *scene) leaseOf(f *rowFact) string {
	owns := func(c *rootMachine) bool { return c.begin.Env.Process == f.lease }
	if f.lease != "" && (x.known.endedProcesses[f.lease] || slices.ContainsFunc(x.live, owns)) {
		return f.lease
	}
	return ""
}

// fillRows puts the rows that exist. If the process of a leased row has ended, the row goes soon.
func (x *scene) fillRows() {
	for _, f := range x.known.standingRows() {
		lease := x.leaseOf(f)
		if lease != "" {
			lease = sim.FirstSession(lease)
			x.world.Meta.Grant(lease, x.result.Now+x.live[0].begin.Env.Dials.SessionTTL)
		}
		x.world.PutRow(f.row, lease)
		x.result.Rows++
	}
	x.world.Raise(x.known.maxRev)
}

// fillStores puts the objects whose footers are known, and the unfinished uploads.
func (x *scene) fillStores() {
	for _, o := range slices.SortedFunc(maps.Keys(x.known.objects), compareObjects) {
		if !x.known.objects[o].stands {
			x.laws.absentObjects[o] = true
			continue
		}
		if b := x.objectBody(o); b != nil {
			x.world.PutObject(o.Store, o.Key, *b, x.result.Now)
			x.result.Objects++
		} else {
			x.result.Dark++
		}
	}
	for _, id := range x.known.uploadIDs() {
		u := x.known.uploads[id]
		var parts []world.Part
		for n, p := range u.parts {
			var b world.Body
			for i := range p.body {
				b = world.Join(b, x.pieceBody(&p.body[i]))
			}
			parts = append(parts, world.Part{Num: n, Tag: p.tag, Body: b})
		}
		sort.Slice(parts, func(i, j int) bool { return parts[i].Num < parts[j].Num })
		x.world.PutUpload(id.obj.Store, id.obj.Key, id.id, parts)
		x.result.Uploads++
	}
}

// objectBody returns the bytes of an object, or nil if its footer is not known.
func (x *scene) objectBody(o core.Obj) *world.Body {
	if b, ok := x.bodies[o]; ok {
		return b
	}
	var b *world.Body
	if f := x.known.objects[o]; f != nil && f.stands && f.size >= 0 {
		b = forgeBody(f)
	}
	x.bodies[o] = b
	return b
}

// forgeBody makes the bytes of an object from its tail. The bytes of chunks are invented, with the
// right checksums. forgeBody returns nil if the tail does not hold the whole footer.
func forgeBody(f *objectFact) *world.Body {
	if f.size == int64(len(f.tail)) {
		t, err := format.ParseTail(f.tail, f.size)
		if err != nil || t.Footer.Len() == 0 { // a fence, or an object that is not Nova's
			b := world.Literal(f.tail)
			return &b
		}
	}
	t, err := format.ParseTail(f.tail, f.size)
	if err != nil || !t.Whole {
		return nil
	}
	var parts []world.Body
	at := int64(0)
	for i := range t.Footer.Len() {
		c := t.Footer.Chunk(i)
		parts = append(parts, world.Literal(strings.Repeat("\x00", int(c.Off-at))), world.Forge(c.Len, c.CRC))
		at = c.Off + c.Len
	}
	parts = append(parts, world.Literal(strings.Repeat("\x00", int(t.Window.Off-at))), world.Literal(f.tail[int64(len(f.tail))-(f.size-t.Window.Off):]))
	b := world.Join(parts...)
	return &b
}

// pieceBody returns the bytes of a piece that a machine has sent. Bytes that are not known are
// invented, with the right checksum.
func (x *scene) pieceBody(p *core.Piece) world.Body {
	switch {
	case p.Kind == core.Literal:
		return world.Literal(p.Bytes)
	case p.Kind == core.Range:
		for _, from := range append([]core.Obj{p.From}, p.Also...) {
			if b := x.objectBody(from); b != nil && p.Off >= 0 && p.Off+p.Len <= b.Size() {
				return b.Slice(p.Off, p.Len)
			}
		}
	}
	if p.NoCRC { // without a checksum, each piece still needs bytes that differ from others
		h := fnv.New32a()
		_, _ = fmt.Fprintf(h, "{%s %s} %d", p.From.Store, p.From.Key, p.Off) // A hash never fails.
		return world.Forge(p.Len, h.Sum32())
	}
	return world.Forge(p.Len, p.CRC)
}

// start puts the world and the machines into a run of the simulator.
func (x *scene) start(s *sim.Sim) {
	s.BeginIn(x.result.Now, x.stores, x.world)
	s.Laws = x.laws
	if x.guarded {
		s.StopAtObjection()
	}
	s.ExpireSessionsAt(x.result.Now + s.Dials.SessionTTL)
	asking := &clients{scene: x}
	counts := map[transcript.Role]int{}
	for _, c := range x.live {
		a := &actor{begin: c.begin, name: fmt.Sprintf("%s-%d", c.begin.Role, counts[c.begin.Role])}
		counts[c.begin.Role]++
		member := sim.CastMember{Name: a.name, Role: c.begin.Role.String(), Class: c.begin.Class}
		if s.Cast != nil && !slices.Contains(s.Cast, member) {
			continue
		}
		s.StartedCast = append(s.StartedCast, member)
		if c.begin.Role == transcript.Star {
			asking.stars = append(asking.stars, a)
		}
		if c.machine == nil {
			s.StartProcess(a)
		} else {
			s.ResumeProcess(a, c.begin.Env.Process, c.machine, c.inFlight())
		}
	}
	if x.options.Clients {
		s.SetClients(asking)
	}
}

// actor runs a machine of the journal in the simulator.
type actor struct {
	begin transcript.Begin
	name  string
}

// Name returns a name that no other machine has.
func (a *actor) Name() string { return a.name }

// AuditorPath implements sim.Auditor.
func (a *actor) AuditorPath(at core.Path) (core.Path, bool) {
	return at, a.begin.Role == transcript.Auditor
}

// Floor returns the current revision. A journal has no backups, so they count as up to date.
func (a *actor) Floor(p *sim.Proc) int64 { return p.Sim.World.Meta.Rev() }

// NewMachine boots the same machine anew, after the simulator has cut its process.
func (a *actor) NewMachine(p *sim.Proc) core.Machine {
	b := a.begin
	b.Env.Process = p.Name
	p.Env = b.Env
	m, err := b.Boot()
	if err != nil {
		panic(err) // the replay has booted the same machine before
	}
	return m
}

// MayRestart reports whether the machine starts again after a cut. The machine of a client's request
// does not: the client would have to ask again.
func (a *actor) MayRestart() bool {
	switch a.begin.Role {
	case transcript.Auditor, transcript.Star, transcript.Decommission:
		return true
	}
	return false
}
