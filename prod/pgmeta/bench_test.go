package pgmeta

import (
	"fmt"
	"strings"
	"testing"

	"nova/core"
	"nova/internal/testkit/pgtest"
)

// BenchmarkCalls times requests one after the other.
func BenchmarkCalls(b *testing.B) {
	s := pgtest.Start(b)
	c := open(b, Config{URL: s.URL()})
	val, n := strings.Repeat("v", 100), 0
	key := func(kind string, i int) string { return fmt.Sprintf("%s/%020d", kind, i) }
	run := func(name string, call func() error) {
		b.Run(name, func(b *testing.B) {
			for b.Loop() {
				n++
				must(b, call())
			}
		})
	}
	commit := func(ws ...core.Write) error {
		_, err := c.Txn(b.Context(), ws)
		return err
	}
	run("128 puts", func() error {
		var ws []core.Write
		for i := range core.TxnOps {
			ws = append(ws, core.Put(key("ref", n*core.TxnOps+i), val))
		}
		return commit(ws...)
	})
	loaded := c.txn(core.OK, core.Put("stamp", ""))
	run("small transaction", func() error {
		return commit(core.IfMissing(key("due", n)), core.Put(key("due", n), val), core.Put("stamp", ""), core.Del(key("due", n-1)))
	})
	run("get", func() error {
		_, err := c.Get(b.Context(), []string{key("ref", n), "stamp"})
		return err
	})
	run("drained queue", func() error {
		_, err := c.Scan(b.Context(), "due/", "due0", 64)
		return err
	})
	run("2048 old rows", func() error {
		_, err := c.db.Rows(b.Context(), loaded, "ref/", "", 2048)
		return err
	})
}
