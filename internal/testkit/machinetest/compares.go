package machinetest

import (
	"slices"
	"strings"
	"testing"

	"nova/core"
)

// CheckDeletesAreCompared fails the test if a transaction deletes a row with the prefix and does not compare it.
func CheckDeletesAreCompared(t testing.TB, txn []core.Write, prefix string) {
	t.Helper()
	for _, w := range txn {
		key := w.Version.Key
		compares := func(c core.Write) bool { return c.Verb == core.VIf && c.Version.Key == key }
		if w.Verb == core.VDel && strings.HasPrefix(key, prefix) && !slices.ContainsFunc(txn, compares) {
			t.Errorf("%s is deleted without a compare: %v", key, txn)
		}
	}
}
