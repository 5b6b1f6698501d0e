package rowcache

import (
	"errors"
	"fmt"
	"iter"
	"slices"
	"testing"

	"pgregory.net/rapid"

	"nova/core"
)

// store is a metastore whose requests a test interleaves.
type store struct {
	t         *rapid.T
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
	put := core.Put(key, fmt.Sprint(s.draw(1000)))
	writes := []core.Write{core.PutLeased(key, "x"), core.Del(key), core.DelRange(key, "c1"), core.DelRange(key, ""), put, put, put}
	writes = writes[s.draw(len(writes)):][:1]
	c.Write(writes, func() (rev int64, err error) {
		defer pause()
		switch pause(); s.draw(8) {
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

func (s *store) read(t *rapid.T, c *Cache, keys []string, pause func()) {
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
		if pause(); s.draw(8) == 0 {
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
	cases, hits := 0, 0
	rapid.Check(t, func(t *rapid.T) {
		s := &store{t: t, rows: map[string]Row{}}
		c := New([]int{1 << 20, 2*entryOverhead + 20}[s.draw(2)])
		running := make([]func() (struct{}, bool), 1+s.draw(4)) // the request of each client, or nil
		step := func(client int) {
			if _, more := running[client](); !more {
				running[client] = nil
			}
			bytes := 0
			for _, e := range c.entries {
				bytes += e.size()
			}
			if bytes != c.bytes || bytes > c.limit {
				t.Fatalf("%d bytes are counted as %d", bytes, c.bytes)
			}
		}
		for range 40 { // of about 30 steps each
			t.Repeat(map[string]func(*rapid.T){"step": func(*rapid.T) {
				client := s.draw(len(running))
				if running[client] == nil {
					running[client], _ = iter.Pull(func(yield func(struct{}) bool) { s.request(c, func() { yield(struct{}{}) }) })
				}
				step(client)
			}})
		}
		for client := range running {
			for running[client] != nil {
				step(client)
			}
		}
		if len(c.writing)+len(c.deleting) > 0 {
			t.Fatalf("%v and %v are left running", c.writing, c.deleting)
		}
		cases, hits = cases+1, hits+s.hits
	})
	if cases >= 100 && hits < 25*cases {
		t.Errorf("only %d reads of %d cases were answered from memory", hits, cases)
	}
}

func (s *store) request(c *Cache, pause func()) {
	switch i := s.draw(len(someKeys)); s.draw(12) {
	case 0, 1, 2:
		s.write(c, someKeys[i], pause)
	case 3:
		s.landAbandoned()
		if s.rows[someKeys[i]].Leased {
			delete(s.rows, someKeys[i])
		}
	default:
		s.read(s.t, c, someKeys[i:min(i+1+s.draw(2), len(someKeys))], pause)
	}
}

// draw returns a number in [0, n). It prefers high ones, which are the usual cases.
func (s *store) draw(n int) int { return n - 1 - rapid.IntRange(0, n-1).Draw(s.t, "choice") }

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
