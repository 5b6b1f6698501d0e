package status

import (
	"context"
	"fmt"

	"nova/core"
	"nova/internal/human"
	"nova/internal/remedy"
	"nova/prod/cluster"
	"nova/prod/proof"
	"nova/prod/s2"
)

// holdText says why the erasure time does not advance, and what ends that.
func holdText(hold s2.ErasureHold, spell remedy.Speller) string {
	switch hold {
	case s2.HeldByVersions:
		return "a bucket keeps old versions, and Nova does not see when they expire"
	case s2.HeldByRestore:
		return "a restore has left objects. The auditors delete them after an hour, or else " + spell.Command("nova reclaim") + " does"
	case s2.HeldByRetired:
		return "a bucket is retired, and Nova deletes nothing in it"
	}
	return string(hold)
}

func (s *Status) erasureLine() string {
	line := "the time before which all deleted streams are gone is not known yet"
	if len(s.Erasure.HeldBy) == 0 {
		line += ", as is normal in a new cluster"
	}
	if before := core.Ms(s.Erasure.ErasedBefore); before != 0 {
		line = fmt.Sprintf("every stream that was deleted before %s is gone", human.Moment(before))
	}
	for _, hold := range s.Erasure.HeldBy {
		line += "; held because " + holdText(hold, s.spell)
	}
	return line
}

func erasureMetrics(ctx context.Context, s scrape, c *cluster.Cluster) {
	if before, err := proof.ErasedBefore(ctx, c.Metadata); err == nil {
		s.gauge("nova_erased_before_timestamp_seconds",
			"the records of every stream that was deleted before this Unix time are gone; 0 until that is known: the same in every auditor", seconds(before))
	}
}

// ExplainErasure puts the answer to a question about an erasure into words. The question had the time given, or 0.
func ExplainErasure(answer s2.Erasure, given int64, spell remedy.Speller) Explanation {
	e := Explanation{Kind: "prefix", Name: answer.Basin + "/" + answer.Prefix, Erasure: &answer}
	if answer.Stream != "" {
		e.Kind, e.Name = "stream", answer.Basin+"/"+answer.Stream
	}
	switch answer.State {
	case s2.ErasureExists:
		e.is("not erased: %s", count(answer.Streams, "stream exists", "streams exist"))
		return e
	case s2.ErasureGone:
		e.is("gone")
	case s2.ErasurePending:
		e.is("deleted: its bytes may remain")
	default:
		if answer.DeletedAt != 0 {
			e.State = "no stream exists there, but the time of the last deletion is not certain"
			e.tell(core.Ms(answer.DeletedAt), "the last deletion there that an audit log names is erased, but the logs may lack a later one")
			e.tell(0, "for a proof, run the command that the deletion has printed, or give the present time as that of the deletion (nova why --deleted-at), and use that same time in each later try")
			return e
		}
		e.State = "no stream exists there, and no deletion is known"
		e.tell(0, "this confirms no erasure: check the basin and the prefix, or run the command that the deletion has printed")
		return e
	}
	what := "the time of deletion that you have given"
	if answer.DeletedAt != given {
		what = "the last deletion there that Nova knows of"
	}
	e.tell(core.Ms(answer.DeletedAt), "%s: no stream has this name or prefix now", what)
	if answer.ErasedBefore == 0 {
		e.tell(0, "the cluster has no erasure time yet")
	} else {
		e.tell(core.Ms(answer.ErasedBefore), "the erasure time: every stream that was deleted before it is gone")
	}
	e.order()
	if answer.State == s2.ErasureGone {
		e.tell(0, erased)
		e.tell(0, "a mistyped basin, name or prefix is reported as gone too: use the command that the deletion has printed")
		return e
	}
	for _, hold := range answer.HeldBy {
		e.tell(0, "the erasure time does not advance: %s", holdText(hold, spell))
	}
	if len(answer.HeldBy) == 0 {
		e.tell(0, "ask again later: the erasure time passes a deletion once all shared and compacted objects of that time are deleted. "+
			"An unfinished recovery, a parked task or a leaked object can hold that up, which %s reports", spell.Command("nova status"))
	}
	return e
}
