package dryrun

import (
	"errors"
	"fmt"
	"math"
	"os"
	"slices"
	"strings"

	"k8s.io/utils/third_party/forked/golang/btree"

	"nova/core"
	"nova/core/format"
)

const (
	rowsInMemory = 200_000
	spillBlocks  = 200 // that one spill writes
)

// table holds rows in bounded memory. A restore writes most rows in the order of their keys and never
// reads them, so they go to a temporary file, and a block of it comes back when a key in it is needed.
//
// Invariant: a row is the version of its key with the highest revision, in memory or in any block.
type table struct {
	rows   *btree.BTree[core.Row]
	blocks []block
	file   *os.File // without a name; nil while the rows are few
	size   int64
}

func newTable() table {
	return table{rows: btree.New(32, func(a, b core.Row) bool { return a.Key < b.Key })}
}

func at(key string) core.Row { return core.Row{Version: core.Version{Key: key}} }

// block is sorted rows in the file.
type block struct {
	first, last string
	offset      int64
	length      int
}

func (t *table) get(key string) (core.Row, error) {
	err := t.load(key, key+"\x00")
	row, _ := t.rows.Get(at(key))
	return row, err
}

// scan returns the first rows of a range, and one more than the limit if there are more.
func (t *table) scan(from, end string, limit int) (rows []core.Row, err error) {
	err = t.load(from, end)
	t.rows.AscendRange(at(from), at(end), func(row core.Row) bool {
		rows = append(rows, row)
		return len(rows) <= limit
	})
	return rows, err
}

func (t *table) delete(key string) error {
	_, err := t.get(key)
	t.rows.Delete(at(key))
	return err
}

func (t *table) deleteRange(from, end string) error {
	t.blocks = slices.DeleteFunc(t.blocks, func(b block) bool { return from <= b.first && b.last < end })
	rows, err := t.scan(from, end, math.MaxInt)
	for _, row := range rows {
		t.rows.Delete(row)
	}
	return err
}

// load moves all blocks that overlap a range into memory.
func (t *table) load(from, end string) error {
	for i := len(t.blocks) - 1; i >= 0; i-- {
		b := &t.blocks[i]
		if b.last < from || b.first >= end {
			continue
		}
		encoded := make([]byte, b.length)
		_, unread := t.file.ReadAt(encoded, b.offset)
		rows, damaged := format.DecodeRows(string(encoded))
		if err := errors.Join(unread, damaged); err != nil {
			return fmt.Errorf("read a temporary file: %w", err)
		}
		for _, row := range rows {
			if old, _ := t.rows.Get(row); row.Rev > old.Rev {
				t.rows.ReplaceOrInsert(row)
			}
		}
		t.blocks = slices.Delete(t.blocks, i, i+1)
	}
	return nil
}

// spill moves all rows from memory to the file.
func (t *table) spill() error {
	if t.file == nil {
		file, err := os.CreateTemp("", "nova-restore-*")
		if err != nil {
			return err
		}
		t.file = file
		if err := os.Remove(file.Name()); err != nil {
			return err
		}
	}
	all := make([]core.Row, 0, t.rows.Len())
	t.rows.Ascend(func(row core.Row) bool { all = append(all, row); return true })
	for rows := range slices.Chunk(all, len(all)/spillBlocks+1) {
		n, err := t.file.WriteAt([]byte(format.EncodeRows(rows)), t.size)
		if err != nil {
			return err
		}
		// A key may share its memory with a whole part of the backup.
		t.blocks = append(t.blocks, block{strings.Clone(rows[0].Key), strings.Clone(rows[len(rows)-1].Key), t.size, n})
		t.size += int64(n)
	}
	t.rows.Clear(false)
	return nil
}
