package restore

import (
	"fmt"
	"slices"

	"nova/core"
	"nova/core/backup"
	"nova/core/keys"
)

// chooseGeneration takes the number after the highest that the stores have, and renews the claim before it is used.
// A restore that takes the metastore later also lists later, and so chooses no lower number: a stalled one does not
// end its successor's cluster. decision 0120 has the two exceptions.
func (r *Restore) chooseGeneration(t core.Turn, e *core.Env, o *Order) (restoreStep, core.Verdict) {
	highest, v := r.newestGeneration(t, o.all(e), max(r.taken, r.Report.Backup.Generation))
	if v == core.Done {
		r.taken, r.chosen, r.resume = highest, highest+1, restoreBeginGeneration
		r.begun++
	}
	return restoreRenewClaim, v
}

// newestGeneration returns a known generation, or the highest later one in the stores that answer.
func (r *Restore) newestGeneration(t core.Turn, stores []core.Store, known uint32) (uint32, core.Verdict) {
	pages, v := r.calls.All(t, len(stores), func(i int) core.Op {
		return core.List(stores[i], keys.GenerationsPrefix, keys.GenerationObject(known), listPage)
	})
	highest := known
	for _, page := range pages {
		for _, item := range page.Items {
			if generation, err := keys.ParseGenerationObject(item.Key); err == nil {
				highest = max(highest, generation)
			}
		}
	}
	return highest, v
}

// listPage is the most keys that S3 lists at once.
const listPage = 1000

// beginGeneration ends the older generations in every store: a process asks any one of them.
func (r *Restore) beginGeneration(t core.Turn, e *core.Env, o *Order) core.Verdict {
	stores := o.all(e)
	replies, v := r.calls.All(t, len(stores), func(i int) core.Op {
		return core.Create(core.Obj{Store: stores[i], Key: keys.GenerationObject(r.chosen)}, core.LiteralBody(r.claim.attempt), e.Dials.NotAfter(t.Now))
	})
	if v == core.Working {
		r.Report.Generation = r.chosen // An interrupt does not take the requests back.
		return v
	}
	if slices.ContainsFunc(replies, func(reply core.Reply) bool { return reply.Outcome == core.OK || reply.Outcome == core.Unknown }) {
		r.written = r.chosen
	}
	r.Report.Generation = r.written
	for i := range replies {
		switch outcome := replies[i].Outcome; {
		case outcome == core.OK:
		case r.begun >= generationTries:
			return r.Report.refuse(fmt.Sprintf("store %s takes no writes: repair it or name it as lost, and run the restore again", stores[i]))
		case outcome != core.Unknown && r.begun > 1: // A delete marker can block a key that no listing shows.
			r.taken = r.chosen
		}
	}
	if v == core.Done {
		r.claim.generation = r.Report.Generation
		r.Report.Slow, r.sinceGeneration = o.slow(), stopwatch{piece: backup.ShortLease(&e.Dials) / 8, last: t.Now}
		r.waitLonger(e)
	}
	return v
}

// generationTries bounds the generations that one attempt begins.
const generationTries = 8

// checkGeneration ends a restore that another has overtaken. It precedes the first fence, since the search may
// have found the chains of that one's servers. It also follows any refusal, since what those servers write and
// delete looks like a loss.
func (r *Restore) checkGeneration(t core.Turn, e *core.Env, o *Order) core.Verdict {
	switch newest, v := r.newestGeneration(t, o.standard(e), r.chosen); {
	case newest > r.chosen:
		r.Report.Losses, r.Report.MoreLosses, r.Report.Damaged = nil, 0, nil
		return r.Report.refuse(TakenOver)
	case r.Report.Why == "", v == core.Working, v == core.Again && len(r.Report.Losses) > 0:
		return v
	}
	return core.Broken
}
