package replay

import (
	"cmp"
	"maps"
	"slices"
	"strings"

	"nova/core"
	"nova/core/plain"
)

// commit is a transaction that has landed.
type commit struct {
	rev    int64
	writes []core.Write
	effect *effect // nil: no journal has it, and writes has only the rows that were read later
}

func isPut(w core.Write) bool { return w.Verb == core.VPut || w.Verb == core.VPutLeased }

// commitsOf returns the transactions that some effects prove, in the metastore's order: those with
// a positive reply, and one for each other revision of a row that was read.
func commitsOf(effects []*effect) (all []commit) {
	type put struct{ key, val string }
	written, unsure := map[core.Version]bool{}, map[put][]*effect{}
	add := func(c commit) {
		all = append(all, c)
		for _, w := range c.writes {
			if isPut(w) {
				written[core.Version{Key: w.Version.Key, Rev: c.rev}] = true
			}
		}
	}
	for _, e := range effects {
		if e.op.Kind == core.KTxn && e.reply.Outcome == core.OK && e.reply.Rev > 0 {
			add(commit{e.reply.Rev, e.op.Txn, e})
		}
		for _, w := range e.op.Txn {
			if key := (put{w.Version.Key, w.Val}); isPut(w) && e.mayHaveLanded() {
				unsure[key] = append(unsure[key], e)
			}
		}
	}
	unrecorded, landed := map[int64][]core.Write{}, map[*effect]bool{}
	for _, read := range effects {
		for _, row := range read.rowsRead() {
			if written[row.Version] {
				continue
			}
			written[row.Version] = true
			if e := authorOf(unsure[put{row.Key, row.Val}], read); e != nil && !landed[e] {
				landed[e] = true
				add(commit{row.Rev, e.op.Txn, e})
			} else {
				unrecorded[row.Rev] = append(unrecorded[row.Rev], core.Put(row.Key, row.Val))
			}
		}
	}
	for _, rev := range slices.Sorted(maps.Keys(unrecorded)) {
		all = append(all, commit{rev: rev, writes: unrecorded[rev]})
	}
	// A transaction that changes nothing reports the revision of the one before it.
	rank := func(c commit) int { return -min(0, slices.IndexFunc(c.writes, isPut)) }
	slices.SortStableFunc(all, func(a, b commit) int { return cmp.Or(cmp.Compare(a.rev, b.rev), rank(a)-rank(b)) })
	return all
}

// authorOf returns the transaction that has put a row of a read, or nil if that is ambiguous.
// Each candidate puts that row and got no definite reply.
func authorOf(candidates []*effect, read *effect) (author *effect) {
	for _, e := range candidates {
		switch {
		case e.sent.now > read.answered.now+e.machine.begin.Env.Dials.Skew:
		case author == nil:
			author = e
		case !plain.Equal(&author.op, &e.op):
			return nil
		}
	}
	return author
}

// isStateRow reports whether a row says which objects exist, or who watches them. The others are
// registrations, leases, counters and settings, which hosts write outside of any journal.
func isStateRow(key string) bool {
	switch kind, _, _ := strings.Cut(key, "/"); kind {
	case "chain", "stream", "trim", "writer", "ref", "due", "sched", "park", "gone", "late", "restore":
		return true
	}
	return false
}
