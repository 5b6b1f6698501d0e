package replay

import (
	"errors"
	"fmt"
	"slices"

	"nova/core"
	"nova/core/transcript"
)

// history is the effects that the journals of one cluster have recorded. It is read from the
// records alone, so it does not depend on the machines of this build.
type history []*timeline

// timeline is the effects of one journal.
type timeline struct {
	dir      string
	moments  []moment
	machines []*life
}

// life is a machine, and the times of its first and last recorded turn.
type life struct {
	begin       transcript.Begin
	first, last core.Ms
	pending     map[core.Path]*effect
}

// turn is the number and the time of a turn.
type turn struct {
	serial uint64
	now    core.Ms
}

// effect is a recorded operation and its reply, which is Unknown if the journal has none.
type effect struct {
	line           *timeline
	machine        *life
	path           core.Path
	op             core.Op
	reply          core.Reply
	sent, answered turn
	sentIndex      int // in line.moments
}

// moment is an effect that is sent, or its reply. Without an effect, records are missing here.
type moment struct {
	turn
	effect  *effect
	isReply bool
}

// ErrSameJournal is wrapped by the error for a process that is in two journals.
var ErrSameJournal = errors.New("give each journal once")

// readHistory reads journals. With to > 0, it reads each up to that turn.
func readHistory(dirs []string, to uint64) (h history, err error) {
	owners := map[string]*timeline{}
	for _, dir := range dirs {
		line, err := readTimeline(dir, to)
		if err != nil {
			return nil, err
		}
		for _, m := range line.machines {
			process := m.begin.Env.Process
			if other := owners[process]; other != nil && other != line {
				return nil, fmt.Errorf("%s and %s both record process %q: %w", other.dir, dir, process, ErrSameJournal)
			}
			owners[process] = line
		}
		h = append(h, line)
	}
	return h, nil
}

func readTimeline(dir string, to uint64) (*timeline, error) {
	line, lives := &timeline{dir: dir}, map[uint64]*life{}
	add := func(b *transcript.Begin) {
		if lives[b.Root] == nil {
			lives[b.Root] = &life{begin: *b, pending: map[core.Path]*effect{}}
			line.machines = append(line.machines, lives[b.Root])
		}
	}
	next := uint64(1) // 0 after a gap
	err := Read(dir, func(_ Position, r *transcript.Record) error {
		switch r.Kind {
		case transcript.KBegin:
			add(&r.Begin)
		case transcript.KState:
			add(&r.State.Begin)
		case transcript.KGap:
			next = 0
		case transcript.KTurn:
			if to > 0 && r.Turn.Serial > to {
				return errStop
			}
			m := lives[r.Turn.Root]
			if r.Turn.Serial != next || m == nil {
				line.addHole(&r.Turn)
			}
			next = r.Turn.Serial + 1
			if m != nil {
				line.addTurn(m, &r.Turn)
			}
		default:
		}
		return nil
	}, func(Damage) {}) // The number of the next turn shows what is lost.
	if errors.Is(err, errStop) {
		err = nil
	}
	return line, err
}

// addHole notes that records are missing before a turn. A later reply may then belong to a missing
// effect at the same path, so the effects in flight get no reply.
func (line *timeline) addHole(t *transcript.Turn) {
	line.moments = append(line.moments, moment{turn: turn{t.Serial, t.Now}})
	for _, m := range line.machines {
		clear(m.pending)
	}
}

func (line *timeline) addTurn(m *life, t *transcript.Turn) {
	at := turn{t.Serial, t.Now}
	if m.last == 0 {
		m.first = t.Now
	}
	m.last = t.Now
	if !t.First {
		e, known := m.pending[t.At]
		delete(m.pending, t.At)
		if !known {
			line.moments = append(line.moments, moment{turn: at})
		} else if e != nil {
			e.reply, e.answered = t.Reply, at
			line.moments = append(line.moments, moment{at, e, true})
		}
	}
	for _, out := range t.Out {
		if m.begin.Role == transcript.Auditor && !out.Op.IsMeta() && !out.Op.IsStore() {
			m.pending[out.Path] = nil // Most turns of an idle auditor are about waits.
			continue
		}
		e := &effect{line: line, machine: m, path: out.Path, op: out.Op, sent: at, sentIndex: len(line.moments)}
		e.reply.Outcome = core.Unknown
		m.pending[out.Path] = e
		line.moments = append(line.moments, moment{turn: at, effect: e})
	}
}

// effects returns the effects that keep accepts, journal by journal, in the order of sending.
func (h history) effects(keep func(*effect) bool) (all []*effect) {
	for _, line := range h {
		for _, m := range line.moments {
			if m.effect != nil && !m.isReply && keep(m.effect) {
				all = append(all, m.effect)
			}
		}
	}
	return all
}

// generations returns the environment of one machine for each generation of the cluster, oldest first.
func (h history) generations() (envs []*core.Env) {
	for _, line := range h {
		for _, m := range line.machines {
			if !slices.ContainsFunc(envs, func(e *core.Env) bool { return e.Generation == m.begin.Env.Generation }) {
				envs = append(envs, &m.begin.Env)
			}
		}
	}
	slices.SortFunc(envs, func(a, b *core.Env) int { return int(a.Generation) - int(b.Generation) })
	return envs
}

// mayHaveLanded reports whether the effect is a mutation whose reply leaves its fate open.
func (e *effect) mayHaveLanded() bool {
	switch e.reply.Outcome {
	case core.Unknown, core.NoSpace:
		return e.op.Mutates()
	case core.Exists: // A copy of the request may have made the object.
		return e.op.Kind == core.KCreate
	default:
		return false
	}
}

// mayFollow reports whether a write may have landed after a read was served.
func (e *effect) mayFollow(read *effect) bool {
	d := &e.machine.begin.Env.Dials
	switch {
	case e.reply.Outcome != core.OK:
		return e.sent.now+d.RequestLife >= read.sent.now
	case e.line == read.line:
		return e.answered.serial > read.sent.serial
	}
	return e.answered.now+d.Skew >= read.sent.now
}

// rowsRead returns the rows in the reply to a read of the metastore.
func (e *effect) rowsRead() []core.Row {
	switch {
	case e.reply.Outcome != core.OK:
		return nil
	case e.op.Kind == core.KGet:
		return []core.Row{e.reply.Row(e.op.Key)}
	}
	return e.reply.Rows
}
