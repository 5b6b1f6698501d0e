package rowcache

import (
	"errors"
	"fmt"
	"iter"
	"math/rand/v2"
	"slices"
	"testing"

	"nova/core"
)

// store is a metastore whose requests a test interleaves.
type store struct {
	rng       *rand.Rand
	rows      map[string]Row
	rev       int64
	abandoned [][]core.Write // They land before any later write.
	hits      int
}

var someKeys = []string{"a", "b", "c"}

func (s *store) apply(writes []core.Write) {
	s.rev++
	for _, w := range writes {
		for _, key := range someKeys {
			if key == w.Version.Key || w.Verb == core.VDelRange && key > w.Version.Key && (w.Val == "" || key < w.Val) {
				delete(s.rows, key)
			}
		}
		if w.Verb == core.VPut || w.Verb == core.VPutLeased {
			s.rows[w.Version.Key] = Row{w.Val, s.rev, w.Verb == core.VPutLeased}
		}
	}
}

func (s *store) landAbandoned() {
	for _, writes := range s.abandoned {
		s.apply(writes)
	}
	s.abandoned = nil
}

func (s *store) write(c *Cache, key string, pause func()) {
	put := core.Put(key, fmt.Sprint(s.rng.Uint32()))
	writes := []core.Write{put, put, put, core.PutLeased(key, "x"), core.Del(key), core.DelRange(key, "c1"), core.DelRange(key, "")}[s.rng.IntN(7):][:1]
	c.Write(writes, func() (rev int64, err error) {
		defer pause()
		switch pause(); s.rng.IntN(8) {
		case 0:
			s.abandoned = append(s.abandoned, writes)
			return 0, errors.New("cancelled")
		case 1: // a conflict
			s.landAbandoned()
			return 0, nil
		}
		s.landAbandoned()
		s.apply(writes)
		return s.rev, nil
	})
}

func (s *store) read(t *testing.T, c *Cache, keys []string, pause func()) {
	current := func() (rows []Row) {
		for _, key := range keys {
			rows = append(rows, s.rows[key])
		}
		return rows
	}
	fetched := false
	got, _ := c.Read(keys, func(quiet bool) ([]Row, error) {
		undecided := slices.ContainsFunc(s.abandoned, func(ws []core.Write) bool { return slices.Contains(keys, ws[0].Version.Key) })
		if fetched = true; quiet && undecided {
			t.Error("a read is called quiet while a write is undecided")
		}
		defer pause()
		if pause(); s.rng.IntN(8) == 0 {
			return nil, errors.New("cancelled")
		}
		return current(), nil
	})
	if !fetched {
		if s.hits++; !slices.Equal(got, current()) {
			t.Errorf("rows %q are kept as %v, and are %v", keys, got, current())
		}
	}
}

// Every row that the cache returns is the store's at that moment, in any order of the requests' steps.
func TestKeptRowsAreCurrent(t *testing.T) {
	hits := 0
	for seed := range uint64(200) {
		s := &store{rng: rand.New(rand.NewPCG(seed, 0)), rows: map[string]Row{}}
		c := New([]int{1 << 20, 2*entryOverhead + 20}[seed%2])
		var clients []func() (struct{}, bool)
		for range 1 + seed%4 {
			step, _ := iter.Pull(func(yield func(struct{}) bool) {
				pause := func() { yield(struct{}{}) }
				for range 200 {
					switch i := s.rng.IntN(len(someKeys)); s.rng.IntN(12) {
					case 0, 1, 2:
						s.write(c, someKeys[i], pause)
					case 3:
						if s.landAbandoned(); s.rows[someKeys[i]].Leased {
							delete(s.rows, someKeys[i])
						}
					default:
						s.read(t, c, someKeys[i:min(i+1+s.rng.IntN(2), len(someKeys))], pause)
					}
				}
			})
			clients = append(clients, step)
		}
		for len(clients) > 0 {
			i := s.rng.IntN(len(clients))
			if _, more := clients[i](); !more {
				clients = slices.Delete(clients, i, i+1)
			}
		}
		bytes := 0
		for _, e := range c.entries {
			bytes += e.size()
		}
		if hits += s.hits; t.Failed() || bytes != c.bytes || bytes > c.limit || len(c.writing)+len(c.deleting) > 0 {
			t.Fatalf("seed %d: %d bytes are counted as %d; %v and %v are left running", seed, bytes, c.bytes, c.writing, c.deleting)
		}
	}
	if hits < 5000 {
		t.Errorf("only %d reads were answered from memory", hits)
	}
}

func TestAHotRowOutlastsColdOnesAndItsOwnWrites(t *testing.T) {
	c, fetches := New(100*entryOverhead), 0
	for i := range 10_000 {
		_, _ = c.Read([]string{fmt.Sprint("stream/", i)}, func(bool) ([]Row, error) { return []Row{{Val: "cold", Rev: 1}}, nil })
		_, _ = c.Read([]string{"head"}, func(bool) ([]Row, error) { fetches++; return []Row{{}}, nil })
		if i%100 == 0 {
			c.Write([]core.Write{core.Put("head", "new")}, func() (int64, error) { return 2, nil })
		}
	}
	if fetches > 2 || c.bytes > c.limit {
		t.Errorf("the hot row was fetched %d times, and %d bytes are kept", fetches, c.bytes)
	}
}
