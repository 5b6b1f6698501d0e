package restore

import (
	"context"
	"errors"
	"fmt"
	"time"

	"nova/core/keys"
	"nova/prod/cluster"
	"nova/prod/mirror"
)

// A server's flags outlast the loss for which --accept-loss was added to them. So a server that serves with that flag
// says so in the bucket, and no server's restore then takes the flag alone for consent. A later loss is accepted by the
// generation of the backup that meets it. Each finished restore backs up a new generation, so that form cannot outlast
// its loss either.

// GenerationWord begins the value of --accept-loss that names a generation.
const GenerationWord = "generation-"

// weighConsent decides whether the flags of a server accept the loss at hand.
func (r *Restored) weighConsent(ctx context.Context, cl *cluster.Buckets, o *Options) error {
	isGiven := o.AcceptLoss || o.AcceptLossOf != 0
	if !o.Serves || !isGiven {
		return nil
	}
	list, err := cl.ListBackups(ctx)
	if err != nil || len(list.Backups) == 0 {
		return err
	}
	standard, err := cl.StandardStores()
	if err != nil {
		return err
	}
	for _, s := range standard {
		isLeftOver, err := mirror.Exists(ctx, s, keys.AcceptsLossKey)
		if err != nil {
			return cluster.UnlessUnfit(err)
		}
		o.AcceptLoss = o.AcceptLoss && !isLeftOver
	}
	generation := list.Backups[0].Generation
	o.AcceptLoss = o.AcceptLoss || o.AcceptLossOf == generation
	if !o.AcceptLoss {
		r.Consent = fmt.Sprintf("--accept-loss=%s%d", GenerationWord, generation)
	}
	return nil
}

// explainConsent adds to the error of a restore why its --accept-loss has not counted.
func (r *Restored) explainConsent(err error) error {
	if err == nil || r.Consent == "" || IsTransient(err) || errors.Is(err, ErrTokensUndecided) {
		return err
	}
	return fmt.Errorf("%w (the server's --accept-loss was given for an earlier loss, and accepts no other: to accept one now, write %s)", err, r.Consent)
}

// noteWithin bounds NoteConsent, which a starting server waits for.
const noteWithin = 30 * time.Second

// NoteConsent records whether the server that is about to serve has --accept-loss without a generation among its
// flags. A failure does not keep it from serving.
func NoteConsent(ctx context.Context, c *cluster.Buckets, isGiven bool) {
	ctx, cancel := context.WithTimeout(ctx, noteWithin)
	defer cancel()
	standard, err := c.StandardStores()
	if err == nil {
		err = cluster.ErrStoreUnavailable
	}
	for _, s := range standard {
		if !c.Bucket(s.Name()).IsLate && mirror.SetMark(ctx, s, keys.AcceptsLossKey, isGiven) == nil {
			err = nil
		}
	}
	if err != nil && isGiven {
		c.Log.Warn("no bucket has recorded that --accept-loss is used up, so it could accept a later loss: remove the flag", "err", err)
	}
}
