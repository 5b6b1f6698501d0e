package restores

import (
	"fmt"
	"slices"

	"nova/core"
	"nova/core/format"
	"nova/core/law"
	"nova/core/serve"
	"nova/sim"
	"nova/sim/checks"
)

// request is a request to a star that has no answer yet.
type request struct {
	stream *stream
	end    uint64 // of the stream's acknowledged records, as it was made
	fenced int    // scene.fenced at that time
	chunk  *checks.Chunk
}

// mostClients bounds the processes of a run.
const mostClients = 10

// RepeatRequest makes a request. It goes to the fleet of the star that it names.
func (c *scene) RepeatRequest(_ *sim.Sim, r *sim.Request) (whyNot string) {
	kind, _ := sim.RequestKindNamed(r.Kind)
	c.serial = r.Serial
	c.CountRequest(kind)
	c.TellRequest(r)
	if kind == sim.AskLose {
		return c.strike(r)
	}
	server := c.server(r.Star)
	i := slices.IndexFunc(c.streams, func(s *stream) bool { return s.maker == r.Stream })
	toStar := kind == sim.AskOpen || kind == sim.AskAppend || kind == sim.AskTail || kind == sim.AskClose
	switch {
	case server == nil:
		return "there is no " + r.Star
	case kind == sim.AskReopen:
		c.ensureRunning(server)
	case !toStar && len(c.Processes()) >= mostClients:
	case r.Key != "":
		c.changeBasin(server.fleet, r.Key)
	case kind == sim.AskCreate:
		c.create(server.fleet, r.Spec)
	case i < 0:
		return "stream of " + r.Stream + " was not made"
	case !toStar:
		c.changeStream(server.fleet, kind, c.streams[i], r)
	case c.Running(server) == nil:
		return r.Star + " does not run"
	default:
		c.askStar(c.Running(server), kind, c.streams[i], r)
	}
	return ""
}

func (c *scene) server(name string) *actor {
	for _, f := range slices.Backward(c.fleets) {
		for _, a := range slices.Concat(f.stars, f.auditors) {
			if a.Name() == name {
				return a
			}
		}
	}
	return nil
}

func (c *scene) startClient(f *fleet, role string, machine stepper) *actor {
	a := &actor{scene: c, fleet: f, name: fmt.Sprint("client-", c.serial), role: role, begin: func() stepper { return machine }}
	c.StartProcess(a)
	return a
}

// startVerb starts a client, and calls answered if its verb ends with a definite answer.
func (c *scene) startVerb(f *fleet, role string, verb func(core.Turn, *core.Env) core.Verdict, answered func()) *actor {
	return c.startClient(f, role, func(t core.Turn, e *core.Env) bool {
		v := verb(t, e)
		if v == core.Done {
			answered()
			c.tryAcknowledged()
		}
		return v != core.Working
	})
}

// create creates a stream. That its name is taken also tells the client that a stream exists.
func (c *scene) create(f *fleet, spec serve.Spec) {
	var verb serve.Create
	s := &stream{maker: fmt.Sprint("client-", c.serial), spec: spec, expires: true}
	deleted := slices.DeleteFunc(slices.Clone(c.streams), func(s *stream) bool { return !s.acknowledged })
	c.startVerb(f, "create", func(t core.Turn, e *core.Env) core.Verdict { return verb.Step(t, e, spec) }, func() {
		if s.id = verb.ID; verb.Reason == serve.None {
			s.ages, s.expires = []core.Ms{spec.MaxAge}, spec.MaxAge > 0
		}
		switch i := slices.IndexFunc(c.streams, func(known *stream) bool { return known.id == s.id }); {
		case s.id == 0:
		case i < 0:
			c.streams = append(c.streams, s)
		case c.streams[i].spec.Name != spec.Name || verb.Reason == serve.None && slices.Contains(deleted, c.streams[i]):
			c.BreakLaw(law.Acked, "the id %d was given out twice", s.id)
		}
	})
}

func (c *scene) changeStream(f *fleet, kind sim.RequestKind, s *stream, r *sim.Request) {
	switch age := r.Spec.MaxAge; {
	case kind == sim.AskDelete:
		var verb serve.Delete
		s.asked = true
		c.startVerb(f, "delete", func(t core.Turn, e *core.Env) core.Verdict { return verb.Step(t, e, s.id) }, func() {
			// An old metastore never had a stream of a later generation.
			s.acknowledged = s.acknowledged || verb.Reason != serve.NoStream || f.old == nil
		})
	case kind == sim.AskTrim:
		var verb serve.Trim
		s.trimAsked = max(s.trimAsked, r.SeqNum)
		c.startVerb(f, "trim", func(t core.Turn, e *core.Env) core.Verdict { return verb.Step(t, e, s.id, r.SeqNum) }, func() {
			if verb.Reason == serve.None {
				s.trimmed = max(s.trimmed, verb.Watermark)
			}
		})
	case !s.configuring:
		var verb serve.SetPolicy
		s.configuring, s.expires, s.undecided = true, s.expires || age > 0, append(s.undecided, age)
		if s.ages != nil {
			s.ages = append(s.ages, age)
		}
		c.startVerb(f, "policy", func(t core.Turn, e *core.Env) core.Verdict { return verb.Step(t, e, s.id, age, format.Timestamps{}) }, func() {
			if verb.Reason == serve.None {
				s.ages, s.undecided = slices.Clone(s.undecided), s.undecided[:len(s.undecided)-1]
			}
		}).ended = func() { s.configuring = false }
	}
}

