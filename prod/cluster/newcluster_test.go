package cluster_test

import (
	"slices"
	"strings"
	"testing"
	"testing/synctest"

	"nova/core"
	"nova/core/format"
	"nova/core/keys"
	"nova/internal/newcluster"
	"nova/internal/testkit/clustertest"
	"nova/prod/star"
)

// A row that nova init or a star's host adds may select another protocol, which scripts, bounded
// models and tests of machines would then miss.
func TestDirectedTestsBeginWithTheRowsOfANewCluster(t *testing.T) {
	synctest.Test(t, testDirectedTestsBeginWithTheRowsOfANewCluster)
}

func testDirectedTestsBeginWithTheRowsOfANewCluster(t *testing.T) {
	c := clustertest.New(t)
	star, err := star.Start(c, star.Config{ID: "s"})
	if err != nil {
		t.Fatal(err)
	}
	if err := star.Close(t.Context()); err != nil {
		t.Fatal(err)
	}
	stored, err := c.Meta.Rows(t.Context(), 0, "a", "{", 1000)
	if err != nil {
		t.Fatal(err)
	}
	// The star's machine writes the first four kinds. The others belong to the gate, which those tests lack.
	ignored := []string{"chain", "counter", "due", "mint", "change", keys.StampKey}
	var got, want []string
	for _, row := range stored.Rows {
		if kind, _, _ := strings.Cut(row.Key, "/"); !slices.Contains(ignored, kind) {
			got = append(got, withoutIdentity(row.Key, row.Val))
		}
	}
	stores := core.Stores{ByClass: [core.Classes][]core.Store{{"std"}}}
	for _, w := range newcluster.Rows(new(core.SpecDials()), &stores).Txn {
		want = append(want, withoutIdentity(w.Version.Key, w.Val))
	}
	slices.Sort(want)
	if !slices.Equal(got, want) {
		t.Errorf("a new cluster has %q, and package newcluster writes %q", got, want)
	}
}

// withoutIdentity prints a row, but only the format of the one that names the cluster.
func withoutIdentity(key, val string) string {
	if m, err := format.DecodeMembership(val); err == nil {
		val = m.Upgrade.String()
	}
	return key + "=" + val
}
