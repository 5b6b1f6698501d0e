package replay

import (
	"fmt"
	"slices"
	"strconv"

	"nova/core"
	"nova/core/format"
	"nova/core/keys"
	"nova/core/serve"
	"nova/core/transcript"
	"nova/sim"
)

// clients open, append to, trim, delete and read the streams that exist, and set their policies.
// The journal does not tell what clients of production were answered. So acknowledgements are
// judged only as far as rows show them.
type clients struct {
	scene    *scene
	stars    []*actor
	requests uint64 // requests so far
}

// firstRequestID is higher than the ID of any request of production.
const firstRequestID = 1 << 40

// MakeRequest makes one request.
func (c *clients) MakeRequest(s *sim.Sim) {
	ids := c.streams()
	if len(ids) == 0 {
		return
	}
	t := s.Tape()
	id := ids[t.Choose(len(ids))]
	c.requests++
	r := &sim.Request{Serial: c.requests, Stream: strconv.FormatUint(id, 10)}
	var kind sim.RequestKind
	switch k := t.Choose(16); {
	case k < 9 && len(c.stars) > 0:
		kind, r.Star = sim.AskAppend, c.stars[t.Choose(len(c.stars))].name
		r.Chunks = []sim.RequestChunk{{Stream: r.Stream, Count: uint32(1 + t.Choose(4)), Len: int64(40 + t.Choose(400)), Blob: r.Serial}}
	case k < 9:
		return
	case k < 11:
		kind = sim.AskServe
	case k < 13:
		kind, r.SeqNum = sim.AskTrim, c.absorbedEnd(id)
	case k < 14:
		kind, r.Spec.MaxAge = sim.AskPolicy, core.Ms(t.Choose(2))*s.Dials.ReadGrace
	case k < 15:
		kind = sim.AskDelete
	default:
		kind, r.Spec = sim.AskCreate, serve.Spec{Bucket: "incident", Name: fmt.Sprint(c.requests), Class: core.Class(t.Choose(core.Classes))}
	}
	r.Kind = kind.String()
	c.RepeatRequest(s, r)
}

var verbRoles = map[sim.RequestKind]transcript.Role{sim.AskServe: transcript.ReadPlan, sim.AskTrim: transcript.Trim,
	sim.AskPolicy: transcript.SetPolicy, sim.AskDelete: transcript.Delete, sim.AskCreate: transcript.Create}

// RepeatRequest makes a request, which names its stream by id. It returns why it cannot, or "".
func (c *clients) RepeatRequest(s *sim.Sim, r *sim.Request) string {
	kind, _ := sim.RequestKindNamed(r.Kind)
	id, err := strconv.ParseUint(r.Stream, 10, 64)
	role, isVerb := verbRoles[kind]
	switch {
	case err == nil && kind == sim.AskAppend && len(r.Chunks) == 1:
		return c.append(s, r, id)
	case err != nil || !isVerb:
		return "no client of a journal asks for it"
	}
	s.TellRequest(r)
	b := transcript.Begin{Root: firstRequestID + r.Serial, Role: role, Env: c.scene.live[0].begin.Env,
		Stream: id, From: r.SeqNum, Limit: 1 << 20, Spec: r.Spec}
	s.StartProcess(&actor{begin: b, name: fmt.Sprintf("client-%d", r.Serial)})
	return ""
}

// append asks a star to open a stream, and sends records for it.
func (c *clients) append(s *sim.Sim, r *sim.Request, id uint64) string {
	i := slices.IndexFunc(c.stars, func(a *actor) bool { return a.name == r.Star })
	if i < 0 || s.Running(c.stars[i]) == nil {
		return r.Star + " does not run"
	}
	s.TellRequest(r)
	p, k := s.Running(c.stars[i]), r.Chunks[0]
	p.PushRequest(serve.Queue, serve.Request{Verb: serve.VerbOpen, ID: firstRequestID + 2*r.Serial, Stream: id}.Encode())
	p.PushRequest(serve.Queue, serve.Request{Verb: serve.VerbAppend, ID: firstRequestID + 2*r.Serial + 1, Chunks: []serve.AppendChunk{{
		Stream: id, Count: k.Count, CRC: uint32(k.Blob), Len: k.Len, Blob: k.Blob, Oldest: s.Now(), Newest: s.Now(),
	}}}.Encode())
	return ""
}

// streams returns the streams that exist.
func (c *clients) streams() (ids []uint64) {
	from, end := keys.StreamsRange()
	c.scene.world.Meta.Range(from, end, func(r core.Row) bool {
		id, err := keys.ParseStream(r.Key)
		st, err2 := format.DecodeStream(r.Val)
		if err == nil && err2 == nil && !st.Deleted {
			ids = append(ids, id)
		}
		return true
	})
	return ids
}

// absorbedEnd returns the end of a stream's absorbed records.
func (c *clients) absorbedEnd(id uint64) uint64 {
	r, _ := c.scene.world.Meta.Lookup(keys.Writer(id))
	w, err := format.DecodeWriter(r.Val)
	if err != nil {
		return 0
	}
	return w.End
}

// The following methods are called after the faults have ended. This run ends before.

// StopRequests does nothing.
func (c *clients) StopRequests(*sim.Sim) {}

// UnfinishedWork reports no work that is left.
func (c *clients) UnfinishedWork(*sim.Sim) string { return "" }

// ReadEverything does nothing.
func (c *clients) ReadEverything(*sim.Sim) {}
