package driver

import (
	"context"
	"sync"
	"time"

	"nova/core"
	"nova/internal/sizes"
)

// The rewrite of a small stream is a scan, three transactions and one upload. Most of its cost is that of
// the metastore's requests, however little they hold. Uploads end at different times, so the commits wait
// for each other. Rewrites that commit together then stay in step, and share their other requests too.

// uploadDelay is how long a transaction of a rewrite waits for small uploads, at most.
const uploadDelay = 40 * time.Millisecond

// isSmallUpload reports whether an upload takes little more than a round trip.
func isSmallUpload(bytes int64) bool { return bytes < sizes.Limit[int64](1<<20, 1<<10) }

// joinedRewrite returns the context in which an effect of a rewrite joins others, or nil if it goes alone.
func (r *machineRun) joinedRewrite(e *core.Effect) context.Context {
	o := &r.driver.options
	switch {
	case o.Rewrites == nil || !o.Rewrites(e.Path):
		return nil
	case e.Op.Kind == core.KTxn:
		return r.rewriteTxns
	case e.Op.Kind == core.KScan && (o.Pause == nil || o.Pause() == 0):
		return r.rewriteScans
	}
	return nil
}

// smallUploads counts the small uploads of rewrites that are in flight.
type smallUploads struct {
	mu     sync.Mutex
	flying int
	ended  chan struct{} // closed when flying falls to 0
}

func (u *smallUploads) begin() {
	u.mu.Lock()
	defer u.mu.Unlock()
	if u.flying == 0 {
		u.ended = make(chan struct{})
	}
	u.flying++
}

func (u *smallUploads) end() {
	u.mu.Lock()
	defer u.mu.Unlock()
	u.flying--
	if u.flying == 0 {
		close(u.ended)
	}
}

// gather waits for the uploads, and then for the commit of the last.
func (u *smallUploads) gather() {
	u.mu.Lock()
	ended := u.ended
	u.mu.Unlock()
	if ended != nil {
		select {
		case <-ended:
		case <-time.After(uploadDelay):
		}
	}
	gatherBriefly()
}
