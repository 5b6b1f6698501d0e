package cluster

import (
	"context"
	"time"

	"nova/core/format"
	"nova/core/keys"
	"nova/internal/retry"
	"nova/prod/store"
)

// followRewrites tells a disk which slots need no room any more, until the cluster is closed.
func (c *Cluster) followRewrites(disk store.Backend) {
	for {
		disk.ReleaseRewritten(c.identity.ID, c.firstAwaiting)
		if retry.Sleep(c.life, time.Duration(c.Dials.PollEvery)*time.Millisecond) != nil {
			return
		}
	}
}

// firstAwaiting returns the first slot of a chain that may await a rewrite, or 0 if that is not known. The
// cursor rewritten says so only an undo window later. The head is read first, because a batch has its marker
// before the checkpoint passes it.
func (c *Metadata) firstAwaiting(star string, epoch uint64) uint64 {
	ctx, cancel := context.WithTimeout(c.life, time.Minute)
	defer cancel()
	key := keys.ChainHead(star, epoch)
	heads, err := c.Meta.Rows(ctx, 0, key, key+"\x00", 1)
	if err != nil || len(heads.Rows) == 0 {
		return 0
	}
	head, err := format.DecodeChainHead(heads.Rows[0].Val)
	if err != nil {
		return 0
	}
	from, end := keys.ChainBatchesRange(keys.ShardOfChain(star, epoch, c.Dials.Shards), star, epoch)
	batches, err := c.Meta.Rows(ctx, 0, from, end, 1)
	if err != nil {
		return 0
	}
	if len(batches.Rows) == 0 {
		return head.Checkpoint
	}
	first, err := keys.ParseDue(batches.Rows[0].Key)
	if err != nil {
		return 0
	}
	return min(first.Slot, head.Checkpoint)
}
