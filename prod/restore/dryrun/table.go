package dryrun

import (
	"fmt"
	"math"
	"os"
	"slices"
	"sort"
	"strings"

	"k8s.io/utils/third_party/forked/golang/btree"

	"nova/core"
	"nova/core/format"
	"nova/internal/sizes"
)

const (
	rowsInMemory = 200_000
	spillBlocks  = 200 // that one spill writes
)

// pageBytes is the unit in which blocks take and free the file's space.
func pageBytes() int { return sizes.Limit(8<<10, 8) }

// table holds rows in bounded memory. A restore writes most rows in the order of their keys and never
// reads them, so they go to a temporary file, and a block of it comes back when a key in it is needed.
//
// Invariant: a row is the version of its key with the highest revision, in memory or in any block.
type table struct {
	rows *btree.BTree[core.Row]
	runs []run
	file *os.File // without a name; nil while the rows are few
	size int64
	free []int64 // offsets of pages that no block has
}

func newTable() table {
	return table{rows: btree.New(32, func(a, b core.Row) bool { return a.Key < b.Key })}
}

func at(key string) core.Row { return core.Row{Version: core.Version{Key: key}} }

// block is sorted rows in the file.
type block struct {
	first, last string
	pages       []int64 // their offsets
	length      int
}

// run is blocks that ascend and do not overlap, so a key is found by a binary search. The rows of a backup
// fill one or two runs. Each later spill adds at most one.
type run []block

// search returns the index of the first block that does not end below a key.
func (r run) search(key string) int {
	if len(r) == 0 || r[len(r)-1].last < key {
		return len(r)
	}
	return sort.Search(len(r), func(i int) bool { return r[i].last >= key })
}

// add puts a block into the first run that has room for its keys.
func (t *table) add(b block) {
	for n, r := range t.runs {
		if i := r.search(b.first); i == len(r) || b.last < r[i].first {
			t.runs[n] = slices.Insert(r, i, b)
			return
		}
	}
	t.runs = append(t.runs, run{b})
}

// lowest finds the block that begins first among those that overlap a range. Its run is nil if none does.
func (t *table) lowest(from, end string) (in *run, index int) {
	for n, r := range t.runs {
		if i := r.search(from); i < len(r) && r[i].first < end {
			in, index, end = &t.runs[n], i, r[i].first
		}
	}
	return in, index
}

func (t *table) get(key string) (core.Row, error) {
	rows, err := t.scan(key, key+"\x00", 1)
	if len(rows) == 0 {
		return core.Row{}, err
	}
	return rows[0], err
}

// scan returns the first rows of a range, and one more than the limit if there are more. It moves only
// those blocks into memory that it needs for them.
func (t *table) scan(from, end string, limit int) (rows []core.Row, _ error) {
	for {
		in, i := t.lowest(from, end)
		known := end // No block has a row in [from, known).
		if in != nil {
			known = max(from, (*in)[i].first)
		}
		t.rows.AscendRange(at(from), at(known), func(row core.Row) bool {
			rows = append(rows, row)
			return len(rows) <= limit
		})
		if in == nil || len(rows) > limit {
			return rows, nil
		}
		if err := t.load((*in)[i]); err != nil {
			return nil, err
		}
		t.free = append(t.free, (*in)[i].pages...)
		*in, from = slices.Delete(*in, i, i+1), known
	}
}

func (t *table) delete(key string) error {
	_, err := t.get(key)
	t.rows.Delete(at(key))
	return err
}

func (t *table) deleteRange(from, end string) error {
	for n, r := range t.runs {
		t.runs[n] = slices.DeleteFunc(r, func(b block) bool {
			within := from <= b.first && b.last < end
			if within {
				t.free = append(t.free, b.pages...)
			}
			return within
		})
	}
	rows, err := t.scan(from, end, math.MaxInt)
	for _, row := range rows {
		t.rows.Delete(row)
	}
	return err
}

// load reads a block into memory.
func (t *table) load(b block) error {
	encoded := make([]byte, b.length)
	for i, page := range slices.Collect(slices.Chunk(encoded, pageBytes())) {
		if _, err := t.file.ReadAt(page, b.pages[i]); err != nil {
			return fmt.Errorf("read a temporary file: %w", err)
		}
	}
	rows, err := format.DecodeRows(string(encoded))
	if err != nil {
		return fmt.Errorf("read a temporary file: %w", err)
	}
	for _, row := range rows {
		if old, _ := t.rows.Get(row); row.Rev > old.Rev {
			t.rows.ReplaceOrInsert(row)
		}
	}
	return nil
}

// spillIfFull moves all rows from memory to the file, if they are too many.
func (t *table) spillIfFull() error {
	if t.rows.Len() < sizes.Limit(rowsInMemory, 20) {
		return nil
	}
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
	for rows := range slices.Chunk(all, len(all)/sizes.Limit(spillBlocks, 8)+1) {
		if err := t.write(rows); err != nil {
			return err
		}
	}
	t.rows.Clear(false)
	return nil
}

// write stores sorted rows as a block. It takes free pages first, so rows that were only read do not make
// the file grow.
func (t *table) write(rows []core.Row) error {
	encoded := []byte(format.EncodeRows(rows))
	// A key may share its memory with a whole part of the backup.
	b := block{first: strings.Clone(rows[0].Key), last: strings.Clone(rows[len(rows)-1].Key), length: len(encoded)}
	for page := range slices.Chunk(encoded, pageBytes()) {
		offset := t.size
		if n := len(t.free); n > 0 {
			offset, t.free = t.free[n-1], t.free[:n-1]
		} else {
			t.size += int64(pageBytes())
		}
		if _, err := t.file.WriteAt(page, offset); err != nil {
			return err
		}
		b.pages = append(b.pages, offset)
	}
	t.add(b)
	return nil
}
