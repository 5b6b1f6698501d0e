package pebble

import (
	"encoding/binary"
	"fmt"
	"maps"
	"slices"

	"github.com/cockroachdb/pebble/v2"

	"nova/core"
	"nova/internal/sizes"
)

// group is the transactions of one commit.
type group struct {
	*writer
	batch   *pebble.Batch
	changes []change
	buffer  []byte
}

// stored is what a write must know of the row that it replaces. The zero value is an absent row.
type stored struct {
	revision   int64
	valueBytes int
}

// entryBytes is the length of the row's value in Pebble, which begins with the revision.
func (s stored) entryBytes() uint32 {
	var revision [binary.MaxVarintLen64]byte
	return uint32(binary.PutUvarint(revision[:], uint64(s.revision)) + s.valueBytes)
}

// edit is one write to one row.
type edit struct {
	verb       core.Verb // VPut, VPutLeased or VDel
	key, value string
	before     stored
}

func (w *writer) newGroup() *group {
	if w.known == nil || len(w.known) > sizes.Limit(knownRows, 8) {
		w.known = map[string]stored{}
	}
	return &group{writer: w, batch: w.db.pebble.NewIndexedBatch()}
}

// apply adds a request to the batch, completely or not at all. It reads all that it needs before it writes.
func (g *group) apply(r *request) answer {
	if err := r.ctx.Err(); err != nil {
		return answer{unknown, err}
	}
	txn := r.txn
	if r.endsLease {
		for _, key := range slices.Sorted(maps.Keys(r.session.rows)) {
			txn = append(txn, core.Del(key))
		}
	} else if slices.ContainsFunc(txn, isLeased) && (r.session == nil || r.session.Ended()) {
		return answer{core.Reply{Outcome: core.Refused}, ErrSessionClosed}
	}
	err := g.learn(txn)
	holds := err == nil && !slices.ContainsFunc(txn, g.fails)
	var edits []edit
	if holds {
		edits, err = g.plan(txn)
	}
	switch {
	case err != nil:
		return answer{unknown, fmt.Errorf("read the rows of a transaction: %w", err)}
	case !holds:
		return answer{reply: core.Reply{Outcome: core.Conflict}}
	case len(edits) > 0:
		g.write(edits, r.session)
	}
	return answer{reply: core.Reply{Rev: g.state.revision}}
}

func isLeased(w core.Write) bool { return w.Verb == core.VPutLeased }

// learn looks up the rows that a transaction names, unless the writer knows them.
func (g *group) learn(txn []core.Write) error {
	keys := make([]string, 0, len(txn))
	for i := range txn {
		if _, known := g.known[txn[i].Version.Key]; !known && txn[i].Verb != core.VDelRange {
			keys = append(keys, txn[i].Version.Key)
		}
	}
	slices.Sort(keys)
	keys = slices.Compact(keys) // Most rows are compared and then put.
	rows := make([]stored, len(keys))
	if err := lookUp(g.db.pebble, keys, func(i int, entry []byte) { rows[i] = g.storedOf(entry) }); err != nil {
		return err
	}
	for i, key := range keys {
		g.known[key] = rows[i]
	}
	return nil
}

func (g *group) fails(w core.Write) bool {
	return w.Verb == core.VIf && g.known[w.Version.Key].revision != w.Version.Rev
}

// plan returns the edits that change a row. core.CheckTxn has made sure that no two are of one row.
func (g *group) plan(txn []core.Write) (edits []edit, err error) {
	edits = make([]edit, 0, len(txn))
	for i := 0; i < len(txn) && err == nil; i++ {
		switch w, key := &txn[i], txn[i].Version.Key; {
		case w.Verb == core.VDelRange && key < w.Val:
			err = walk(g.batch, bounds(rowKind, key, w.Val), func(key, entry []byte) bool {
				edits = append(edits, edit{verb: core.VDel, key: string(key), before: g.storedOf(entry)})
				return true
			})
		case w.Verb == core.VPut, w.Verb == core.VPutLeased, w.Verb == core.VDel:
			if before := g.known[key]; w.Verb != core.VDel || before.revision != 0 {
				edits = append(edits, edit{w.Verb, key, w.Val, before})
			}
		}
	}
	return edits, err
}

func (g *group) storedOf(entry []byte) stored {
	revision, value := g.db.cutNumber(entry)
	return stored{revision, len(value)}
}

// write gives a transaction the next revision.
func (g *group) write(edits []edit, session *Session) {
	g.state.revision++
	rows := make([]core.Row, len(edits))
	for i := range edits {
		e := &edits[i]
		if e.before.revision != 0 {
			g.state.size -= rowSize(e.key, e.before.valueBytes)
		}
		g.buffer = append(append(g.buffer[:0], rowKind), e.key...)
		if key := g.buffer; e.verb == core.VDel {
			g.must(g.batch.DeleteSized(key, e.before.entryBytes(), nil))
			rows[i].Key = e.key
		} else {
			g.buffer = appendRow(g.buffer, g.state.revision, e.value)
			g.must(g.batch.Set(key, g.buffer[len(key):], nil))
			g.state.size += rowSize(e.key, len(e.value))
			rows[i] = core.Row{Version: core.Version{Key: e.key, Rev: g.state.revision}, Val: e.value}
		}
		g.known[e.key] = stored{rows[i].Rev, len(rows[i].Val)}
		g.writeLease(e, session)
	}
	g.changes = append(g.changes, change{g.state.revision, rows})
}

// writeLease attaches a leased row to its session. Any other write detaches the row.
func (g *group) writeLease(e *edit, session *Session) {
	holder := g.holders[e.key]
	if holder != nil {
		delete(holder.rows, e.key)
		delete(g.holders, e.key)
	}
	switch {
	case e.verb == core.VPutLeased:
		g.attach(e.key, session)
		g.must(g.batch.Set(entryKey(leaseKind, e.key), binary.AppendUvarint(nil, uint64(session.ttl.Milliseconds())), nil))
	case holder != nil:
		g.must(g.batch.Delete(entryKey(leaseKind, e.key), nil))
	}
}

// seal adds the new state, and reports whether the group has changed anything.
func (g *group) seal() bool {
	if len(g.changes) == 0 {
		return false
	}
	g.must(g.batch.Delete(g.state.key(), nil))
	g.state.group++
	g.must(g.batch.Set(g.state.key(), g.state.value(), nil))
	return true
}
