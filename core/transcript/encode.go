package transcript

import (
	"fmt"

	"nova/core"
	"nova/core/duty"
	"nova/core/format"
	"nova/core/serve"
	"nova/core/wire"
)

// Append appends a record, without its frame.
func Append(b []byte, r *Record) []byte {
	w := writer{b}
	w.Byte(byte(r.Kind))
	switch r.Kind {
	case KSegment:
		s := &r.Segment
		w.Uint(s.Seq)
		w.Int(int64(s.Wall))
		w.Uint(s.Serial)
		w.Text(s.Commit)
		w.Text(s.Go)
		w.Text(s.Arch)
	case KBegin:
		w.begin(&r.Begin)
	case KState:
		s := &r.State
		w.begin(&s.Begin)
		w.Uint(s.N)
		w.Int(int64(s.Now))
		w.effects(s.Pending)
		w.Uint(s.Shape)
		w.Text(s.Bytes)
	case KTurn:
		return AppendTurn(b, &r.Turn)
	case KGap:
		w.Uint(r.Gap.Dropped)
	case KEnd:
		w.Uint(r.End.Root)
		w.Text(r.End.Why)
	}
	return w.Writer
}

// AppendTurn is Append of a turn, which is what a host does all day: it allocates
// nothing but b.
func AppendTurn(b []byte, t *Turn) []byte {
	w := writer{b}
	w.Byte(byte(KTurn))
	w.Uint(t.Root)
	w.Uint(t.Serial)
	w.Uint(t.N)
	w.Int(int64(t.Now))
	if w.Flag(t.First); !t.First {
		w.path(t.At)
		w.reply(&t.Reply)
	}
	w.effects(t.Out)
	w.Flag(t.Done)
	w.Text(t.Panic)
	return w.Writer
}

// Decode decodes a record, strictly: every field in bounds, nothing left over. Its
// texts share the bytes of s.
func Decode(s string) (r Record, err error) {
	p := reader{wire.Reader{Rest: s}}
	switch r.Kind = Kind(p.Byte()); r.Kind {
	case KSegment:
		r.Segment = Segment{Seq: p.Uint(), Wall: core.Ms(p.Int()), Serial: p.Uint(), Commit: p.Text(), Go: p.Text(), Arch: p.Text()}
	case KBegin:
		r.Begin, err = p.begin()
	case KState:
		r.State.Begin, err = p.begin()
		r.State.N = p.Uint()
		r.State.Now = core.Ms(p.Int())
		r.State.Pending = p.effects()
		r.State.Shape = p.Uint()
		r.State.Bytes = p.Text()
	case KTurn:
		r.Turn = p.turn()
	case KGap:
		r.Gap.Dropped = p.Uint()
	case KEnd:
		r.End = End{Root: p.Uint(), Why: p.Text()}
	default:
		p.Bad = true
	}
	if err == nil && !p.Whole() {
		err = fmt.Errorf("%w: no record of kind %s", ErrDamaged, r.Kind)
	}
	if err != nil {
		return Record{}, err
	}
	return r, nil
}

func (p *reader) turn() (t Turn) {
	t.Root = p.Uint()
	t.Serial = p.Uint()
	t.N = p.Uint()
	t.Now = core.Ms(p.Int())
	if t.First = p.Flag(); !t.First {
		t.At = p.path()
		t.Reply = p.reply()
	}
	t.Out = p.effects()
	t.Done = p.Flag()
	t.Panic = p.Text()
	return t
}

// These are set in the byte of the role if Begin.Specs or Env.Unproven follows, which older journals lack.
const hasSpecs, hasUnproven = 0x80, 0x40

// requiresTokens is Begin.RequiresTokens, in the same byte.
const requiresTokens = 0x20

func (w *writer) begin(b *Begin) {
	w.Uint(b.Root)
	role := byte(b.Role)
	if len(b.Specs) > 0 {
		role |= hasSpecs
	}
	if b.Env.Unproven != (core.Unproven{}) {
		role |= hasUnproven
	}
	if b.RequiresTokens {
		role |= requiresTokens
	}
	w.Byte(role)
	w.dials(&b.Env.Dials)
	for _, of := range b.Env.Stores.ByClass {
		w.Uint(uint64(len(of)))
		for _, s := range of {
			w.Text(string(s))
		}
	}
	w.Text(b.Env.Process)
	w.Uint(uint64(b.Env.Generation))
	w.Uint(uint64(b.Queues))
	w.Text(b.Name)
	w.Byte(byte(b.Class))
	w.Text(b.URL)
	w.spec(&b.Spec)
	w.Uint(b.Stream)
	w.Uint(b.From)
	w.Uint(b.Limit)
	w.Uint(uint64(len(b.Extents)))
	for i := range b.Extents {
		w.extent(&b.Extents[i])
	}
	w.Int(int64(b.Until))
	w.Int(int64(b.Sink))
	w.Text(b.Order.Star)
	w.Flag(b.Order.Force)
	w.Flag(b.Order.CoolDown)
	w.Flag(b.Order.Wait)
	if len(b.Specs) > 0 {
		w.Uint(uint64(len(b.Specs)))
		for i := range b.Specs {
			w.spec(&b.Specs[i])
		}
	}
	if role&hasUnproven != 0 {
		w.Int(int64(b.Env.Unproven.Lead))
		w.Int(int64(b.Env.Unproven.Since))
	}
}

