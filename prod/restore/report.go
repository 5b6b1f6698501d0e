package restore

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"strings"
	"sync"
	"time"

	"nova/core"
	"nova/core/format"
	"nova/core/mirror"
	corerestore "nova/core/restore"
	"nova/internal/human"
	"nova/internal/retry"
	"nova/prod/cluster"
)

// Observer is called before a restore begins, and may replace its Progress. What it returns is called with the
// result, and returns the error for the caller.
type Observer func(*Options) (ended func(*Restored, error) error)

// Observed is Restore with an observer, which may be nil.
func Observed(ctx context.Context, c cluster.Config, o Options, observe Observer) error {
	ended := func(_ *Restored, err error) error { return err }
	if observe != nil {
		ended = observe(&o)
	}
	r, err := Restore(ctx, c, o)
	return ended(&r, err)
}

// Printer tells an operator how a restore fares.
type Printer struct {
	Progress, Report io.Writer
	AsJSON           bool
	Next             string            // the operator's next step, with which a report in text ends
	Explain          func(error) error // words the remedies of an error
}

// Observe is an Observer.
func (p Printer) Observe(o *Options) func(*Restored, error) error {
	var mu sync.Mutex
	var last corerestore.Report
	show := func() { _, _ = fmt.Fprintln(p.Progress, "restore:", progressOf(&last)) } // Only the report must arrive.
	given := o.Progress
	o.Progress = func(r corerestore.Report) {
		if given != nil {
			given(r)
		}
		mu.Lock()
		defer mu.Unlock()
		if r.Phase == corerestore.Fencing && r.Generation == 0 { // The prefix may yet be refused.
			r.Phase = corerestore.Checking
		}
		isNews := (r.Phase != last.Phase || r.Slow != last.Slow) && r.Phase != corerestore.Finished
		if last = r; isNews {
			show()
		}
	}
	running, stop := context.WithCancel(context.Background())
	var repeating sync.WaitGroup
	repeating.Go(func() {
		for retry.Sleep(running, progressEvery) == nil {
			mu.Lock()
			show()
			mu.Unlock()
		}
	})
	return func(r *Restored, err error) error {
		stop()
		repeating.Wait()
		return errors.Join(err, p.print(reportOf(r, o, p.Explain(err))))
	}
}

func (p Printer) print(report *restoreReport) error {
	if !p.AsJSON {
		return report.print(p.Report, p.Next)
	}
	e := json.NewEncoder(p.Report)
	e.SetIndent("", "  ")
	e.SetEscapeHTML(false)
	return e.Encode(report)
}

// progressEvery is how often a long phase of a restore is reported.
const progressEvery = 10 * time.Second

func progressOf(r *corerestore.Report) string {
	line := r.Phase.String()
	switch r.Phase {
	case corerestore.Waiting:
		line += fmt.Sprintf(": %s left", human.Rounded(max(r.WaitUntil-cluster.WallClock(), 0)))
		if r.Slow != "" {
			line += ", because " + r.Slow
		} else if r.Awaited != "" {
			line += fmt.Sprintf(", because the old server %q could give stale answers until then: it ran without --take-over", r.Awaited)
		}
	case corerestore.Loading:
		if r.TotalRows > 0 {
			line += fmt.Sprintf(": %d of %s", r.Rows, human.Count(r.TotalRows, "row"))
		}
	case corerestore.Replaying:
		line += fmt.Sprintf(": %s so far", human.Count(r.Changes, "change"))
	case corerestore.Absorbing:
		line += fmt.Sprintf(": %d so far", r.Slots)
	default:
	}
	if r.Retries > 0 {
		line += fmt.Sprintf(" (retried %s: do the metastore and all buckets answer?)", human.Count(r.Retries, "step"))
	}
	return line
}

// undoneByRestore is what no backup and no log has.
var undoneByRestore = []string{
	"the log of nova deletions, and pauses that had not reached the bucket",
	"if an earlier command has warned that it could not save its change in the bucket, run that command again",
	"records that have expired since the backup are stored again, but reads hide them, unless their retention was lengthened or lifted",
}

type restoreReport struct {
	Restored     bool           `json:"restored"`
	DryRun       bool           `json:"dry_run,omitempty"`
	Alive        []string       `json:"alive,omitempty"`
	Error        string         `json:"error,omitempty"`
	Cluster      format.Cluster `json:"cluster"`
	Generation   uint32         `json:"generation"`
	Standard     []string       `json:"standard_buckets"`
	Express      []string       `json:"express_buckets"`
	LostBuckets  []core.Store   `json:"lost_buckets,omitempty"`
	BackupAt     core.Ms        `json:"backup_ms"`
	Rows         int64          `json:"rows"`
	Changes      int64          `json:"changes"`
	Slots        int64          `json:"slots"`
	Records      int64          `json:"records"`
	Damaged      []string       `json:"damaged"`
	Losses       []string       `json:"losses"`
	Undone       []string       `json:"undone"`
	Copy         bool           `json:"copy"`
	CopyAt       core.Ms        `json:"copy_ms,omitempty"`
	IssuedTokens mirror.Tokens  `json:"issued_tokens,omitempty"`
	// UndecidedTokens counts those of a copy, if the flag is needed and not given.
	UndecidedTokens int64 `json:"undecided_tokens,omitempty"`

	tokens  string // what has become of them, if that needs saying
	consent string // the flag that accepts the losses
}