// changeBasin puts the row of a new basin, or deletes that of a known one, as a host does.
func (c *scene) changeBasin(f *fleet, key string) {
	write, answered := core.Put(key, format.Basin{Birth: c.Now()}.Encode()), func() { c.basins = append(c.basins, &basin{key: key}) }
	if i := slices.IndexFunc(c.basins, func(b *basin) bool { return b.key == key }); i >= 0 {
		c.basins[i].asked = true
		write, answered = core.Del(key), func() { c.basins[i].acknowledged = true }
	}
	var call core.Call
	c.startVerb(f, "", func(t core.Turn, _ *core.Env) core.Verdict {
		switch reply, done := call.Await(t, core.Txn(write)); {
		case !done:
			return core.Working
		case reply.Outcome != core.OK:
			return core.Again
		}
		return core.Done
	}, answered)
}

func (c *scene) askStar(p *sim.Proc, kind sim.RequestKind, s *stream, r *sim.Request) {
	asked, sent := &request{stream: s, end: s.end, fenced: c.fenced}, serve.Request{ID: r.Serial}
	switch {
	case kind == sim.AskOpen && r.SeqNum != 0:
		sent.Verb, sent.Stream, sent.Epoch = serve.VerbTakeOver, s.id, r.SeqNum
	case kind == sim.AskOpen:
		sent.Verb, sent.Stream = serve.VerbOpen, s.id
	case kind == sim.AskTail:
		sent.Verb, sent.Stream = serve.VerbTail, s.id
	case len(r.Chunks) == 0:
		sent.Verb = serve.VerbClose
	default:
		chunk := c.chunks.Submit(s.id, r.Chunks[0].Count, r.Chunks[0].Len)
		asked.chunk, chunk.Terms, sent.Verb = chunk, r.Chunks[0].Terms, serve.VerbAppend
		sent.Chunks = []serve.AppendChunk{{Stream: s.id, Count: chunk.Count, CRC: chunk.CRC, Len: chunk.Len, Blob: chunk.Blob, Oldest: c.Now(), Newest: c.Now(), Terms: chunk.Terms}}
		for _, order := range chunk.Terms.Orders {
			s.trimAsked = max(s.trimAsked, order.Trim)
		}
	}
	c.requests[sent.ID] = asked
	p.PushRequest(serve.Queue, sent.Encode())
}

func (c *scene) takeAnswer(f *fleet, p *sim.Proc, val string) {
	answer, err := serve.DecodeAnswer(val)
	r := c.requests[answer.ID]
	if err != nil || r == nil {
		c.BreakLaw(law.Contract, "%s answers %q, and nobody asked", p.Name, val)
		return
	}
	delete(c.requests, answer.ID)
	switch s := r.stream; {
	case answer.Outcome == serve.Opened:
		f.leaders[s.id] = p
	case answer.Outcome == serve.Tailed && f.number < r.fenced:
		c.BreakLaw(law.Acked, "%s of an ended generation answers a tail after the restore's wait", p.Name)
	case answer.Outcome == serve.Tailed:
		if answer.Tail.Next < r.end {
			c.BreakLaw(law.Acked, "%s says that stream %d ends at %d, and %d was acknowledged before", p.Name, s.id, answer.Tail.Next, r.end)
		}
	case answer.Outcome == serve.Acked && answer.Acks[0].Reason == serve.None:
		c.acknowledge(s, r.chunk, answer.Acks[0].First)
	case answer.Reason == serve.Deleted || answer.Outcome == serve.Acked && answer.Acks[0].Reason == serve.Deleted:
		s.acknowledged = true
		c.tryAcknowledged()
	case f.leaders[s.id] == p:
		delete(f.leaders, s.id)
	}
}

func (c *scene) acknowledge(s *stream, chunk *checks.Chunk, first uint64) {
	if why := c.chunks.Ack(chunk, first); why != "" {
		c.BreakLaw(law.Acked, "%s", why)
	}
	s.end = max(s.end, first+uint64(chunk.Count))
	for _, order := range chunk.Terms.Orders {
		s.commanded = max(s.commanded, min(order.Trim, first+1))
	}
	if c.judge != nil {
		c.judge.Apply(ackOf(chunk))
		c.check(c.judge, c.World, "")
	}
	c.tryAcknowledged()
}
