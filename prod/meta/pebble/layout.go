package pebble

import (
	"encoding/binary"
	"errors"
	"fmt"
	"time"

	"github.com/cockroachdb/pebble/v2"

	"nova/core"
)

// The first byte of a key in Pebble says what the entry is. Numbers in values are unsigned varints.
const (
	// layoutKind has one entry, written with the store's first state. Its value is layoutVersion.
	layoutKind = 'f'
	// leaseKind precedes the key of a leased row. The value is the lease's time to live, in milliseconds.
	leaseKind = 'l'
	// rowKind precedes the key of a row. The value is the row's revision, and then the row's value.
	rowKind = 'r'
	// stateKind precedes the number of a group, in eight bytes. The value is the revision, and then the size.
	//
	// Each group replaces the entry of the one before, so an intact store has exactly one. Pebble does not notice
	// every lost log, or the lost end of its manifest. If it opens without some groups but with later ones,
	// the entry from before the gap is still there.
	stateKind = 's'
)

const layoutVersion = "1"

// rowOverhead is what a row counts beside its key and value, as on PostgreSQL.
const rowOverhead = 100

func rowSize(key string, valueBytes int) int64 { return int64(len(key) + valueBytes + rowOverhead) }

func entryKey(kind byte, key string) []byte {
	return append(append(make([]byte, 0, 1+len(key)), kind), key...)
}

// bounds selects the entries of one kind in [from, end). An empty end is after all of them.
func bounds(kind byte, from, end string) *pebble.IterOptions {
	if end == "" {
		return &pebble.IterOptions{LowerBound: entryKey(kind, from), UpperBound: []byte{kind + 1}}
	}
	return &pebble.IterOptions{LowerBound: entryKey(kind, from), UpperBound: entryKey(kind, max(from, end))}
}

func appendRow(to []byte, revision int64, value string) []byte {
	return append(binary.AppendUvarint(to, uint64(revision)), value...)
}

// cutNumber splits the value of an entry after its first number, which is never 0.
func (d *Database) cutNumber(entry []byte) (number int64, rest []byte) {
	n, length := binary.Uvarint(entry)
	if length <= 0 || int64(n) <= 0 {
		d.exit(damaged(errors.New("an entry does not begin with a number")))
	}
	return int64(n), entry[length:]
}

// walk calls visit for each entry within bounds, until that returns false. The key lacks its first byte, and both
// slices are valid only during the call.
func walk(in pebble.Reader, within *pebble.IterOptions, visit func(key, value []byte) bool) error {
	it, err := in.NewIter(within)
	if err != nil {
		return err
	}
	for valid := it.First(); valid; valid = it.Next() {
		value, err := it.ValueAndErr()
		if err != nil || !visit(it.Key()[1:], value) {
			return errors.Join(err, it.Close())
		}
	}
	return it.Close() // A failed iterator seems to be at its end, and reports its error here.
}

// state is what the store knows of its rows as a whole.
type state struct {
	group    uint64 // counts the commits
	revision int64
	size     int64
}

func (s state) key() []byte { return binary.BigEndian.AppendUint64([]byte{stateKind}, s.group) }

func (s state) value() []byte {
	return binary.AppendUvarint(binary.AppendUvarint(nil, uint64(s.revision)), uint64(s.size))
}

// readState returns the stored state. It writes the first one into a store that is being created.
func (d *Database) readState() (state, error) {
	var layout string
	var states []state
	err := errors.Join(
		walk(d.pebble, bounds(layoutKind, "", ""), func(_, value []byte) bool { layout = string(value); return true }),
		walk(d.pebble, bounds(stateKind, "", ""), func(key, value []byte) bool {
			revision, rest := d.cutNumber(value)
			size, _ := binary.Uvarint(rest)
			states = append(states, state{binary.BigEndian.Uint64(key), revision, int64(size)})
			return true
		}))
	switch {
	case err != nil:
		return state{}, classify(err)
	case layout == "" && states == nil && d.config.Create:
		return d.writeFirstState()
	case layout != "" && layout != layoutVersion:
		return state{}, fmt.Errorf("%w: its layout is %q", ErrLaterRelease, layout)
	case layout == "" || len(states) != 1:
		return state{}, damaged(errGap)
	}
	return states[0], nil
}

var errGap = errors.New("some transactions are missing, as after the loss of a log file")

// ErrLaterRelease is wrapped by the error of Open for a store that this release cannot read.
var ErrLaterRelease = errors.New("a later release has written it")

func (d *Database) writeFirstState() (state, error) {
	first := state{revision: 1} // as in etcd
	batch := d.pebble.NewBatch()
	err := errors.Join(batch.Set([]byte{layoutKind}, []byte(layoutVersion), nil), batch.Set(first.key(), first.value(), nil))
	if err == nil {
		d.commit(batch)
		err = d.pebble.Flush() // Pebble begins the first log before it raises the format, so damage there would not show.
	}
	return first, errors.Join(err, batch.Close())
}

// commit returns once a batch is on the disk. It ends the process otherwise.
func (d *Database) commit(batch *pebble.Batch) {
	defer d.exitOnPanic()
	d.committing.Store(new(time.Now()))
	defer d.committing.Store(nil)
	if err := batch.Commit(pebble.Sync); err != nil {
		d.exit(err)
	}
}

func (d *Database) rowOf(key string, entry []byte) core.Row {
	revision, value := d.cutNumber(entry)
	return core.Row{Version: core.Version{Key: key, Rev: revision}, Val: string(value)}
}
