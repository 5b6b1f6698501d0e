package dryrun

import (
	"errors"
	"fmt"
	"maps"
	"os"
	"slices"
	"strings"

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
	rows   map[string]core.Row
	blocks []block
	file   *os.File // without a name; nil while the rows are few
	size   int64
}

// block is sorted rows in the file.
type block struct {
	first, last string
	offset      int64
	length      int
}

func (t *table) get(key string) (core.Row, error) {
	err := t.load(key, key+"\x00")
	return t.rows[key], err
}

func (t *table) scan(from, end string) ([]core.Row, error) {
	err := t.load(from, end)
	var rows []core.Row
	for key, row := range t.rows {
		if from <= key && key < end {
			rows = append(rows, row)
		}
	}
	slices.SortFunc(rows, byKey)
	return rows, err
}

func byKey(a, b core.Row) int { return strings.Compare(a.Key, b.Key) }

func (t *table) delete(key string) error {
	_, err := t.get(key)
	delete(t.rows, key)
	return err
}

func (t *table) deleteRange(from, end string) error {
	t.blocks = slices.DeleteFunc(t.blocks, func(b block) bool { return from <= b.first && b.last < end })
	err := t.load(from, end)
	maps.DeleteFunc(t.rows, func(key string, _ core.Row) bool { return from <= key && key < end })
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
			if row.Rev > t.rows[row.Key].Rev {
				t.rows[row.Key] = row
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
	for rows := range slices.Chunk(slices.SortedFunc(maps.Values(t.rows), byKey), len(t.rows)/spillBlocks+1) {
		n, err := t.file.WriteAt([]byte(format.EncodeRows(rows)), t.size)
		if err != nil {
			return err
		}
		// A key may share its memory with a whole part of the backup.
		t.blocks = append(t.blocks, block{strings.Clone(rows[0].Key), strings.Clone(rows[len(rows)-1].Key), t.size, n})
		t.size += int64(n)
	}
	clear(t.rows)
	return nil
}
