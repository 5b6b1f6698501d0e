package mirror

import (
	"context"

	"nova/core/keys"
	"nova/core/mirror"
)

// Activity is what a quick check of a cluster's metastore shows.
type Activity uint8

// The activities.
const (
	ActivityUnknown Activity = iota // the metastore was not asked, or has not answered
	Active                          // a process uses it
	Inactive                        // none does, though one may run that is cut off from it
)

// noteStop finds out whether the cluster is stopped, before the source is listed. A process that starts
// later takes another term.
func (c *copier) noteStop(ctx context.Context) error {
	if c.activity == nil {
		return nil
	}
	listed, err := c.from.listOwn(ctx, keys.TermsPrefix, keys.ReadLeasesPrefix)
	if err != nil {
		return err
	}
	c.firstTerm = mirror.NewestTerm(listed)
	switch seen := c.activity(ctx); {
	case seen == Active:
	case seen == Inactive && (c.from.isDirectory() || mirror.StarsHaveEnded(listed)): // A directory has only one server.
		c.wasStopped = true
	default:
		c.Log.Info("asking through the bucket whether the cluster runs, which takes up to 40 seconds")
		c.wasStopped = c.askStopped()
	}
	return nil
}
