package pebblemeta

import (
	"encoding/binary"
	"errors"
	"fmt"
	"maps"
	"slices"

	"github.com/cockroachdb/pebble/v2"

	"nova/core"
)

// group is the transactions of one commit.
type group struct {
	*writer
	batch   *pebble.Batch
	changes []change

	known  map[string]stored // the rows that the group has looked up or written
	lookup *pebble.Iterator  // over the rows before the group; nil until it is needed
	buffer []byte
}

// stored is what a write must know of the row that it replaces. The zero value is an absent row.
type stored struct {
	revision   int64
	valueBytes int
}

// edit is one write to one row.
type edit struct {
	verb       core.Verb // VPut, VPutLeased or VDel
	key, value string
	before     stored
}

func (w *writer) newGroup() *group {
	return &group{writer: w, batch: w.db.pebble.NewIndexedBatch(), known: map[string]stored{}}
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
	holds, err := g.compare(txn)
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

func (g *group) compare(txn []core.Write) (holds bool, err error) {
	for i := range txn {
		if w := &txn[i]; w.Verb == core.VIf {
			if row, err := g.find(w.Version.Key); err != nil || row.revision != w.Version.Rev {
				return false, err
			}
		}
	}
	return true, nil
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
			var before stored
			if before, err = g.find(key); w.Verb != core.VDel || before.revision != 0 {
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

// find looks a row up. It uses an iterator, because Pebble's Get passes over the filters of the last level,
// and so would read a block for each new row.
func (g *group) find(key string) (row stored, err error) {
	if row, ok := g.known[key]; ok {
		return row, nil
	}
	if g.lookup == nil {
		if g.lookup, err = g.db.pebble.NewIter(&pebble.IterOptions{UseL6Filters: true}); err != nil {
			return row, err
		}
	}
	var entry []byte
	if g.buffer = append(append(g.buffer[:0], rowKind), key...); g.lookup.SeekPrefixGE(g.buffer) {
		if entry, err = g.lookup.ValueAndErr(); err == nil {
			row = g.storedOf(entry)
		}
	}
	if err = errors.Join(err, g.lookup.Error()); err != nil {
		g.closeLookup()
		return stored{}, err
	}
	g.known[key] = row
	return row, nil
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
			g.must(g.batch.DeleteSized(key, uint32(e.before.valueBytes), nil))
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
	g.closeLookup()
	return true
}

func (g *group) closeLookup() {
	if g.lookup != nil {
		_ = g.lookup.Close() // find has reported its error.
		g.lookup = nil
	}
}

func (g *group) close() {
	g.closeLookup()
	_ = g.batch.Close() // It fails only if it is closed already.
}
