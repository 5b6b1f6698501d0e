package backup

import (
	"slices"

	"nova/core"
	"nova/core/format"
	"nova/core/internal/fanout"
	"nova/core/keys"
)

// Handover is how much older than a log object the confirmation may be on which a process acts on
// that object. TakeTerm waits for longer, so a flush need not wait for a listing after its write.
func Handover(d *core.Dials) core.Ms { return min(250, d.RequestLife/32) }

// TakeTerm gives the metastore a term that was proposed after the machine began. A copy of the
// metastore cannot be told from its original, so each process runs it before its first stamp.
//
// Invariant: only one metastore writes stamps in a term, and it has every change of the earlier
// terms that was acted on.
//  1. Check the metastore, so that one that is behind disturbs nobody.
//  2. Propose the next term in the row, with a nonce.
//  3. Create the term's object with that nonce. The processes of any other metastore now get no
//     confirmation.
//  4. Wait until their last confirmation is too old for a new log object, and check again.
//  5. Make the term current, and write an empty log object in it, which voids the later objects of
//     earlier terms. Delete the objects of those terms.
//
// Processes of one metastore finish each other's proposals. A store that fails is left out.
//
// Done: the process may stamp, unless there is a Finding. Again: no standard store or no metastore
// has answered, the metastore was emptied or rolled back, or NoSpace.
type TakeTerm struct {
	step   termStep
	calls  fanout.Calls
	checks core.Group[Check]
	stores []core.Store // that have answered everything so far; immutable
	passed core.Results[bool]

	row       format.Term
	version   core.Version // of row
	cluster   core.Version // of the cluster's row, as read with it
	wanted    int64        // the first term that was not proposed when the machine began
	confirmed core.Ms      // by the last check
	stamp     int64
	listed    core.Results[[]string] // the objects of terms in each store; each is immutable
	replaced  []core.Obj             // immutable

	Finding Finding
	NoSpace bool
}

type termStep uint8

const (
	termReadRow termStep = iota
	termCreateObject
	termAwaitHandover
	termCheckStores
	termWriteRow
	termConfirmAgain
	termReadStamp
	termReadRowAgain
	termBeginLog
	termDeleteEarlier
)

// Step takes the term.
func (m *TakeTerm) Step(t core.Turn, e *core.Env) core.Verdict {
	for {
		next := m.step + 1
		var v core.Verdict
		switch core.AtStep(&t, m.step) {
		case termReadRow:
			next, v = m.readRow(t, e)
		case termCreateObject: // If it exists, the check compares its nonce.
			key := keys.TermObject(e.Generation, m.row.Proposed)
			v = m.write(t, e, m.stores, key, m.row.Nonce, e.Dials.NotAfter(t.Now))
		case termAwaitHandover: // With a margin for the rates and the resolution of clocks.
			_, v = m.calls.One(t, func() core.Op { return core.Wait(t.Now + Handover(&e.Dials)*9/8 + 2) })
		case termCheckStores, termConfirmAgain:
			v = m.check(t, e)
			if v != core.Working && m.Finding != Sound {
				return core.Done
			}
		case termWriteRow:
			next, v = termReadRow, m.writeRow(t, e)
		case termReadStamp: // After the row, so that no earlier term of this metastore has a later stamp.
			var reply *core.Reply
			if reply, v = m.calls.One(t, func() core.Op { return core.Get(keys.StampKey) }); v == core.Done {
				m.stamp = reply.Row(keys.StampKey).Rev
			}
		case termReadRowAgain:
			v = m.checkTermKept(t)
		case termBeginLog:
			key := keys.TermLog(e.Generation, m.stamp, keys.LogTermOf(m.row.Current))
			v = m.write(t, e, standardOf(e, m.stores), key, format.LogObject{}.Encode(), expiry(&e.Dials, m.confirmed, t.Now))
		case termDeleteEarlier: // The next term deletes what stays.
			if _, answered := m.calls.Run(t, len(m.replaced), func(i int) core.Op { return core.Delete(m.replaced[i]) }); !answered {
				return core.Working
			}
			return core.Done
		}
		if v != core.Done {
			return v
		}
		m.step = next
	}
}

