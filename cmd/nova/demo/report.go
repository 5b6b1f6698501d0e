package demo

import (
	"encoding/json"
	"fmt"
	"io"
	"text/tabwriter"

	"github.com/dustin/go-humanize"
	"github.com/dustin/go-humanize/english"

	"nova/internal/human"
	"nova/prod/admin/verify"
	"nova/prod/cluster"
)

// Report is what a run of the demo has to say: the object of --json.
type Report struct {
	Data    string         `json:"data"`
	Seconds float64        `json:"seconds"`
	Inputs  []*InputReport `json:"inputs"`
	// In is what this run took in; what an earlier run on the same directory had
	// taken in is in each input's Already.
	In Amount `json:"in"`
	// Reads is how many whole streams were read back while the auditors worked.
	Reads    int64                        `json:"reads_while_auditing"`
	Work     Work                         `json:"work"`
	Duties   map[string]cluster.DutyCount `json:"duties"`
	Standing verify.Standing              `json:"standing"`
	Verify   verify.Verdict               `json:"verify"`
	OK       bool                         `json:"ok"`
	Failures []string                     `json:"failures,omitempty"`
	// Untried says in a sentence what a run on the user's bucket has not shown.
	Untried string `json:"-"`
}

// Amount is records and their bytes.
type Amount struct {
	Records uint64 `json:"records"`
	Bytes   int64  `json:"bytes"`
}

// InputReport is one input's part.
type InputReport struct {
	File    string `json:"file"`
	Stream  string `json:"stream"`
	Class   string `json:"class"`
	Records uint64 `json:"records"`
	Bytes   int64  `json:"bytes"`
	Already uint64 `json:"already"` // records that an earlier run had taken in
	SHA256  string `json:"sha256"`  // over the records: lengths, bytes, order
	Before  bool   `json:"read_back_before"`
	After   bool   `json:"read_back_after"`
}

// Work is what the duties did in this run.
type Work struct {
	SettledBytes   int64 `json:"settled_bytes"`
	SettledOutputs int64 `json:"settled_outputs"`
	SlotsWritten   int64 `json:"slots_written"`
	SlotsTrimmed   int64 `json:"slots_trimmed"`
	ObjectsReaped  int64 `json:"objects_reaped"`
	OrphansJudged  int64 `json:"orphans_judged"`
	OrphansDeleted int64 `json:"orphans_deleted"`
	UploadsAborted int64 `json:"uploads_aborted"`
	ChainsSettled  int64 `json:"chains_settled"`
	StreamsGone    int64 `json:"streams_torn_down"`
	GCMoved        int64 `json:"gc_moved_bytes"`
	Retained       int64 `json:"retention_trims"`
	CacheDeletes   int64 `json:"deletes_through_the_cache"` // keys; 0 without --object-cache
}

// JSON writes the report as one object.
func (r *Report) JSON(w io.Writer) error {
	e := json.NewEncoder(w)
	e.SetIndent("", "  ")
	e.SetEscapeHTML(false)
	return e.Encode(r)
}

// Table writes the report for people.
func (r *Report) Table(w io.Writer) error {
	t := &table{w: tabwriter.NewWriter(w, 0, 0, 2, ' ', 0)}
	t.gap()
	t.row("STREAM", "CLASS", "RECORDS", "BYTES", "FROM EARLIER RUNS", "FIRST READ", "LAST READ", "SHA-256")
	for _, in := range r.Inputs {
		t.row(in.Stream, in.Class, count(in.Records), size(in.Bytes), count(in.Already), mark(in.Before), mark(in.After), short(in.SHA256))
	}
	t.gap()
	for _, sentence := range r.sentences() {
		t.row(sentence)
	}
	t.gap()
	t.row("BACKGROUND JOB", "RUNS", "RETRIED", "FAILED FOR GOOD", "STILL TO DO")
	for _, q := range cluster.QueueNames() {
		d := r.Duties[q]
		t.row(q+": "+dutyNames[q], count(d.Runs), count(d.Backoffs), count(d.Parked), count(r.Standing.Markers[q]))
	}
	if err := t.flush(); err != nil {
		return err
	}
	if err := r.Verify.Print(w); err != nil {
		return err
	}
	for _, f := range r.Failures {
		if _, err := fmt.Fprintln(w, "FAILED:", human.EscapeLine(f)); err != nil {
			return err
		}
	}
	verdict := "Nothing leaked and nothing was lost."
	if !r.OK {
		verdict = "The demo failed; its directory is kept."
	}
	if r.Untried != "" {
		verdict = r.Untried + "\n" + verdict
	}
	_, err := fmt.Fprintf(w, "%s The run took %.1f s.\n", verdict, r.Seconds)
	return err
}

