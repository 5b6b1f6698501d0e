package releases

import (
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"nova/cmd/internal/upgrade"
	"nova/core"
	"nova/internal/testkit/tier"
)

func TestAMigrationKeepsTheObjectsOfASharedBucket(t *testing.T) {
	tier.Long(t)
	f := openFixture(t, release0)
	own := objects(t, f.dir, func(key string) bool { return strings.HasPrefix(key, "data/") })[0]
	must(t, os.WriteFile(own[:len(own)-8]+"00ffffff", []byte("of another cluster"), 0o600))
	before := oldObjects(t, f.dir)
	must(t, f.upgrade())
	if !slices.Equal(before, oldObjects(t, f.dir)) {
		t.Error("objects were deleted")
	}
}

func TestSwappedBucketsAreNoLoss(t *testing.T) {
	tier.Long(t)
	f := openFixture(t, release0)
	b, o := &f.config.Buckets, f.options()
	b[core.Standard], b[core.Express], o.AcceptLost = b[core.Express], b[core.Standard], true
	if err := upgrade.Run(t.Context(), f.config, o); err == nil || !strings.Contains(err.Error(), "in the order") {
		t.Error(err)
	}
}

// A slot far above the last shows that the slots between were acknowledged.
func TestAGapInAChainIsALoss(t *testing.T) {
	tier.Long(t)
	f := openFixture(t, release0)
	for _, file := range objects(t, f.dir, func(key string) bool { return strings.HasPrefix(key, "chain/") }) {
		slot, err := os.ReadFile(file)
		must(t, err)
		must(t, os.WriteFile(filepath.Join(filepath.Dir(file), "0000000000000100"), slot, 0o600))
	}
	if err := f.upgrade(); err == nil || !strings.Contains(err.Error(), "--accept-lost") {
		t.Error(err)
	}
}
