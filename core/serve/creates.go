package serve

import (
	"slices"

	"nova/core"
	"nova/core/format"
	"nova/core/keys"
)

// MaxCreates is how many streams fit into one transaction, with what the host adds to it.
const MaxCreates = 30

// MaxLedCreates is MaxCreates for streams of which any has a Spec.Leader.
const MaxLedCreates = 25

// CreateMany creates up to MaxCreates streams in one transaction, with ids of one counter. Whatever
// that transaction does not decide is left to one Create for each stream.
type CreateMany struct {
	step    manyStep
	call    core.Call
	reads   core.Group[core.Call]
	free    freeID // id 0: the counter could not be read
	birth   core.Ms
	members core.Results[member]
	singles core.Group[Create]

	Results core.Results[Created] // by spec
}

// Created is how the creation of one stream has ended; see Create.
type Created struct {
	Verdict core.Verdict
	Reason  Reason
	ID      uint64
	Birth   core.Ms // 0: the descriptor must be read to know it
}

// member is one stream's part in the transaction.
type member struct {
	vacant bool   // its address was free
	id     uint64 // that the transaction may have given it
}

type manyStep uint8

const (
	manyReadRows manyStep = iota
	manyWriteStreams
	manyCreateSingly
)

// Step creates the streams, and reports whether each has its result. Machines that run at the same
// time should use different counters, of keys.StreamCounters.
func (m *CreateMany) Step(t core.Turn, e *core.Env, specs []Spec, counter uint64) bool {
	for {
		switch core.AtStep(&t, m.step) {
		case manyReadRows:
			if !m.readRows(t, specs, counter%keys.StreamCounters) {
				return false
			}
			m.step = manyCreateSingly
			if m.free.id != 0 && slices.Contains(m.members.All(), member{vacant: true}) {
				m.step = manyWriteStreams
			}
		case manyWriteStreams:
			reply, answered := m.call.AwaitFunc(t, func() core.Op { return core.Txn(m.writes(t.Now, e, specs)...) })
			if !answered {
				return false
			}
			for i, member := range m.members.All() {
				if reply.Outcome == core.OK && member.id != 0 {
					m.Results.Set(i, Created{Verdict: core.Done, ID: member.id, Birth: m.birth})
				}
			}
			if m.step = manyCreateSingly; reply.Outcome == core.Conflict {
				m.members.Make(len(specs))
			}
		case manyCreateSingly:
			return m.singles.Run(t, len(specs), MaxCreates, func(i int, c *Create, t core.Turn) bool {
				if m.Results.At(i).Verdict != core.Working {
					return true
				}
				if c.step == createCheckSpec { // It goes on as after a first attempt of its own.
					c.tries, c.tried, c.stream = 1, m.members.At(i).id, specs[i].Descriptor(m.birth).Encode()
				}
				v := c.Step(t, e, specs[i])
				m.Results.Set(i, Created{Verdict: v, Reason: c.Reason, ID: c.ID})
				return v != core.Working
			})
		}
	}
}

// readRows reads the addresses and the counter.
func (m *CreateMany) readRows(t core.Turn, specs []Spec, counter uint64) bool {
	n := len(specs)
	if m.members.Len() != n {
		m.members.Make(n)
		m.Results.Make(n)
	}
	fit := MaxCreates
	if slices.ContainsFunc(specs, func(s Spec) bool { return s.Leader.Epoch != 0 }) {
		fit = MaxLedCreates
	}
	return m.reads.Run(t, n+1, MaxCreates+1, func(i int, call *core.Call, t core.Turn) bool {
		if i == n {
			last, reason, v := lookup(call, t, keys.StreamCounter(counter+1), format.DecodeNumber)
			switch {
			case reason != None:
			case last.Rev == 0:
				m.free = freeID{counter + 1, last.Version}
			case last.Val != 0 && keys.StreamCounter(last.Val) == last.Key:
				m.free = freeID{last.Val + keys.StreamCounters, last.Version}
			}
			return v != core.Working
		}
		if i >= fit || specs[i].check() != None {
			return true
		}
		name, reason, v := lookup(call, t, keys.Name(specs[i].Bucket, specs[i].Name), format.DecodeName)
		m.members.At(i).vacant = reason == None && name.Rev == 0
		return v != core.Working
	})
}

// writes gives out the ids. It leaves out a second stream of one address, and one that has seen
// another revision of a basin than an earlier stream.
func (m *CreateMany) writes(now core.Ms, e *core.Env, specs []Spec) []core.Write {
	m.birth = now
	compares, id := []core.Write{core.If(m.free.counter)}, m.free.id
	var puts []core.Write
	for i := range specs {
		s := &specs[i]
		vacant := core.IfMissing(keys.Name(s.Bucket, s.Name))
		basin := slices.IndexFunc(compares, func(w core.Write) bool { return w.Version.Key == s.Basin.Key })
		if !m.members.At(i).vacant || slices.Contains(compares, vacant) || basin >= 0 && compares[basin].Version != s.Basin {
			continue
		}
		if compares = append(compares, vacant); basin < 0 && s.Basin.Key != "" {
			compares = append(compares, core.If(s.Basin))
		}
		puts = append(puts, s.rows(e, id, now)...)
		m.members.At(i).id, id = id, id+keys.StreamCounters
	}
	return append(append(compares, core.Put(m.free.counter.Key, format.EncodeNumber(id-keys.StreamCounters))), puts...)
}