// dutyNames says in the users' words what the duty of each queue does.
var dutyNames = map[string]string{
	"settle":    "index what a server left",
	"denorm":    "compact shared objects",
	"trimcheck": "delete shared objects",
	"retention": "drop expired records",
	"teardown":  "remove deleted streams",
	"reap":      "delete dead objects",
	"gc":        "compact mostly dead objects",
	"orphan":    "clean up after failed writes",
}

// sentences says what the run has done.
func (r *Report) sentences() []string {
	w, left := r.Work, r.Standing
	all := []string{
		fmt.Sprintf("This run appended %s (%s) of the inputs. The servers wrote them, and the small streams, into %s.",
			countOf(r.In.Records, "record"), size(r.In.Bytes), countOf(w.SlotsWritten, "shared object")),
		fmt.Sprintf("The auditors ended %s that servers had left, and copied %s into %s.",
			countOf(w.ChainsSettled, "write-ahead log"), size(w.SettledBytes), countOf(w.SettledOutputs, "compacted object")),
		"  The bytes copied differ from the bytes appended, because they are compressed, and include the small streams, each record's header, and any shared objects of an earlier run.",
		fmt.Sprintf("They cleaned up %s, and dropped expired records %s. They moved %s of live records out of mostly dead objects.",
			countOf(w.StreamsGone, "deleted stream"), countOf(w.Retained, "time"), size(w.GCMoved)),
		fmt.Sprintf("They deleted %s and %s that had become dead.", countOf(w.SlotsTrimmed, "shared object"), countOf(w.ObjectsReaped, "compacted object")),
		fmt.Sprintf("They checked %s that might have left an orphan, which is an object that never entered the index. They deleted %s, and aborted %s.",
			countOf(w.OrphansJudged, "write"), countOf(w.OrphansDeleted, "orphan"), countOf(w.UploadsAborted, "unfinished upload")),
		fmt.Sprintf("While they worked, a reader read a whole stream back %s.", countOf(r.Reads, "time")),
	}
	if w.CacheDeletes > 0 {
		all = append(all, fmt.Sprintf("The object cache passed on %s.", countOf(w.CacheDeletes, "delete")))
	}
	return append(all, fmt.Sprintf("At the end the cluster had %s (%s), %s, and %s in its metastore.",
		countOf(left.Objects, "object"), size(left.Bytes), countOf(left.Uploads, "unfinished upload"), countOf(left.Rows, "row")))
}

// table writes aligned rows; the first error sticks.
type table struct {
	w   *tabwriter.Writer
	err error
}

func (t *table) row(cells ...string) {
	for i, c := range cells {
		if i > 0 {
			c = "\t" + c
		}
		if _, err := io.WriteString(t.w, c); t.err == nil {
			t.err = err
		}
	}
	if _, err := io.WriteString(t.w, "\n"); t.err == nil {
		t.err = err
	}
}

// gap ends a block of columns.
func (t *table) gap() {
	if err := t.w.Flush(); t.err == nil {
		t.err = err
	}
	if _, err := io.WriteString(t.w, "\n"); t.err == nil {
		t.err = err
	}
}

func (t *table) flush() error {
	t.gap()
	return t.err
}

// countOf is count with a regular noun, given in the singular.
func countOf[T int | int64 | uint64](n T, noun string) string {
	return count(n) + " " + english.PluralWord(int(n), noun, "")
}

// count writes a number with its thousands apart.
func count[T int | int64 | uint64](n T) string { return humanize.Comma(int64(n)) }

// size writes a number of bytes.
func size(n int64) string { return humanize.IBytes(uint64(n)) }

func mark(ok bool) string {
	if ok {
		return "the same"
	}
	return "NO"
}

func short(sum string) string {
	if len(sum) > 12 {
		return sum[:12] + "…"
	}
	return sum
}
