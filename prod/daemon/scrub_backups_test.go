package daemon

import (
	"context"
	"fmt"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"nova/core"
	"nova/core/keys"
	"nova/prod/driver"
)

// partReads counts the reads of backups' parts, each of which takes a moment.
type partReads struct {
	driver.ObjectStore
	mu             sync.Mutex
	all, now, most int
}

func (p *partReads) Do(ctx context.Context, op core.Op, body *driver.Body) (core.Reply, error) {
	if op.Kind == core.KReadTail && strings.HasPrefix(op.Key, keys.PartsPrefix) {
		p.mu.Lock()
		p.all, p.now, p.most = p.all+1, p.now+1, max(p.most, p.now+1)
		p.mu.Unlock()
		time.Sleep(time.Millisecond)
		p.mu.Lock()
		p.now--
		p.mu.Unlock()
	}
	return p.ObjectStore.Do(ctx, op, body)
}

// Each part is read whole into memory, and has up to 5 MiB.
func TestAScrubReadsFewPartsOfABackupAtOnce(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		dials := DefaultDials()
		c, stores := clusterOn(t, dials)
		stores.AllowDamage()
		for i := range 2 * scrubWidth {
			stores.Do(core.Txn(core.Put(fmt.Sprint("other/", i), "value")))
		}
		c.Dials.PartMin = 1 // Each row is a part.
		c.Dials.ScanPage = 1
		if err := c.BeginBackups(t.Context()); err != nil {
			t.Fatal(err)
		}
		home := c.Stores.Home(core.Standard)
		reads := &partReads{ObjectStore: c.objects[home]}
		c.objects[home] = reads
		var found Scrubbed
		if err := c.Scrub(t.Context(), ScrubOptions{}, &found); err != nil || reads.all < scrubWidth || reads.most > 8 {
			t.Errorf("%d parts are read, %d at once: %v", reads.all, reads.most, err)
		}
	})
}
