package verify

import (
	"context"
	"io"
	"maps"
	"slices"
	"strings"
	"sync/atomic"

	"nova/core"
	"nova/core/format"
	"nova/core/keys"
	"nova/internal/testkit/backlog"
	"nova/internal/testkit/memstores"
	"nova/prod/driver"
	"nova/prod/meta"
)

// stored is a cluster in maps, which a test may change between checks.
type stored struct {
	backlog.Backlog
	rows    map[string]string
	objects map[core.Store]map[string]string
	opens   func()       // unless nil, it is called before the chunks of an object are read
	tails   atomic.Int64 // counts the reads of tails
}

func storeBacklog(b backlog.Backlog) *stored {
	b.Basin, b.Shards = "b", 1
	s := &stored{Backlog: b, rows: map[string]string{keys.GenerationKey: format.EncodeNumber(1)}, objects: map[core.Store]map[string]string{}}
	b.Rows(func(key, value string) { s.rows[key] = value })
	for _, name := range b.Stores {
		s.objects[name] = map[string]string{}
		for slot := range b.Slots() {
			key, content := b.Slot(slot)
			s.objects[name][key] = content
		}
	}
	for id := uint64(1); id <= b.Streams && b.Settled > 0; id++ {
		key, content := b.Object(id)
		s.objects[b.Stores[0]][key] = content
	}
	return s
}

func (s *stored) cluster(together int64) *Cluster {
	c := &Cluster{
		Meta: storedRows{sorted: sortKeys(s.rows)}, Objects: map[core.Store]Bucket{},
		Dials: core.SpecDials(), Now: func() core.Ms { return s.Time }, Together: together,
	}
	c.Dials.Shards, c.Stores.ByClass[core.Standard] = s.Shards, s.Stores
	for name, objects := range s.objects {
		c.Objects[name] = storedObjects{sorted: sortKeys(objects), opens: s.opens, tails: &s.tails}
	}
	return c
}

type sorted struct {
	values map[string]string
	keys   []string
}

func sortKeys(values map[string]string) sorted {
	return sorted{values, slices.Sorted(maps.Keys(values))}
}

func (s sorted) page(from, end string, limit int) (page []string, more bool) {
	first, _ := slices.BinarySearch(s.keys, from)
	n, _ := slices.BinarySearch(s.keys[first:], end)
	return s.keys[first : first+min(n, limit)], n > limit
}

type storedRows struct {
	meta.Database
	sorted
}

func (s storedRows) Rows(_ context.Context, _ int64, from, end string, limit int) (core.Reply, error) {
	page, more := s.page(from, end, limit)
	reply := core.Reply{Rev: 1, More: more}
	for _, key := range page {
		reply.Rows = append(reply.Rows, core.Row{Version: core.Version{Key: key, Rev: 1}, Val: s.values[key]})
	}
	return reply, nil
}

type storedObjects struct {
	memstores.Lone
	sorted
	opens func()
	tails *atomic.Int64
}

// Do lists, or reads a tail.
func (s storedObjects) Do(_ context.Context, op core.Op, _ *driver.Body) (reply core.Reply, _ error) {
	if op.Kind == core.KList {
		var page []string
		page, reply.More = s.page(op.End+"\x00", "\xff", int(op.Num))
		for _, key := range page {
			reply.Items = append(reply.Items, core.Item{Key: key})
		}
		return reply, nil
	}
	s.tails.Add(1)
	content := s.values[op.Key]
	return core.Reply{Val: strings.Clone(content[max(int64(len(content))-op.Len, 0):]), Size: int64(len(content))}, nil
}

func (s storedObjects) Open(_ context.Context, key string, off, n int64) (io.ReadCloser, core.Reply, error) {
	if s.opens != nil {
		s.opens()
	}
	content := strings.NewReader(s.values[key])
	return io.NopCloser(io.NewSectionReader(content, off, n)), core.Reply{Size: content.Size()}, nil
}
