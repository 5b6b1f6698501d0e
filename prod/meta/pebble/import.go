package pebble

import (
	"encoding/binary"
	"errors"
	"fmt"
	"hash/crc32"

	"nova/core"
)

// Source is another metastore at one revision.
type Source interface {
	// Revision is at least that of every row, and of every deletion.
	Revision() int64
	// Each visits the rows in the order of their keys. lease is the time that a row's lease was granted, or 0.
	Each(visit func(row core.Row, lease core.Ms) error) error
}

// digest is what the comparison of two metastores goes by.
type digest struct {
	rows, leased int64
	sum          uint32
}

func (d *digest) add(key string, entry []byte) {
	d.rows++
	d.sum = crc32.Update(d.sum, crc32.IEEETable, fmt.Appendf(nil, "%d %d %s", len(key), len(entry), key))
	d.sum = crc32.Update(d.sum, crc32.IEEETable, entry)
}

// Import makes a store in an empty folder, with the rows and revisions of a source. It then opens the store again, and
// compares. A store that an interrupted Import has left must be removed.
func Import(c Config, from Source) error {
	c.Create = true
	var want digest
	var last state
	err := withPebble(c, func(d *Database, first state) (err error) {
		want, last, err = d.copyRows(from, first)
		return err
	})
	if err != nil {
		return err
	}
	c.Create = false
	return withPebble(c, func(d *Database, stored state) error {
		var got digest
		err := errors.Join(
			walk(d.pebble, bounds(rowKind, "", ""), func(key, entry []byte) bool { got.add(string(key), entry); return true }),
			walk(d.pebble, bounds(leaseKind, "", ""), func(_, _ []byte) bool { got.leased++; return true }))
		if err == nil && (got != want || stored != last) {
			err = fmt.Errorf("%d rows were written, and %d read back with other contents", want.rows, got.rows)
		}
		return err
	})
}

// withPebble opens the files for one function, without the writer and the views.
func withPebble(c Config, use func(*Database, state) error) error {
	d, err := newDatabase(c)
	if err != nil {
		return err
	}
	s, err := d.readState()
	if err == nil {
		err = use(d, s)
	}
	return errors.Join(err, d.pebble.Close())
}

func (d *Database) copyRows(from Source, first state) (copied digest, last state, _ error) {
	last = state{group: first.group + 1, revision: from.Revision()}
	batch := d.pebble.NewBatch()
	defer func() { _ = batch.Close() }() // It fails only if it is closed already.
	err := from.Each(func(row core.Row, lease core.Ms) error {
		if batch.Len() >= groupBytes {
			d.commit(batch)
			batch.Reset()
		}
		entry := appendRow(nil, row.Rev, row.Val)
		copied.add(row.Key, entry)
		last.size += rowSize(row.Key, len(row.Val))
		err := batch.Set(entryKey(rowKind, row.Key), entry, nil)
		if lease > 0 && err == nil {
			copied.leased++
			err = batch.Set(entryKey(leaseKind, row.Key), binary.AppendUvarint(nil, uint64(lease)), nil)
		}
		return err
	})
	if err = errors.Join(err, batch.Delete(first.key(), nil), batch.Set(last.key(), last.value(), nil)); err == nil {
		d.commit(batch)
	}
	return copied, last, err
}
