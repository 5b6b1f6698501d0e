package restore

import (
	"nova/core"
	"nova/core/backup"
	"nova/core/format"
	"nova/core/internal/fanout"
	"nova/core/keys"
)

// InUse is why a restore refuses a metastore that is not empty.
const InUse = "etcd's prefix is in use: restore into an empty etcd, or choose another prefix"

// NoSpace is why a restore ends on a full metastore.
const NoSpace = "the metastore is out of space"

// TakenOver is why a restore ends after another has taken its metastore, or has begun a later generation.
const TakenOver = "another restore has begun since: let that one finish"

// claim is the row that every transaction of a restore compares. Rewriting it fails all that are
// still in flight, of this attempt and of earlier ones.
type claim struct {
	step       claimStep
	calls      fanout.Calls
	attempt    string
	read       core.Version
	mark       core.Version // Rev 0: the claim was never held
	generation uint32       // that this attempt has created in every store, so that no other has it; 0: none yet
	published  bool         // the last transaction has landed, though its reply was lost
}

type claimStep uint8

const (
	claimReadRows claimStep = iota
	claimScanPrefix
	claimWriteRow
)

// renew takes the claim, or rewrites it.
func (c *claim) renew(t core.Turn, e *core.Env, report *Report) core.Verdict {
	for {
		switch core.AtStep(&t, c.step) {
		case claimReadRows:
			read := [...]string{keys.RestoringKey, keys.ClusterKey, keys.GenerationKey}
			rows, v := c.calls.All(t, len(read), func(i int) core.Op { return core.Get(read[i]) })
			if v != core.Done {
				return v
			}
			restoring, cluster, held := rows[0].Row(read[0]), rows[1].Row(read[1]), c.mark.Rev != 0
			generation, _ := format.DecodeNumber(rows[2].Val) // 0 if the row is missing
			c.read, c.step = restoring.Version, claimWriteRow
			switch {
			case held && restoring.Rev == 0 && generation != 0 && generation == uint64(c.generation):
				if c.step, c.published = claimReadRows, cluster.Rev != 0; !c.published {
					return core.Again // The last transaction landed between the reads.
				}
				return core.Done
			case held && restoring.Val != c.attempt:
				return report.refuse(TakenOver)
			case !held && cluster.Rev != 0:
				return report.refuse(InUse)
			case restoring.Rev == 0:
				c.step = claimScanPrefix
			}
		case claimScanPrefix:
			page, v := c.calls.One(t, func() core.Op { return core.Scan(backup.FirstKey, backup.EndKey, 1) })
			if v != core.Done {
				return v
			}
			if c.step = claimWriteRow; len(page.Rows) > 0 && page.Rows[0].Key != keys.RestoringKey {
				return report.refuse(InUse)
			}
		case claimWriteRow:
			if c.attempt == "" {
				c.attempt = e.Attempt(t)
			}
			reply, v := c.calls.One(t, func() core.Op {
				return core.Txn(core.If(c.read), core.IfMissing(keys.ClusterKey), core.Put(keys.RestoringKey, c.attempt))
			})
			if v == core.Working {
				return v
			}
			if c.step = claimReadRows; reply.Outcome == core.NoSpace {
				return report.refuse(NoSpace)
			}
			if v == core.Done {
				c.mark = core.Version{Key: keys.RestoringKey, Rev: reply.Rev}
			}
			return v
		}
	}
}
