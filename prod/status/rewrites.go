package status

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"strings"

	"nova/core/plan"
	"nova/internal/remedy"
	"nova/prod/auditlog"
	"nova/prod/store"
)

// Rewrites explains the part of the bill that rewrites cause, by the last 24 hours.
type Rewrites struct {
	auditlog.Rewrites
	Dollars     float64 `json:"dollars"`          // of a day's rewrites, at their average rate
	WaitingRows int64   `json:"waiting_rows"`     // span rows
	Advice      string  `json:"advice,omitempty"` // against the commonest cause of rounds
	// MostWaitingRows is from how many of them a server with --take-over and Pebble begins a round for plan.CauseMemory.
	// More may wait if other rows far outweigh them; see plan.RowBudget.
	MostWaitingRows int64 `json:"most_waiting_rows,omitempty"`
}

// fewRounds in a day are not worth any advice: the age cap alone causes one.
const fewRounds = 2

// explainRewrites needs the prices and the rows.
func (u *Usage) explainRewrites(counted auditlog.Rewrites, c *Config) {
	r := Rewrites{Rewrites: counted, MostWaitingRows: u.mostWaiting}
	if i := slices.IndexFunc(u.Rows, func(r RowUsage) bool { return r.Kind == "spans" }); i >= 0 {
		r.WaitingRows = u.Rows[i].Rows
	}
	if !u.unbilled {
		r.Dollars = u.CostOf[store.ForRewrites.String()] / 30
	}
	for _, cause := range r.causes() {
		if r.Rounds[cause] > fewRounds {
			r.Advice = cmp.Or(r.Advice, u.adviceAgainst(cause, c))
		}
	}
	u.Rewrites = r
}

// adviceAgainst says how an operator gets fewer rounds of a cause, or returns "".
func (u *Usage) adviceAgainst(cause plan.Cause, c *Config) string {
	switch cause {
	case plan.CauseQuota:
		if u.MetastoreDisk.Bound(u.space()) != u.space() {
			return "give the metastore's disk more room"
		}
		return remedy.RaiseQuota.For(c.Setup)
	case plan.CauseMemory:
		if u.mostWaiting > 0 { // Otherwise the rounds are those of an earlier server, which had --take-over.
			return "raise --memory-mib, which lets more uncompacted appends wait and makes takeovers longer"
		}
	case plan.CauseStaging:
		return "raise --staging-mib, or give the staging file a disk with more free space"
	case plan.CauseRestart:
		return "restart less often"
	case plan.CauseDeletion:
		return "raise --erasure-delay"
	case plan.CauseSlots: // These rounds add at most a tenth to the slots' PUTs.
	}
	return ""
}

// causes lists the causes of rounds, the commonest first.
func (r *Rewrites) causes() []plan.Cause {
	return slices.SortedFunc(maps.Keys(r.Rounds), func(a, b plan.Cause) int { return cmp.Or(cmp.Compare(r.Rounds[b], r.Rounds[a]), cmp.Compare(a, b)) })
}

func (r *Rewrites) line() string {
	var rounds int64
	var causes []string
	for _, cause := range r.causes() {
		rounds, causes = rounds+r.Rounds[cause], append(causes, fmt.Sprint(cause, " ", r.Rounds[cause]))
	}
	line := count(rounds, "full compaction", "full compactions") + " in 24 hours"
	if rounds > 0 {
		line += " (by cause: " + strings.Join(causes, ", ") + ")"
	}
	line += fmt.Sprintf(", %s written; %s", count(r.Objects, "object", "objects"), count(r.WaitingRows, "uncompacted append waits", "uncompacted appends wait"))
	if r.MostWaitingRows > 0 && r.Rounds[plan.CauseMemory] > 0 {
		line += fmt.Sprintf(". A takeover must load them all, so with --take-over a full compaction (cause: memory) begins once %d or more wait", r.MostWaitingRows)
	}
	if r.Advice != "" {
		line += ". For fewer full compactions, " + r.Advice
	}
	return line
}