func (m *TakeTerm) readRow(t core.Turn, e *core.Env) (termStep, core.Verdict) {
	read := [...]string{keys.TermKey, keys.ClusterKey}
	rows, v := m.calls.All(t, len(read), func(i int) core.Op { return core.Get(read[i]) })
	if v != core.Done {
		return 0, v
	}
	m.row, m.version = termOf(rows[0].Val), rows[0].Row(keys.TermKey).Version
	m.cluster = rows[1].Row(keys.ClusterKey).Version
	if m.cluster.Rev == 0 { // Before a generation's first term, only this shows that the metastore was emptied.
		return 0, core.Again
	}
	if m.wanted == 0 {
		m.wanted = m.row.Proposed + 1
		m.stores = slices.Compact(slices.Sorted(slices.Values(slices.Concat(e.Stores.ByClass[:]...))))
	}
	switch {
	case m.row.Current >= m.wanted && e.Dials.MustConfirm(m.confirmed, t.Now): // Slow stores would refuse the log object.
		return termConfirmAgain, v
	case m.row.Current >= m.wanted:
		return termReadStamp, v
	case m.row.Current < m.row.Proposed:
		return termCreateObject, v
	}
	return termCheckStores, v
}

// checkTermKept requires that the stamp was read from a metastore that has the term. One that was emptied or
// rolled back has an earlier stamp, and a term that begins there voids log objects that its restore needs.
func (m *TakeTerm) checkTermKept(t core.Turn) core.Verdict {
	reply, v := m.calls.One(t, func() core.Op { return core.Get(keys.TermKey) })
	if v == core.Done && termOf(reply.Val).Current < m.row.Current {
		return core.Again
	}
	return v
}

// writeRow makes the proposed term current. If the proposal is older than the machine, a copy may
// have it too, and the next term is proposed instead. The next read shows what has happened.
func (m *TakeTerm) writeRow(t core.Turn, e *core.Env) core.Verdict {
	reply, v := m.calls.One(t, func() core.Op {
		row := m.row
		if row.Proposed < m.wanted {
			row.Proposed, row.Nonce = row.Proposed+1, e.Attempt(t)
		} else {
			row.Current = row.Proposed
		}
		return core.Txn(core.If(m.version), core.If(m.cluster), core.Put(keys.TermKey, row.Encode()))
	})
	if v == core.Working {
		return v
	}
	if reply.Outcome == core.Conflict {
		return core.Done
	}
	m.NoSpace = reply.Outcome == core.NoSpace
	return v
}

// check compares the metastore with each store. Once the term is current, it only confirms, which takes one request.
func (m *TakeTerm) check(t core.Turn, e *core.Env) core.Verdict {
	if m.checks.Idle() {
		m.passed.Make(len(m.stores))
		m.listed.Make(len(m.stores))
	}
	if !m.checks.Run(t, len(m.stores), len(m.stores), func(i int, c *Check, t core.Turn) bool {
		depth := CheckLog
		if m.step == termConfirmAgain {
			depth, c.Term = CheckGeneration, max(c.Term, m.row.Current)
		}
		v := c.Step(t, e, m.stores[i], depth)
		m.Finding = max(m.Finding, c.Finding)
		m.confirmed = max(m.confirmed, c.Confirmed)
		m.passed.Set(i, v == core.Done)
		m.listed.Set(i, c.confirmation.terms)
		return v != core.Working
	}) {
		return core.Working
	}
	var replaced []core.Obj
	for i, terms := range m.listed.All() {
		for _, key := range terms[:max(len(terms)-1, 0)] {
			replaced = append(replaced, core.Obj{Store: m.stores[i], Key: key})
		}
	}
	m.checks, m.replaced = core.Group[Check]{}, replaced
	return m.keep(e, m.stores, func(i int) bool { return *m.passed.At(i) })
}

func (m *TakeTerm) write(t core.Turn, e *core.Env, stores []core.Store, key, val string, notAfter core.Ms) core.Verdict {
	replies, answered := m.calls.Run(t, len(stores), func(i int) core.Op {
		return create(stores[i], key, format.Seal(key, val), notAfter)
	})
	if !answered {
		return core.Working
	}
	return m.keep(e, stores, func(i int) bool { return stored(&replies[i]) })
}

// keep goes on with those of the asked stores that have answered, if a standard one has.
func (m *TakeTerm) keep(e *core.Env, asked []core.Store, answered func(int) bool) core.Verdict {
	m.stores = storesThat(answered, asked)
	if len(standardOf(e, m.stores)) == 0 {
		return core.Again
	}
	return core.Done
}

func isStandard(e *core.Env, store core.Store) bool {
	return slices.Contains(e.Stores.ByClass[core.Standard], store)
}

func standardOf(e *core.Env, stores []core.Store) []core.Store {
	return slices.DeleteFunc(slices.Clone(stores), func(s core.Store) bool { return !isStandard(e, s) })
}
