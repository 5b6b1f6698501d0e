package trials

import (
	"fmt"
	"slices"
	"strings"

	"nova/core"
	"nova/core/backup"
	"nova/core/format"
	"nova/core/keys"
	"nova/sim/world"
)

// twins is a metastore and its copy, which share the buckets. At most one of them may go on, and
// that one has every change that the other has logged in time.
type twins struct {
	*trial
	aside world.Meta // the one that is not in the world now
	side  int        // of the one that is
}

func (t *trial) terms() {
	if !t.env.Dials.KeepsBackups() {
		return
	}
	w := &twins{trial: t}
	if w.take(); t.oneIn(3) {
		t.note("a proposal is copied too")
		row, _ := format.DecodeTerm(t.row(keys.TermKey).Val)
		row.Proposed, row.Nonce = row.Proposed+1, "of a crashed process"
		t.put(keys.TermKey, row.Encode())
	}
	if t.oneIn(4) {
		pick(t, []func(){w.loseDuringTerm, w.loseDuringTerm, w.emptyDuringFirstTerm})()
		return
	}
	w.aside = t.world.Clone().Meta
	w.race(pick(t, []func() bool{w.take, w.logChange}))
}

// loseDuringTerm empties the metastore, or rolls it back, soon after one of the writes of a process that takes a
// term. A restore then needs all of the log.
func (w *twins) loseDuringTerm() {
	mishap := "emptied"
	if w.oneIn(2) {
		mishap, w.aside = "rolled back", w.world.Clone().Meta
	}
	w.logChange()
	needed := w.validLog()
	w.takeUntil(mishap, 1+w.random.IntN(2))
	valid := w.validLog()
	for _, key := range needed {
		if !slices.Contains(valid, key) {
			w.wrong("a term of a metastore that was " + mishap + " has made a restore ignore " + key)
		}
	}
}

// emptyDuringFirstTerm empties a metastore that has no term yet. It must stay empty, or a restore would refuse it.
func (w *twins) emptyDuringFirstTerm() {
	w.env.Generation++
	w.apply(core.Txn(core.Del(keys.TermKey)))
	w.takeUntil("emptied", 0)
	if _, proposed := w.aside.Lookup(keys.TermKey); proposed {
		w.wrong("a term is proposed in an emptied metastore")
	}
}

// takeUntil takes a term. From one of the reads that follow some writes on, the other metastore answers.
func (w *twins) takeUntil(mishap string, writes int) {
	skipped := w.random.IntN(4)
	w.before = func(op *core.Op) {
		if op.Kind == core.KTxn {
			writes--
		}
		if op.Kind != core.KGet || writes > 0 {
			return
		}
		if skipped--; skipped == -1 {
			w.note("the metastore is " + mishap)
			w.swap()
		}
	}
	w.take()
	w.before = nil
	if skipped < 0 {
		w.swap()
	}
}

// validLog returns the keys of the log objects that are not void.
func (w *twins) validLog() (valid []string) {
	var history backup.History
	for i := range w.home().Len() {
		if key := w.home().Object(i).Key; strings.HasPrefix(key, keys.LogsPrefix) && !history.Void(key) {
			valid = append(valid, key)
		}
	}
	return valid
}

// swap puts the other metastore into the world.
func (w *twins) swap() { w.world.Meta, w.aside, w.side = w.aside, w.world.Meta, 1-w.side }

// take reports whether the metastore has got a term.
func (w *twins) take() bool {
	var m backup.TakeTerm
	env := w.env
	env.Process = fmt.Sprint("twin-", w.side)
	w.note(env.Process + " takes a term")
	return w.run(func(turn core.Turn) core.Verdict { return m.Step(turn, &env) }) == core.Done && m.Finding == backup.Sound
}

// logChange reports whether the metastore has logged a change.
func (w *twins) logChange() bool {
	w.note(fmt.Sprintf("twin-%d logs a change", w.side))
	writes, _ := backup.Amend([]core.Write{core.Put(keys.Stream(w.stream), w.row(keys.Stream(w.stream)).Val)})
	w.apply(core.Txn(writes...))
	var flush backup.Flush
	w.finish(func(turn core.Turn) bool { return flush.Step(turn, &w.env, turn.Now) })
	return flush.Logged
}

func (w *twins) passes(depth backup.Depth) bool {
	var check backup.Check
	store := pick(w.trial, w.env.Stores.ByClass[core.Standard])
	v := w.run(func(turn core.Turn) core.Verdict { return check.Step(turn, &w.env, store, depth) })
	return v == core.Done && check.Finding == backup.Sound
}

// race lets one twin take a term, and the other act just before the first writes a term's object, or
// while it waits after that.
func (w *twins) race(act func() bool) {
	var acted, waited bool
	skipped, whileWaiting := w.random.IntN(2), w.oneIn(2)
	created := map[string]bool{}
	var interrupt func(*core.Op)
	interrupt = func(op *core.Op) {
		waits := op.Kind == core.KWait && op.Until > w.now+backup.Handover(&w.env.Dials)
		creates := op.Kind == core.KCreate && strings.HasPrefix(op.Key, keys.GenerationsPrefix) && !created[op.Key]
		created[op.Key], waited = created[op.Key] || creates, waits || waited && !creates
		if whileWaiting && !waits || !whileWaiting && !creates {
			return
		}
		if skipped--; skipped == -1 {
			w.before = nil
			w.swap()
			acted = act()
			w.swap()
			w.before = interrupt
		}
	}
	w.before = interrupt
	took := w.take()
	if w.before = nil; took == acted || took && !waited {
		w.wrong(fmt.Sprintf("a metastore has taken a term: %t, after a wait: %t; its copy has gone on: %t", took, waited, acted))
	}
	if took {
		w.judgeLoser()
	} else if term, _ := format.DecodeTerm(w.row(keys.TermKey).Val); w.otherTerm() > term.Current && w.passes(backup.CheckGeneration) {
		w.wrong("a metastore is confirmed after it has lost the race for a term")
	}
}

func (w *twins) otherTerm() int64 {
	row, _ := w.aside.Lookup(keys.TermKey)
	term, _ := format.DecodeTerm(row.Val)
	return term.Current
}

// judgeLoser holds that the other twin gets no confirmation, and that its last flush is void.
func (w *twins) judgeLoser() {
	w.swap()
	if w.passes(backup.CheckGeneration) {
		w.wrong("a metastore is confirmed after its copy has taken a term")
	}
	earlier := w.world.Clone().Bucket(w.home().Name)
	w.logChange()
	w.swap()
	var history backup.History
	for i := range w.home().Len() {
		key := w.home().Object(i).Key
		isVoid := history.Void(key)
		if !keys.IsTermLog(key) && isVoid != (earlier.Lookup(key) == nil) { // The empty object of a term may land after the next term's.
			w.wrong("a restore would be wrong about whose change is in " + key)
		}
	}
	if !w.passes(backup.CheckLog) {
		w.wrong("a metastore is refused for a void object of the log")
	}
}
