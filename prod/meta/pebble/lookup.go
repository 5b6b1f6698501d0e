package pebble

import (
	"errors"
	"slices"
	"strings"

	"github.com/cockroachdb/pebble/v2"
)

// lookUp calls found with the index and the entry of each key that has a row. The entry is valid only during the call.
//
// It seeks with one iterator, in the order of the keys. A batch of a star names neighbouring streams, so most seeks
// stay in their blocks. Pebble's Get would also pass over the filters of the last level, and read a block for each new row.
func lookUp(in pebble.Reader, keys []string, found func(i int, entry []byte)) error {
	if len(keys) == 0 {
		return nil
	}
	order := make([]int, len(keys))
	for i := range order {
		order[i] = i
	}
	slices.SortFunc(order, func(a, b int) int { return strings.Compare(keys[a], keys[b]) })
	it, err := in.NewIter(&pebble.IterOptions{UseL6Filters: true})
	if err != nil {
		return err
	}
	sought := []byte{rowKind}
	for _, i := range order {
		if sought = append(sought[:1], keys[i]...); it.SeekPrefixGE(sought) {
			var entry []byte
			if entry, err = it.ValueAndErr(); err == nil {
				found(i, entry)
			}
		}
		if err = errors.Join(err, it.Error()); err != nil { // The next seek would forget it.
			break
		}
	}
	return errors.Join(err, it.Close())
}
