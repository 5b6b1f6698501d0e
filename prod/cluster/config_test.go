package cluster

import (
	"testing"

	"nova/core"
)

// A manifest has the names of the buckets, and not --express-directory.
func TestADirectoryBucketIsKnownByItsName(t *testing.T) {
	c := Config{Buckets: [core.Classes][]string{core.Standard: {"a"}, core.Express: {"b--use1-az4--x-s3", "c"}}}
	for store, want := range map[core.Store]bool{"a": false, "b--use1-az4--x-s3": true, "c": false} {
		if got := c.Bucket(store).Express; got != want {
			t.Errorf("%s is a directory bucket: %v", store, got)
		}
	}
}

func TestLocalDialsKeepTheirContracts(t *testing.T) {
	d := Local()
	if err := d.Check(); err != nil {
		t.Fatal(err)
	}
	if left := d.Admission - d.Confirm; left < 1000 {
		t.Errorf("a right that is about to be confirmed again leaves %d ms: a store cannot express less than a second", left)
	}
}
