package salvage

import (
	"context"
	"fmt"
	"time"

	"nova/core"
	"nova/core/format"
	"nova/core/plan"
	"nova/core/protocol"
	"nova/internal/retry"
)

// publish writes a part's object as an auditor's rebuild would, and completes its entry. It returns the
// object's intent.
// Invariant: the intent exists before the object, and only the orphan duty resolves it. So the object
// goes if it never gets a ref, and a commit that compares the intent fails once it may have gone.
func (c *Cluster) publish(ctx context.Context, s *stream, p *part) (intent core.Version, err error) {
	row := plan.RefRow{Ref: format.Ref{Entries: []format.Entry{p.Entry}}}
	output := plan.GCOutput(&c.Env.Stores, s.Bucket, s.id, core.Version{}, 0, row, 0)
	output.FromCopies(p.copies)
	err = retry.Policy{Tries: 3, Backoff: time.Second}.Do(ctx, func(ctx context.Context) (done bool, err error) {
		var m protocol.Publish
		v, err := c.run(ctx, func(t core.Turn) core.Verdict { return m.Step(t, c.Env, &output) })
		switch {
		case err != nil:
			return true, err
		case v != core.Done:
			return false, c.Driver.Explain(fmt.Errorf("write %s to the store %s: try again", output.Key.Key(), output.Home))
		}
		intent, p.Entry = m.Durable.Intent, output.Entry(&m.Durable)
		return true, nil
	})
	return intent, err
}
