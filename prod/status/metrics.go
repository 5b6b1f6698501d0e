package status

import (
	"net/http"
	"strings"

	"github.com/prometheus/client_golang/prometheus"
	"github.com/prometheus/client_golang/prometheus/promhttp"

	"nova/core"
	"nova/core/keys"
	"nova/prod/api/unfinished"
	"nova/prod/cluster"
)

// Metrics serves a process's metrics for Prometheus: what its machines have counted, and what it knows of its
// cluster. c may be nil.
func Metrics(t *cluster.Counters, c *cluster.Cluster) http.Handler {
	registry := prometheus.NewRegistry()
	build := prometheus.NewGaugeVec(prometheus.GaugeOpts{Name: "nova_build_info", Help: "Version of the program, in the labels; always 1"}, []string{"version", "revision", "goversion"})
	this := cluster.ThisBuild()
	build.WithLabelValues(this.Version, this.Revision, this.Go).Set(1)
	registry.MustRegister(append(t.Collectors(), build)...)
	registry.MustRegister(unfinished.Refusals, unfinished.TenantRefusals, collector(func(s scrape) { countedMetrics(s, t) }))
	if c != nil {
		if monitor := c.ReportUsage(); monitor != nil {
			registry.MustRegister(monitor)
		}
		queues, copies := countBacklogs(c), &copyHistory{buckets: c.Buckets}
		registry.MustRegister(collector(func(s scrape) {
			queues.report(s)
			processMetrics(s, c)
			if c.Auditing.Any() {
				backupMetrics(s, c)
				copies.report(s)
				damageMetrics(s, c)
			}
		}))
	}
	return promhttp.HandlerFor(registry, promhttp.HandlerOpts{})
}

// collector reads its samples at each scrape.
type collector func(scrape)

// Describe names no metric in advance, since many have a sample only at times.
func (collector) Describe(chan<- *prometheus.Desc) {}

func (c collector) Collect(to chan<- prometheus.Metric) { c(to) }

// scrape takes samples. Each may have one label, which is given as its name and its value.
type scrape chan<- prometheus.Metric

func (s scrape) counter(name, help string, value int64, label ...string) {
	s.add(prometheus.CounterValue, name, help, float64(value), label)
}

func (s scrape) gauge(name, help string, value float64, label ...string) {
	s.add(prometheus.GaugeValue, name, help, value, label)
}

func (s scrape) add(kind prometheus.ValueType, name, help string, value float64, label []string) {
	labels := prometheus.Labels{}
	if len(label) > 0 {
		labels[label[0]] = strings.ToValidUTF8(label[1], "?")
	}
	s <- prometheus.MustNewConstMetric(prometheus.NewDesc(name, help, nil, labels), kind, value)
}

func seconds(t core.Ms) float64 { return float64(t) / 1000 }

// noteCounters are the specification's metrics that are counts of notes, and those
// of its kind that it does not name.
var noteCounters = []struct {
	name, what string
	of         []core.NoteKind
	label      string // when more than one kind: the label that tells them apart
	values     []string
}{
	{"nova_auditor_probe_verdicts_total", "verdicts of the job reap on whether a compacted object is still needed", []core.NoteKind{core.NoteProbeStand, core.NoteProbeGCWorthy, core.NoteProbeReapable, core.NoteProbeGone, core.NoteProbeFailed},
		"verdict", []string{"stand", "gc-worthy", "reapable", "gone", "failed"}},
	{"nova_auditor_teardown_gated_total", "removals of a deleted stream's rows that waited for a compaction", []core.NoteKind{core.NoteTeardownGated}, "", nil},
	{"nova_auditor_slots_trimmed_total", "shared objects that were deleted after their compaction, counted in every bucket that had them", []core.NoteKind{core.NoteSlotsTrimmed}, "", nil},
	{"nova_auditor_settle_bytes_total", "bytes that the job denorm has compacted", []core.NoteKind{core.NoteSettleBytes}, "", nil},
	{"nova_auditor_settle_spans_total", "index entries of uncompacted appends that the job denorm has compacted", []core.NoteKind{core.NoteSettleSpans}, "", nil},
	{"nova_auditor_settle_objects_total", "compacted objects that the job denorm has written", []core.NoteKind{core.NoteSettleOutput}, "", nil},
	{"nova_auditor_objects_reaped_total", "compacted objects that the job reap has deleted", []core.NoteKind{core.NoteReapDeleted}, "", nil},
	{"nova_auditor_orphans_total", "outcomes of the job orphan, which deletes objects that never came into use", []core.NoteKind{core.NoteOrphanCondemned, core.NoteOrphanReclaimed, core.NoteOrphanVisible, core.NoteOrphanNothing, core.NoteOrphanUploadAborted},
		"outcome", []string{"condemned", "reclaimed", "visible", "nothing", "upload-aborted"}},
	{"nova_auditor_slots_missing_total", "checks that found no intact copy of a shared or compacted object", []core.NoteKind{core.NoteMissing}, "", nil},
	{"nova_auditor_objects_rebuilt_total", "missing or damaged compacted objects that were rebuilt from other copies", []core.NoteKind{core.NoteRebuilt}, "", nil},
	{"nova_auditor_ranges_lost_total", "records that were marked as lost", []core.NoteKind{core.NoteLost}, "", nil},
	{"nova_auditor_chains_settled_total", "write-ahead logs that have ended and are fully indexed", []core.NoteKind{core.NoteChainSettled}, "", nil},
	{"nova_auditor_markers_far_total", "tasks dated by a wrong clock", []core.NoteKind{core.NoteFarAhead}, "", nil},
	{"nova_star_chunks_acked_total", "acknowledged chunks, each of which has records of one stream in one shared object", []core.NoteKind{core.NoteAcked}, "", nil},
	{"nova_star_slots_committed_total", "shared objects written", []core.NoteKind{core.NoteSlotCommitted}, "", nil},
	{"nova_star_slots_absorbed_total", "shared objects indexed", []core.NoteKind{core.NoteAbsorbed}, "", nil},
	{"nova_star_epochs_minted_total", "write-ahead logs begun", []core.NoteKind{core.NoteMinted}, "", nil},
}

func countedMetrics(s scrape, t *cluster.Counters) {
	for _, c := range noteCounters {
		for i, kind := range c.of {
			if c.label == "" {
				s.counter(c.name, c.what, t.Of(kind))
			} else {
				s.counter(c.name, c.what, t.Of(kind), c.label, c.values[i])
			}
		}
	}
	for q := range keys.Queue(keys.Queues) {
		markers := t.Duty(q)
		s.counter("nova_auditor_markers_run_total", "tasks that background jobs began to work on", markers.Runs, "queue", q.String())
		s.counter("nova_auditor_markers_back_total", "tasks whose work failed and will be retried", markers.Backoffs, "queue", q.String())
		s.counter("nova_auditor_markers_parked_total", "tasks whose work failed for good", markers.Parked, "queue", q.String())
	}
	for cause, n := range t.Rounds() {
		s.counter("nova_auditor_rounds_total", "full compactions that began before --denorm-age-cap required them, because of the metastore's quota, its memory "+
			"(also the rows that --take-over lets wait), the staging file, ten shared objects for each stream, a restart or a deletion", n, "cause", string(cause))
	}
	s.counter("nova_auditor_guard_objections_total", "attempts of jobs to whose mutations the guard has objected", t.Objections.Load())
	s.gauge("nova_auditor_guard_jobs", "jobs to which the guard has objected twice, and that have not succeeded since", float64(t.ObjectedJobs.Load()))
}