func reportOf(r *Restored, o *Options, err error) *restoreReport {
	report := &restoreReport{
		Restored: err == nil && !o.CheckOnly, DryRun: o.CheckOnly, Alive: r.Alive,
		Cluster: r.Cluster, Generation: r.Generation, Standard: r.Buckets[core.Standard], Express: r.Buckets[core.Express],
		LostBuckets: o.Lost, BackupAt: r.Backup.Began, Rows: r.Rows, Changes: r.Changes, Slots: r.Slots, Records: r.Records,
		Damaged: append([]string{}, r.Damaged...), Losses: append([]string{}, r.Losses...), Undone: []string{},
		Copy: r.Origin.IsCopy, CopyAt: r.Origin.At, IssuedTokens: r.Origin.Tokens, UndecidedTokens: r.UndecidedTokens,
		consent: cmp.Or(r.Consent, "--accept-loss"),
	}
	if o.CheckOnly {
		report.Rows = r.TotalRows
	}
	if r.MoreLosses > 0 {
		report.Losses = append(report.Losses, fmt.Sprintf("and %d more", r.MoreLosses))
	}
	if err != nil {
		report.Error = err.Error()
		return report
	}
	if r.Origin.IsCopy {
		report.Losses = append(report.Losses, lossOfCopy(r.Origin.At), "new records can get the sequence numbers of lost ones")
	}
	report.tokens = fateOfTokens(r, o.IssuedTokens)
	report.Undone = append(report.Undone, undoneByRestore...)
	if r.Void > 0 {
		report.Undone = append(report.Undone, fmt.Sprintf("the changes in %s that a metastore wrote after a copy of it had taken over",
			human.Count(r.Void, "log object")))
	}
	if len(o.Lost) > 0 {
		report.Undone = append(report.Undone, fmt.Sprintf("any change that was logged only in %q", o.Lost))
	}
	return report
}

func lossOfCopy(at core.Ms) string {
	const what = "appends, deletions, trims, revocations and changes of settings"
	if at == 0 {
		return "whatever had not reached this copy of the bucket: " + what
	}
	return fmt.Sprintf("whatever happened after the copy of %s: %s", human.Moment(at), what)
}

func fateOfTokens(r *Restored, given mirror.Tokens) string {
	switch {
	case r.UndecidedTokens > 0:
		return fmt.Sprintf("the copy has %s, so a restore needs --issued-tokens keep or revoke", human.Count(r.UndecidedTokens, "issued token"))
	case r.Origin.Tokens == mirror.RevokeTokens:
		return "all issued tokens are revoked: issue new ones"
	case r.Origin.Tokens == mirror.KeepTokens:
		return "the copy's issued tokens are kept, also those that were revoked later: revoke these again"
	case given == mirror.RevokeTokens:
		return "all issued tokens are kept: --issued-tokens applies only to a copy, and this is where the cluster last ran"
	}
	return ""
}

func (r *restoreReport) print(out io.Writer, next string) error {
	var b strings.Builder
	lines := func(head string, all ...string) {
		for _, line := range all {
			fmt.Fprintf(&b, "%-10s%s\n", head, human.EscapeLine(line))
			head = ""
		}
	}
	wouldRestore := r.DryRun && r.Error == ""
	if wouldRestore {
		lines("dry run", fmt.Sprintf("nothing was changed. A restore would bring back %s", r.Cluster))
	}
	if wouldRestore && len(r.Alive) > 0 {
		lines("from", fmt.Sprintf("%s of the backup of %s, the change log, and shared objects, which were not read while processes run",
			human.Count(r.Rows, "row"), human.Moment(r.BackupAt)))
		lines("ends", r.Alive...)
	}
	if r.Restored {
		lines("restored", fmt.Sprintf("%s, as generation %d", r.Cluster, r.Generation))
	}
	if r.Restored || (wouldRestore && len(r.Alive) == 0) {
		lines("from", fmt.Sprintf("%s of the backup of %s, %s, and %s in %s",
			human.Count(r.Rows, "row"), human.Moment(r.BackupAt), human.Count(r.Changes, "later change"),
			human.Count(r.Records, "record"), human.Count(r.Slots, "shared object")))
	}
	if r.Restored || wouldRestore {
		lines("buckets", fmt.Sprintf("standard: %s; express: %s", strings.Join(r.Standard, ", "), strings.Join(r.Express, ", ")))
	}
	lines("damaged", r.Damaged...)
	lines("lost", r.Losses...)
	if (r.Restored || wouldRestore) && len(r.LostBuckets) > 0 {
		lines("unknown", fmt.Sprintf("what only %q held. If the backup is older than you expect, later records may be missing", r.LostBuckets))
	} else if r.Restored && len(r.Losses) == 0 {
		lines("lost", "nothing")
	}
	if r.tokens != "" {
		lines("tokens", r.tokens)
	}
	if wouldRestore {
		lines("undoes", r.Undone...)
	} else if lines("undone", r.Undone...); r.Restored {
		lines("next", next)
	} else if len(r.Losses) > 0 {
		lines("next", "put these objects back, or run the restore again with "+r.consent+", which gives up their records")
	}
	_, err := io.WriteString(out, b.String())
	return err
}
