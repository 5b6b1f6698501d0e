package admin

import (
	"fmt"
	"net/http"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"nova/core"
	"nova/core/keys"
	"nova/internal/shipped"
	"nova/internal/testkit/clustertest"
	"nova/internal/testkit/memstores"
)

// partReads counts the reads of backups' parts, each of which takes a moment.
type partReads struct {
	next           http.Handler
	mu             sync.Mutex
	all, now, most int
}

func (p *partReads) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	if r.Method == http.MethodGet && strings.Contains(r.URL.Path, keys.PartsPrefix) {
		p.mu.Lock()
		p.all, p.now, p.most = p.all+1, p.now+1, max(p.most, p.now+1)
		p.mu.Unlock()
		time.Sleep(time.Millisecond)
		p.mu.Lock()
		p.now--
		p.mu.Unlock()
	}
	p.next.ServeHTTP(w, r)
}

// Each part is read whole into memory, and has up to 5 MiB.
func TestAScrubReadsFewPartsOfABackupAtOnce(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		stores := memstores.Start(t, shipped.Dials())
		config, reads := clustertest.Config(t, stores), &partReads{next: stores.S3Handler}
		config.S3.URL, _ = stores.Serve(reads)
		c := clustertest.Open(t, config)
		stores.AllowDamage()
		for i := range 2 * scrubWidth {
			stores.Do(core.Txn(core.Put(fmt.Sprint("other/", i), "value")))
		}
		c.Dials.PartMin = 1 // Each row is a part.
		c.Dials.ScanPage = 1
		if err := c.BeginBackups(t.Context()); err != nil {
			t.Fatal(err)
		}
		reads.mu.Lock()
		reads.all, reads.most = 0, 0
		reads.mu.Unlock()
		var found Scrubbed
		if err := Scrub(t.Context(), c, ScrubOptions{}, &found); err != nil || reads.all < scrubWidth || reads.most > 8 {
			t.Errorf("%d parts are read, %d at once: %v", reads.all, reads.most, err)
		}
	})
}
