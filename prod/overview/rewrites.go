package overview

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"strings"

	"nova/core/plan"
	"nova/internal/remedy"
	"nova/prod/daemon"
)

// Rewrites explains the part of the bill that rewrites cause, by the last 24 hours.
type Rewrites struct {
	daemon.Rewrites
	Dollars     float64 `json:"dollars"`          // of those objects, estimated
	WaitingRows int64   `json:"waiting_rows"`     // span rows
	Advice      string  `json:"advice,omitempty"` // against the commonest cause of rounds
}

const (
	// putsPerRewrite is what a rewrite in a round costs, in PUTs: its own, its GETs, and its share of the change log.
	putsPerRewrite = 1.8
	// fewRounds in a day are not worth any advice: the age cap alone causes one.
	fewRounds = 2
)

// explainRewrites needs the prices and the rows.
func (u *Usage) explainRewrites(counted daemon.Rewrites, c *Config) {
	r := Rewrites{Rewrites: counted, WaitingRows: u.rowsOf("spans")}
	if !u.unbilled {
		r.Dollars = float64(r.Objects) * putsPerRewrite * u.PutPrice / 1000
	}
	advice := map[plan.Cause]string{ // Rounds for bulk slots save more than they cost.
		plan.CauseQuota: remedy.RaiseQuota.For(c.Setup), plan.CauseMemory: "raise --memory-mib", plan.CauseStaging: "raise --staging-mib",
		plan.CauseRestart: "restart less often", plan.CauseDeletion: "raise --erasure-delay",
	}
	for _, cause := range r.causes() {
		if r.Rounds[cause] > fewRounds {
			r.Advice = cmp.Or(r.Advice, advice[cause])
		}
	}
	u.Rewrites = r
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
	line := count(rounds, "round", "rounds") + " in 24 hours"
	if rounds > 0 {
		line += " (" + strings.Join(causes, ", ") + ")"
	}
	line += fmt.Sprintf(", %s for about $%.2f; %s", count(r.Objects, "object", "objects"), r.Dollars, count(r.WaitingRows, "row waits", "rows wait"))
	if r.Advice != "" {
		line += ". For fewer rounds, " + r.Advice
	}
	return line
}
