package replay

import (
	"cmp"
	"encoding/json"
	"fmt"
	"maps"
	"slices"
	"strconv"
	"strings"

	"nova/core"
	"nova/core/format"
	"nova/core/keys"
	"nova/core/law"
	"nova/core/plain"
	"nova/core/transcript"
	"nova/sim"
	simclients "nova/sim/clients"
	"nova/sim/world"
)

// The lines of an origin, as formats for both printing and scanning. A record holds them, so it
// needs no journal.
const (
	worldLine   = "world now=%d rev=%d whole=%t clients=%t"
	guardLine   = "guard"
	rowLine     = "row %+q rev=%d lease=%+q %+q"
	objectLine  = "object %+q %+q exists=%t size=%d %+q"
	uploadLine  = "upload %+q %+q %+q"
	partLine    = "part %+q %+q %+q %d %+q %+q"
	machineLine = "machine %+q shape=%x %+q %+q"
)

// Scene is the scene of any record: the cluster of a seed, or the state that a record has taken
// from journals.
func Scene(s *sim.Sim) {
	if s.Origin == nil {
		simclients.Nova(s)
		return
	}
	x := newScene(ContinueOptions{Seed: s.Seed}, &Continuation{}, newKnowledge())
	err := x.readOrigin(s)
	if err == nil {
		err = x.build()
	}
	if err != nil {
		s.BreakLaw(law.Contract, "the run cannot begin in its origin: %v", err)
		return
	}
	x.start(s)
}

// origin returns the scene as lines.
func (x *scene) origin() (lines []sim.OriginLine) {
	add := func(group, format string, args ...any) {
		lines = append(lines, sim.OriginLine{Group: group, Text: fmt.Sprintf(format, args...)})
	}
	add("", worldLine, x.result.Now, x.known.maxRev, x.options.Whole, x.options.Clients)
	if x.guarded {
		add("", guardLine)
	}
	for _, c := range x.live {
		shape, state, pending := c.encode()
		add("", machineLine, encodeBegin(c.begin), shape, state, pending)
	}
	for _, f := range x.known.standingRows() {
		add(groupOfRow(f.row), rowLine, f.row.Key, f.row.Rev, x.leaseOf(f), f.row.Val)
	}
	for _, o := range slices.SortedFunc(maps.Keys(x.known.objects), compareObjects) {
		if f := x.known.objects[o]; f.stands || !x.options.Whole {
			add(groupOfObject(o.Key), objectLine, o.Store, o.Key, f.stands, f.size, footerOf(f))
		}
	}
	for _, id := range x.known.uploadIDs() {
		group, parts := groupOfObject(id.obj.Key), x.known.uploads[id].parts
		add(group, uploadLine, id.obj.Store, id.obj.Key, id.id)
		for _, n := range slices.Sorted(maps.Keys(parts)) {
			add(group, partLine, id.obj.Store, id.obj.Key, id.id, n, parts[n].tag, plain.Append(nil, new(parts[n].body)))
		}
	}
	return lines
}

// readOrigin is the inverse of origin.
func (x *scene) readOrigin(s *sim.Sim) error {
	for _, line := range s.Origin {
		if err := x.readLine(line.Text, &s.Dials); err != nil {
			return fmt.Errorf("line %.60q: %w", line.Text, err)
		}
	}
	if len(x.live) == 0 {
		return ErrNoMachine
	}
	return nil
}

func (x *scene) readLine(text string, dials *core.Dials) (err error) {
	scan := func(format string, args ...any) bool {
		_, err = fmt.Sscanf(text, strings.ReplaceAll(format, "%+q", "%q"), args...)
		return err == nil
	}
	var id uploadID
	switch kind, _, _ := strings.Cut(text, " "); kind {
	case "world":
		scan(worldLine, &x.result.Now, &x.known.maxRev, &x.options.Whole, &x.options.Clients)
	case guardLine:
		x.guarded = true
	case "row":
		f := &rowFact{}
		scan(rowLine, &f.row.Key, &f.row.Rev, &f.lease, &f.row.Val)
		x.known.rows[f.row.Key], x.known.endedProcesses[f.lease] = f, true
	case "object":
		f := &objectFact{}
		scan(objectLine, &id.obj.Store, &id.obj.Key, &f.stands, &f.size, &f.tail)
		x.known.objects[id.obj], x.known.stores[id.obj.Store] = f, true
	case "upload":
		scan(uploadLine, &id.obj.Store, &id.obj.Key, &id.id)
		x.known.uploads[id], x.known.stores[id.obj.Store] = &uploadFact{parts: map[int32]partFact{}}, true
	case "part":
		var n int32
		var part partFact
		var body string
		if scan(partLine, &id.obj.Store, &id.obj.Key, &id.id, &n, &part.tag, &body) && x.known.uploads[id] != nil {
			err = plain.Decode(body, &part.body)
			x.known.uploads[id].parts[n] = part
		}
	case "machine":
		var begin, state, pending string
		var shape uint64
		c := &rootMachine{}
		if scan(machineLine, &begin, &shape, &state, &pending) {
			err = json.Unmarshal([]byte(begin), &c.begin)
		}
		if err == nil {
			c.begin.Env.Dials = *dials
			x.live = append(x.live, c)
			err = c.decode(shape, state, pending)
		}
	default:
		err = fmt.Errorf("this build knows no %q in an origin", kind)
	}
	return err
}

