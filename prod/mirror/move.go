package mirror

import (
	"context"
	"errors"
	"fmt"
	"log/slog"

	"nova/core"
	"nova/core/keys"
	"nova/core/mirror"
	"nova/prod/s3store"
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

// ErrIncomplete is wrapped by the error of CheckStart for a bucket on which the cluster must not start.
var ErrIncomplete = errors.New("may lack acknowledged records")

// CheckStart decides whether a cluster may start on its only bucket, and writes nothing. If the bucket is still a copy,
// the caller takes a term, and then calls MarkTaken. Progress reads the metastore, which a bucket that was never
// part of a copy does not need.
func CheckStart(ctx context.Context, s *s3store.Store, progress func(context.Context) (mirror.Progress, error), log *slog.Logger) (isCopy bool, _ error) {
	for try := 1; ; try++ {
		facts, movedTo, err := store{Store: s}.examine(ctx, progress)
		if err != nil {
			return false, fmt.Errorf("check whether %s is a copy: %w", Shown(s.Place()), err)
		}
		switch fitness := facts.Decide(); {
		case fitness == mirror.Own:
			return false, nil
		case fitness == mirror.Adoptable:
			if facts.Damaged {
				log.Warn("this is a copy whose list of objects is damaged, so it may lack records: run nova verify, and keep its source until then", "in", Shown(s.Place()))
			}
			return true, nil
		case try > 1: // During the first, another server may have begun to use the copy.
			return false, refusal(s.Place(), fitness, movedTo)
		}
	}
}

func refusal(place string, f mirror.Fitness, movedTo string) error {
	const orRestore = "If that is lost, restore from this one into an empty metastore, which gives up the later records"
	if f == mirror.Abandoned {
		return fmt.Errorf("nothing was changed: %s %w, because the cluster has moved to a copy of it, such as %s: give the flags for that bucket. %s",
			Shown(place), ErrIncomplete, Shown(movedTo), orRestore)
	}
	if f == mirror.Diverged {
		return fmt.Errorf("nothing was changed: %s %w, because a server has used this copy, and the cluster has gone on in another bucket: start on that one, or copy it to an empty place. %s",
			Shown(place), ErrIncomplete, orRestore)
	}
	return fmt.Errorf("nothing was changed: %s is a copy that %w, because %s: stop all servers, repeat the nova backup copy that made it, and then start on the copy. Until then the records are in its source. %s",
		Shown(place), ErrIncomplete, map[mirror.Fitness]string{
			mirror.Unfinished: "it is unfinished",
			mirror.MadeLive:   "the cluster was not known to be stopped when it was made",
			mirror.Outdated:   "the cluster has run since it was made",
			mirror.Harmed:     "some of its objects are missing or damaged",
		}[f], orRestore)
}

// examine also returns the target of the run of mirror.Start.CopiedInTerm.
func (s store) examine(ctx context.Context, progress func(context.Context) (mirror.Progress, error)) (facts mirror.Start, movedTo string, err error) {
	t, err := openTarget(ctx, s)
	facts.Damaged = errors.Is(err, errDamaged)
	if err != nil && !facts.Damaged {
		return facts, "", err
	}
	facts.Bare, err = s.isBare(ctx)
	if err != nil || (len(t.signs) == 0 && !facts.Bare) {
		return facts, "", err
	}
	facts.Progress, err = progress(ctx)
	if err != nil {
		return facts, "", err
	}
	if t.number > 0 && !facts.Damaged {
		facts.State = &t.state
	}
	if facts.State != nil && t.isCopy() {
		facts.Listed, err = s.listAll(ctx)
		return facts, "", err
	}
	facts.Listed, err = s.listOwn(ctx, mirror.Prefix, keys.GenerationsPrefix, mirror.MovesPrefix)
	if err != nil {
		return facts, "", err
	}
	facts.NewestNonce, err = s.unseal(ctx, facts.Listed, mirror.NewestTerm(facts.Listed))
	if errors.Is(err, errGone) || errors.Is(err, errDamaged) { // It proves nothing.
		facts.NewestNonce = ""
	} else if err != nil {
		return facts, "", err
	}
	h, err := s.history(ctx, facts.Listed)
	last := first(h.Copies, func(d Done) bool { return d.StoppedIn != "" && d.StoppedIn == mirror.NewestTerm(facts.Listed) })
	facts.CopiedInTerm = last.To != ""
	return facts, last.To, err
}

// isBare is mirror.Start.Bare. It usually takes one request.
func (s store) isBare(ctx context.Context) (bool, error) {
	for _, prefix := range []string{keys.TermsPrefix, keys.ManifestsPrefix, keys.LogsPrefix, keys.SlotsPrefix, "data/"} {
		var page core.Reply
		if err := s.retry(ctx, 0, func(ctx context.Context) (err error) {
			page, err = s.do(ctx, core.List(s.Name(), prefix, "", 1), nil)
			return err
		}); err != nil || len(page.Items) > 0 {
			return false, err
		}
	}
	return true, nil
}
