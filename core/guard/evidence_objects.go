package guard

import (
	"maps"
	"slices"
	"sort"
	"strings"

	"nova/core"
	"nova/core/format"
	"nova/core/keys"
)

// settled is what a job knows of a settled object.
type settled struct {
	key  string
	name keys.Settled

	// From the refs. An object that was seen dead never lives again, once its intent is condemned.
	named, live, dead bool

	// From its intent.
	store     core.Store
	confirmed core.Ms // when the request was sent that last showed the intent uncondemned
	condemned string  // the key of its condemned intent

	// From the stores.
	footer    format.Footer
	window    format.FooterWindow
	size      int64
	checked   ranges     // bytes whose checksum was compared
	absentIn  core.Store // it was deleted there, or last read as absent
	noUploads bool
	upload    string                 // that the job has begun
	parts     map[int32][]core.Piece // of that upload
	unsure    bool                   // a write may still land
}

// object returns what is known of the settled object at a key.
func (e *evidence) object(key string) *settled {
	name, _ := keys.ParseSettled(key)
	d := e.stream(name.Stream).details()
	o := d.objectAt(key)
	if o == nil {
		o = &settled{key: key, name: name}
		d.objects = append(d.objects, o)
		d.judgeObjects()
	}
	return o
}

// knownObject returns nil if the job has not met the object.
func (e *evidence) knownObject(key string) *settled {
	if s := e.streams[streamOf(key)]; s != nil && s.detail != nil {
		return s.objectAt(key)
	}
	return nil
}

func (d *detail) objectAt(key string) *settled {
	for _, o := range d.objects {
		if o.key == key {
			return o
		}
	}
	return nil
}

// judgeObjects notes what the refs say of each object. Only the ref that covers an object's first
// record can name it, and that ref also covers its chunks.
func (d *detail) judgeObjects() {
	for _, o := range d.objects {
		d.judgeObject(o, o.name.First)
		if o.footer.Len() > 0 {
			d.judgeObject(o, o.footer.Chunk(0).First)
		}
	}
}

func (d *detail) judgeObject(o *settled, record uint64) {
	i := d.find(record)
	if i == len(d.refs) {
		o.dead = o.dead || d.seen.cover(record, endless)
		return
	}
	n := entryOf(d.refs[i:i+1], o.name)
	o.named = o.named || n != nil
	if n != nil && isLive(n) {
		o.live, o.dead = true, false
	} else if !d.refs[i].damaged && d.seen.cover(record, d.refs[i].End) {
		o.dead = true
	}
}

// sawDead reports whether the job has seen that no ref of a live stream keeps an object alive.
func (e *evidence) sawDead(key string) bool {
	o := e.object(key)
	return o.dead || e.stream(o.name.Stream).deleted
}

// incarnation returns the key of the object that an intent at a derived key watches.
func incarnation(derived string, x *format.Intent, rev int64) string {
	name, _ := keys.ParseSettled(derived)
	if x.Shared {
		rev = x.CreatedRev
	}
	return name.WithIncarnation(keys.Incarnation{Generation: x.Generation, CreatedRev: rev}).Key()
}

// learnIntent takes an intent that a request of some time has read or written.
func (e *evidence) learnIntent(r *core.Row, asked core.Ms) {
	m, _ := keys.ParseDue(r.Key)
	x, err := format.DecodeIntent(r.Val)
	switch {
	case err != nil:
	case !x.Condemned:
		o := e.object(incarnation(m.Object, &x, r.Rev))
		o.store, o.confirmed = x.Store, max(o.confirmed, asked)
	case e.object(m.Object).condemned == "":
		o := e.object(m.Object)
		o.condemned, o.confirmed = r.Key, 0
		e.stream(o.name.Stream).forgetRefs() // A commit was possible until now.
	}
}

// learnObject takes the reply to an operation on a settled object.
func (e *evidence) learnObject(op *core.Op, r *core.Reply) {
	o, ok := e.object(op.Key), r.Outcome == core.OK
	o.unsure = o.unsure || op.Mutates() && r.Outcome == core.Unknown
	switch op.Kind {
	case core.KReadRange, core.KReadTail:
		o.learnRead(op, r)
	case core.KFetch:
		if ok {
			o.checked.add(uint64(op.Off), uint64(op.Off+op.Len))
		}
	case core.KDelete:
		if ok || r.Outcome == core.Absent {
			o.absentIn = op.Store
		}
	case core.KListUploads:
		o.noUploads = ok && len(r.Items) == 0 || r.Retired()
	case core.KCreateUpload:
		o.upload, o.parts = r.Val, nil
	case core.KUploadPart:
		if ok {
			set(&o.parts, op.Num, op.Body)
		}
	case core.KCopyPart:
		if ok { // The store compares no checksum.
			set(&o.parts, op.Num, []core.Piece{{Kind: core.Range, NoCRC: true, Len: core.BodySize(op.Body)}})
		}
	case core.KCreate:
		if ok {
			o.learnBody(op.Body)
		}
	case core.KComplete:
		var body []core.Piece
		for _, n := range slices.Sorted(maps.Keys(o.parts)) {
			body = append(body, o.parts[n]...)
		}
		if ok && len(o.parts) == len(op.Parts) {
			o.learnBody(body)
		}
		o.parts = nil
	default:
	}
}

func (o *settled) learnRead(op *core.Op, r *core.Reply) {
	switch {
	case r.Outcome == core.Absent || r.Retired():
		o.absentIn = op.Store
	case r.Outcome != core.OK:
	case op.Kind == core.KReadTail:
		o.absentIn = ""
		o.learnTail(r.Val, r.Size)
	default:
		o.absentIn = ""
		if footer, err := format.DecodeFooter(r.Val); err == nil {
			o.footer, o.window = footer, format.FooterWindow{Off: op.Off, Len: op.Len}
		}
	}
}

func (o *settled) learnTail(tail string, size int64) {
	t, err := format.ParseTail(tail, size)
	if err != nil || t.Kind != format.SettledObject {
		return
	}
	o.size, o.window = size, t.Window
	if t.Whole {
		o.footer = t.Footer
	}
}

// learnBody takes the object that the job has written. A chunk counts as checked if the host has
// compared its bytes with the checksum that the footer gives it.
func (o *settled) learnBody(body []core.Piece) {
	var tail strings.Builder
	for i := range body {
		tail.WriteString(body[i].Bytes)
	}
	o.learnTail(tail.String(), core.BodySize(body))
	offset, next := int64(0), 0
	for i := range body {
		p := &body[i]
		for ; next < o.footer.Len(); next++ {
			c := o.footer.Chunk(next)
			if c.Off > offset {
				break
			}
			if c.Off == offset && p.Kind == core.Range && !p.NoCRC && p.Len == c.Len && p.CRC == c.CRC {
				o.checked.add(uint64(c.Off), uint64(c.Off+c.Len))
			}
		}
		offset += p.Size()
	}
}

// chunkAt returns the chunk of the object that begins with a record.
func (o *settled) chunkAt(first uint64) (c format.Chunk, found bool) {
	i := sort.Search(o.footer.Len(), func(i int) bool { return o.footer.Chunk(i).First >= first })
	if i == o.footer.Len() {
		return c, false
	}
	c = o.footer.Chunk(i)
	return c, c.First == first
}

// holds reports whether the object has the same records as a chunk, in bytes that were checked.
func (o *settled) holds(want *format.Chunk) bool {
	c, found := o.chunkAt(want.First)
	return found && c.Count == want.Count && c.Len == want.Len && c.CRC == want.CRC && o.checked.cover(uint64(c.Off), uint64(c.Off+c.Len))
}