func (p *reader) begin() (b Begin, err error) {
	b.Root = p.Uint()
	role := p.Byte()
	b.Role, b.RequiresTokens = Role(role&^(hasSpecs|hasUnproven|requiresTokens)), role&requiresTokens != 0
	p.Need(b.Role < roles)
	known := p.dials(&b.Env.Dials)
	for i := range b.Env.Stores.ByClass {
		b.Env.Stores.ByClass[i] = list(p, 1, func() core.Store { return core.Store(p.Text()) })
	}
	b.Env.Process = p.Text()
	b.Env.Generation = p.Uint32()
	q := p.Uint()
	p.Need(q <= 1<<16-1)
	b.Queues = duty.QueueSet(q)
	b.Name = p.Text()
	b.Class = core.Class(p.Below(core.Classes))
	b.URL = p.Text()
	b.Spec = p.spec()
	b.Stream = p.Uint()
	b.From = p.Uint()
	b.Limit = p.Uint()
	b.Extents = list(p, 8, p.extent)
	b.Until = core.Ms(p.Int())
	b.Sink = int(p.Int32())
	b.Order.Star = p.Text()
	b.Order.Force = p.Flag()
	b.Order.CoolDown = p.Flag()
	b.Order.Wait = p.Flag()
	if role&hasSpecs != 0 {
		b.Specs = list(p, 8, p.spec)
		p.Need(len(b.Specs) > 0)
	}
	if role&hasUnproven != 0 {
		b.Env.Unproven = core.Unproven{Lead: core.Ms(p.Int()), Since: core.Ms(p.Int())}
		p.Need(b.Env.Unproven != core.Unproven{})
	}
	if p.Bad {
		return Begin{}, fmt.Errorf("%w: no beginning of a machine", ErrDamaged)
	}
	if !known {
		return Begin{}, fmt.Errorf("%w (names, not values)", ErrDials)
	}
	return b, nil
}

func (w *writer) spec(s *serve.Spec) {
	w.Text(s.Bucket)
	w.Text(s.Name)
	w.specClass(s)
	w.Int(int64(s.MaxAge))
	w.Byte(byte(s.Timestamps.Mode))
	w.Flag(s.Timestamps.Uncapped)
	w.Text(s.Request)
	w.version(s.Basin)
}

func (p *reader) spec() (s serve.Spec) {
	s = serve.Spec{Bucket: p.Text(), Name: p.Text()}
	p.specClass(&s)
	s.MaxAge = core.Ms(p.Int())
	s.Timestamps = format.Timestamps{Mode: format.TimestampMode(p.Byte()), Uncapped: p.Flag()}
	s.Request = p.Text()
	s.Basin = p.version()
	return s
}

// specClass writes a spec's class. The byte's higher bits say which fields follow that older journals lack.
func (w *writer) specClass(s *serve.Spec) {
	b := byte(s.Class)
	if s.DeleteOnEmpty != 0 || s.Change != 0 {
		b |= specHasSettings
	}
	if s.Cipher != format.Plain {
		b |= specHasCipher
	}
	if s.Leader.Epoch != 0 {
		b |= specHasLeader
	}
	w.Byte(b)
	if b&specHasSettings != 0 {
		w.Int(int64(s.DeleteOnEmpty))
		w.Byte(byte(s.Change))
	}
	if b&specHasCipher != 0 {
		w.Byte(byte(s.Cipher))
	}
	if b&specHasLeader != 0 {
		w.Text(s.Leader.Star)
		w.Uint(s.Leader.Epoch)
	}
}

const specHasSettings, specHasCipher, specHasLeader = core.Classes, 2 * core.Classes, 4 * core.Classes

func (p *reader) specClass(s *serve.Spec) {
	b := p.Below(8 * core.Classes)
	s.Class = core.Class(b % core.Classes)
	if b&specHasSettings != 0 {
		s.DeleteOnEmpty, s.Change = core.Ms(p.Int()), serve.Settings(p.Byte())
		p.Need(s.DeleteOnEmpty != 0 || s.Change != 0)
	}
	if b&specHasCipher != 0 {
		s.Cipher = format.Cipher(p.Byte())
		p.Need(s.Cipher != format.Plain)
	}
	if b&specHasLeader != 0 {
		s.Leader = serve.Leader{Star: p.Text(), Epoch: p.Uint()}
		p.Need(s.Leader.Epoch != 0)
	}
}

func (w *writer) extent(x *serve.Extent) {
	w.Uint(x.First)
	w.Uint(x.Count)
	w.Uint(uint64(len(x.At)))
	for _, o := range x.At {
		w.obj(o)
	}
	w.Int(x.Off)
	w.Int(x.Len)
	w.Uint(uint64(x.CRC))
	w.Uint(x.Timestamp)
	w.Flag(x.Lost)
}

func (p *reader) extent() (x serve.Extent) {
	x.First = p.Uint()
	x.Count = p.Uint()
	x.At = list(p, 2, p.obj)
	x.Off = p.Int()
	x.Len = p.Int()
	x.CRC = p.Uint32()
	x.Timestamp = p.Uint()
	x.Lost = p.Flag()
	return x
}