// encodeBegin leaves the dials out: the record has them.
func encodeBegin(b transcript.Begin) []byte {
	type env struct {
		Stores     core.Stores
		Process    string
		Generation uint32
	}
	text, err := json.Marshal(struct {
		transcript.Begin
		Env env
	}{b, env{b.Env.Stores, b.Env.Process, b.Env.Generation}})
	if err != nil {
		panic(err) // It holds only numbers and strings.
	}
	return text
}

// encode returns nothing for a machine that starts again.
func (c *rootMachine) encode() (shape uint64, state, pending []byte) {
	if c.machine == nil {
		return 0, nil, nil
	}
	return plain.Shape(c.machine.State()), plain.Append(nil, c.machine.State()), plain.Append(nil, new(c.inFlight()))
}

// decode restores the machine. If this build's machine has other types, it starts again instead,
// as after a crash.
func (c *rootMachine) decode(shape uint64, state, pending string) error {
	m, err := c.begin.Boot()
	if err != nil || shape != plain.Shape(m.State()) {
		return err
	}
	var effects []core.Effect
	if err := cmp.Or(plain.Decode(state, m.State()), plain.Decode(pending, &effects)); err != nil {
		return err
	}
	c.machine, c.pending = m, map[core.Path]sentEffect{}
	for _, e := range effects {
		c.pending[e.Path] = sentEffect{op: e.Op}
	}
	return nil
}

// footerOf returns an object's footer and trailer, without the blanked bytes before them.
func footerOf(f *objectFact) string {
	t, err := format.ParseTail(f.tail, f.size)
	if err != nil || !t.Whole || t.Footer.Len() == 0 {
		return f.tail
	}
	return f.tail[int64(len(f.tail))-(f.size-t.Window.Off):]
}

func compareObjects(a, b core.Obj) int {
	return cmp.Or(cmp.Compare(a.Store, b.Store), cmp.Compare(a.Key, b.Key))
}

// A group is everything about one stream or one chain: shrinking drops it whole, or not at all.
func streamGroup(id uint64) string   { return "stream-" + strconv.FormatUint(id, 10) }
func chainGroup(epoch uint64) string { return "chain-" + strconv.FormatUint(epoch, 10) }

func groupOfObject(key string) string {
	if name, err := keys.ParseSettled(key); err == nil {
		return streamGroup(name.Stream)
	}
	if _, epoch, _, err := keys.ParseSlot(key); err == nil {
		return chainGroup(epoch)
	}
	return ""
}

func groupOfRow(row core.Row) string {
	if _, epoch, _, err := keys.ParseChain(row.Key); err == nil {
		return chainGroup(epoch)
	}
	if id, _, err := keys.ParseRef(row.Key); err == nil {
		return streamGroup(id)
	}
	for _, parse := range []func(string) (uint64, error){
		keys.ParseStream, keys.ParseWriter, keys.ParseTrim, keys.ParseProducer, keys.ParseEmptyHint, keys.ParseStreamLease,
	} {
		if id, err := parse(row.Key); err == nil {
			return streamGroup(id)
		}
	}
	if _, _, err := keys.ParseName(row.Key); err == nil {
		if name, err := format.DecodeName(row.Val); err == nil {
			return streamGroup(name.ID)
		}
	}
	switch due, err := keys.ParseDue(row.Key); {
	case strings.HasPrefix(row.Key, "diary/"):
		return "audit-log"
	case err != nil:
		return ""
	case due.Object != "":
		return groupOfObject(due.Object)
	case due.Star != "":
		return chainGroup(due.Epoch)
	default:
		stream, _ := due.Retention()
		return streamGroup(stream)
	}
}

// dialectOf says what the stores of a continuation do where real stores differ.
func dialectOf(seed uint64) world.Dialect {
	return world.Dialect{RepeatComplete: []core.Outcome{core.Absent, core.Exists, core.OK}[seed%3], LateParts: seed%2 == 0}
}
