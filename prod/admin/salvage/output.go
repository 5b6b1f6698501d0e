package salvage

import (
	"context"
	"fmt"
	"time"

	"nova/core"
	"nova/core/format"
	"nova/core/keys"
	"nova/core/plan"
	"nova/internal/retry"
)

// revisionStride keeps a rebuilt object's key apart from the next revisions of the old one. An auditor
// that derived the same key would adopt the intent, and find other records than it had planned.
const revisionStride = 1 << 10

// publish writes a part's object, and completes its entry. It returns the object's intent.
// Invariant: the intent exists before the object, and only the orphan duty resolves it. So the object
// goes if it never gets a ref, and a commit that compares the intent fails once it may have gone.
// An undecided write is not repeated: the next try has another intent and another key.
func (c *Cluster) publish(ctx context.Context, s *stream, p *part) (intent core.Version, err error) {
	err = retry.Policy{Tries: 3, Backoff: time.Second}.Do(ctx, func(context.Context) (done bool, err error) {
		var sent core.Ms
		intent, sent, err = c.announce(ctx, s, &p.Entry)
		if err != nil {
			return true, err
		}
		outcome, err := c.writePart(ctx, s, p, sent)
		return outcome != core.Unknown, err
	})
	return intent, err
}

func (c *Cluster) writePart(ctx context.Context, s *stream, p *part, sent core.Ms) (core.Outcome, error) {
	object := core.Obj{Store: c.Env.Stores.Home(core.Standard), Key: plan.ObjectOf(s.Bucket, s.id, &p.Entry).Key()}
	created := c.Driver.Do(ctx, core.Create(object, p.body, c.Env.Dials.NotAfter(sent)))
	if created.Outcome == core.OK {
		return core.OK, nil
	}
	tail := p.body[len(p.body)-1].Bytes
	if c.Driver.Do(ctx, core.ReadTail(object, int64(len(tail)))).Val != tail { // Only the answer may have been lost.
		err := fmt.Errorf("write %s to the store %s: %s: try again", object.Key, object.Store, created.Outcome)
		return created.Outcome, c.Driver.Explain(err)
	}
	return core.OK, nil
}

// announce creates an intent, and gives an entry its revision and incarnation. It shares no intent with
// an earlier try, which may have had other copies.
func (c *Cluster) announce(ctx context.Context, s *stream, e *format.Entry) (intent core.Version, sent core.Ms, err error) {
	reply := core.Reply{Outcome: core.Conflict}
	for reply.Outcome == core.Conflict {
		e.Revision += revisionStride
		derived := plan.ObjectOf(s.Bucket, s.id, e).Derived().Key()
		shard := keys.ShardOfObject(derived, c.Env.Dials.Shards)
		intent.Key, sent = keys.DueOrphan(shard, derived), c.Now()
		val := format.Intent{
			Class: e.Class, Store: c.Env.Stores.Home(core.Standard),
			Birth: sent, Attempt: c.Env.Process, Generation: c.Env.Generation,
		}
		reply = c.Driver.Do(ctx, core.Txn(
			core.IfMissing(intent.Key),
			core.Put(intent.Key, val.Encode()),
			core.Put(keys.SchedOrphan(shard, sent, derived), ""),
		))
	}
	if reply.Outcome != core.OK {
		return intent, sent, fmt.Errorf("write row %s: %s: try again", intent.Key, reply.Outcome)
	}
	intent.Rev, e.CreatedRev, e.Generation = reply.Rev, reply.Rev, c.Env.Generation
	return intent, sent, nil
}
