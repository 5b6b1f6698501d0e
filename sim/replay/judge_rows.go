package replay

import (
	"slices"

	"nova/core"
	"nova/core/law"
)

// commitSent applies the next transactions, as far as they have been sent.
func (j *judge) commitSent() {
	for !j.stopped && len(j.commits) > 0 {
		c := j.commits[0]
		if c.effect != nil && !j.isSent(c.effect) {
			return
		}
		j.commits = j.commits[1:]
		j.commit(c)
	}
}

// commitUpTo applies the transactions up to a revision, which a reply has shown to exist.
func (j *judge) commitUpTo(rev int64) {
	for j.commitSent(); !j.stopped && len(j.commits) > 0 && j.commits[0].rev <= rev; j.commitSent() {
		j.catchUp(j.commits[0].effect)
	}
}

func (j *judge) commit(c commit) {
	process := ""
	if c.effect != nil {
		j.writes++
		j.laws.SetTime(c.effect.sent.now)
		process = c.effect.machine.begin.Env.Process
	}
	for _, w := range c.writes {
		row := core.Row{Version: core.Version{Key: w.Version.Key, Rev: c.rev}, Val: w.Val}
		if c.effect == nil && isStateRow(row.Key) {
			j.doubt()
		}
		switch w.Verb {
		case core.VPut:
			j.putRow(row, "", c.effect)
		case core.VPutLeased:
			j.putRow(row, process, c.effect)
		case core.VDel:
			j.dropRow(row.Key)
		case core.VDelRange:
			for _, key := range j.keysIn(row.Key, w.Val) {
				j.dropRow(key)
			}
		default:
		}
	}
	j.known.maxRev = c.rev
	j.check(c.effect)
}

func (j *judge) putRow(row core.Row, lease string, by *effect) {
	if i, exists := slices.BinarySearch(j.rowKeys, row.Key); !exists {
		j.rowKeys = slices.Insert(j.rowKeys, i, row.Key)
	}
	j.known.rows[row.Key], j.rowWrites[row.Key] = &rowFact{row: row, lease: lease}, by
	j.laws.Apply(law.Change{Kind: law.RowPut, Row: row})
}

func (j *judge) dropRow(key string) {
	if i, exists := slices.BinarySearch(j.rowKeys, key); exists {
		j.rowKeys = slices.Delete(j.rowKeys, i, i+1)
	}
	delete(j.known.rows, key)
	delete(j.rowWrites, key)
	j.laws.Apply(law.Change{Kind: law.RowGone, Row: core.Row{Version: core.Version{Key: key}}})
}

// keysIn returns the keys of the rows in [from, end).
func (j *judge) keysIn(from, end string) []string {
	i, _ := slices.BinarySearch(j.rowKeys, from)
	k, _ := slices.BinarySearch(j.rowKeys, end)
	return slices.Clone(j.rowKeys[i:max(i, k)])
}

// takeRows compares a reply of the metastore with the model.
func (j *judge) takeRows(e *effect) {
	rows, seen := e.rowsRead(), map[string]bool{}
	rev := int64(0)
	if e.op.Kind == core.KTxn && e.reply.Outcome == core.OK {
		rev = e.reply.Rev
	}
	for _, row := range rows {
		rev, seen[row.Key] = max(rev, row.Rev), true
	}
	j.commitUpTo(rev)
	var end string
	switch {
	case e.op.Kind == core.KGet && e.reply.Outcome == core.Absent:
		end = e.op.Key + "\x00"
	case e.op.Kind != core.KScan || e.reply.Outcome != core.OK:
	case !e.reply.More:
		end = e.op.End
	case len(rows) > 0:
		end = rows[len(rows)-1].Key
	}
	for _, key := range j.keysIn(e.op.Key, end) {
		if !seen[key] && j.known.rows[key] != nil {
			j.explainAbsence(key, e)
		}
	}
}

// explainAbsence handles a row that the model has, and that a read has not found.
func (j *judge) explainAbsence(key string, read *effect) {
	if w := j.rowWrites[key]; w != nil && w.mayFollow(read) {
		return
	}
	deletes := func(w core.Write) bool {
		return w.Verb == core.VDel && w.Version.Key == key || w.Verb == core.VDelRange && w.Version.Key <= key && key < w.Val
	}
	for _, c := range j.commits {
		if c.effect != nil && c.effect.sent.now > read.answered.now+j.env.Dials.Skew {
			break
		}
		if slices.ContainsFunc(c.writes, deletes) {
			j.commitUpTo(c.rev)
			return
		}
	}
	if isStateRow(key) {
		j.doubt()
	}
	j.dropRow(key)
	j.check(nil)
}
