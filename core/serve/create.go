package serve

import (
	"cmp"
	"slices"

	"nova/core"
	"nova/core/format"
	"nova/core/keys"
	"nova/core/plan"
)

// Spec is what a stream is created as.
type Spec struct {
	Bucket, Name string
	Class        core.Class
	MaxAge       core.Ms // 0: no age policy
	Timestamps   format.Timestamps
	Request      string       // see format.Stream
	Basin        core.Version // the bucket's configuration as the host read it; no key: the bucket has none

	DeleteOnEmpty core.Ms  `json:",omitzero"` // see format.Stream
	Change        Settings `json:",omitzero"` // for SetPolicy.Configure: which fields count

	Cipher format.Cipher `json:",omitzero"` // counts only at the creation
	Leader Leader        `json:",omitzero"` // the same; it needs format 2
}

// Leader is a chain for which a stream is claimed as it is created, so that both share one flush of
// the change log. If the chain has ended by then, the first open claims the stream again.
type Leader struct {
	Star  string
	Epoch uint64 // 0: the stream is not claimed
}

// check says why no stream can be created so, or None.
func (s *Spec) check() Reason {
	switch {
	case keys.CheckBucket(s.Bucket) != nil || keys.CheckName(s.Name) != nil:
		return BadName
	case s.Class >= core.Classes || !s.Cipher.Valid():
		return Malformed
	case !policyFits(s.MaxAge) || !policyFits(s.DeleteOnEmpty):
		return BadPolicy
	}
	return None
}

// Descriptor is that of the stream as it is created.
func (s *Spec) Descriptor(birth core.Ms) format.Stream {
	return format.Stream{Bucket: s.Bucket, Name: s.Name, Class: s.Class, MaxAge: s.MaxAge, Birth: birth, Timestamps: s.Timestamps, Request: s.Request, DeleteOnEmpty: s.DeleteOnEmpty, Cipher: s.Cipher}
}

// rows puts the rows of a new stream: at most three, and with a leader four.
func (s *Spec) rows(e *core.Env, id uint64, birth core.Ms) []core.Write {
	stream := s.Descriptor(birth)
	writes := append([]core.Write{
		core.Put(keys.Name(s.Bucket, s.Name), format.Name{ID: id, Birth: birth, Cipher: s.Cipher}.Encode()),
		core.Put(keys.Stream(id), stream.Encode()),
	}, plan.ArmEmpty(&e.Dials, id, &stream, birth)...)
	if s.Leader.Epoch != 0 {
		writer := format.Writer{Star: s.Leader.Star, Epoch: s.Leader.Epoch}
		writes = append(writes, core.IfMissing(keys.Stream(id)), core.Put(keys.Writer(id), writer.Encode()))
	}
	return writes
}

// Create makes a stream: a new id, never given out before, under an address that is free.
// Nothing arms the age policy yet: the absorb that writes the stream's first ref does.
//
// After Again the stream may exist; the same call then ends with NameTaken.
type Create struct {
	verb
	step   createStep
	free   freeID // the id that the next attempt takes
	tried  uint64 // id of an attempt that may have been applied; 0: none
	stream string // the descriptor that the attempt wrote

	ID uint64 // the stream's; NameTaken: of the stream that has the address
}

type createStep uint8

const (
	createCheckSpec createStep = iota
	createReadName
	createReadStream
	createReadCounters
	createWriteStream
	createDone
)

// Step creates the stream.
func (c *Create) Step(t core.Turn, e *core.Env, s Spec) core.Verdict {
	for {
		switch core.AtStep(&t, c.step) {
		case createCheckSpec:
			if reason := s.check(); reason != None {
				return c.end(reason, 0, core.Done)
			}
			c.step = createReadName
		case createReadName:
			name, reason, v := lookup(&c.call, t, keys.Name(s.Bucket, s.Name), format.DecodeName)
			switch {
			case reason != None:
				return c.end(reason, 0, v)
			case name.Rev == 0:
				c.step = createReadCounters
			case c.tried != 0 && name.Val.ID == c.tried:
				c.step = createReadStream
			default:
				return c.end(NameTaken, name.Val.ID, core.Done)
			}
		case createReadStream: // The answer was lost, and the address has the id that was tried: did this attempt write it?
			reply, answered := c.call.Await(t, core.Get(keys.Stream(c.tried)))
			if !answered {
				return core.Working
			}
			switch _, definite := reply.Found(); {
			case !definite:
				return core.Again
			case reply.Val == c.stream:
				return c.end(None, c.tried, core.Done)
			}
			return c.end(NameTaken, c.tried, core.Done)
		case createReadCounters: // The lowest free id. Whoever lost that to somebody else takes one that few others try.
			reply, answered := c.call.AwaitFunc(t, func() core.Op {
				from, end := keys.StreamCountersRange()
				return core.Scan(from, end, keys.StreamCounters)
			})
			switch {
			case !answered:
				return core.Working
			case reply.Outcome != core.OK:
				return core.Again
			}
			free, ok := freeIDs(reply.Rows)
			if !ok {
				return c.end(Damaged, 0, core.Done)
			}
			if c.free = free[keys.CounterOfTry(s.Bucket, s.Name, int(c.tries))]; c.tries == 0 {
				c.free = slices.MinFunc(free[:], func(a, b freeID) int { return cmp.Compare(a.id, b.id) })
			}
			c.step = createWriteStream
		case createWriteStream:
			reply, answered := c.call.AwaitFunc(t, func() core.Op {
				c.tried = c.free.id
				c.stream = s.Descriptor(t.Now).Encode()
				writes := []core.Write{core.If(c.free.counter), core.IfMissing(keys.Name(s.Bucket, s.Name)), core.Put(c.free.counter.Key, format.EncodeNumber(c.tried))}
				writes = append(writes, s.rows(e, c.tried, t.Now)...)
				if s.Basin.Key != "" { // Somebody who deletes the basin may have looked for its streams already.
					writes = append(writes, core.If(s.Basin))
				}
				return core.Txn(writes...)
			})
			switch {
			case !answered:
				return core.Working
			case reply.Outcome == core.OK:
				return c.end(None, c.tried, core.Done)
			case reply.Outcome == core.Conflict:
				c.tried = 0
			case reply.Outcome.Definite():
				return core.Again
			}
			if c.tries++; c.tries == verbTries {
				return core.Again
			}
			c.free, c.step = freeID{}, createReadName
		case createDone:
			return core.Done
		}
	}
}

// end gives the answer if the verdict is Done. If not, there is none yet.
func (c *Create) end(r Reason, id uint64, v core.Verdict) core.Verdict {
	if v == core.Done {
		*c = Create{step: createDone, verb: verb{Reason: r}, ID: id}
	}
	return v
}

// freeID is the next id that a counter gives out.
type freeID struct {
	id      uint64
	counter core.Version // the counter's row, as it was read
}

// freeIDs returns the next id of each counter, by the rows that stand. It reports false if a
// row does not hold an id of its counter.
func freeIDs(counters []core.Row) (free [keys.StreamCounters]freeID, ok bool) {
	for i := range free {
		id := uint64(i) + 1
		free[i] = freeID{id, core.Version{Key: keys.StreamCounter(id)}}
	}
	for i := range counters {
		last, err := format.DecodeNumber(counters[i].Val)
		if err != nil || last == 0 || counters[i].Key != keys.StreamCounter(last) {
			return free, false
		}
		free[(last-1)%keys.StreamCounters] = freeID{last + keys.StreamCounters, counters[i].Version}
	}
	return free, true
}
