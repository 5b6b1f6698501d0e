package daemon

import (
	"context"
	"fmt"
	"net/http"
	"slices"

	"github.com/prometheus/client_golang/prometheus"
	"github.com/prometheus/client_golang/prometheus/promhttp"
	"go.opentelemetry.io/otel/attribute"
	otelprom "go.opentelemetry.io/otel/exporters/prometheus"
	"go.opentelemetry.io/otel/metric"
	sdkmetric "go.opentelemetry.io/otel/sdk/metric"

	"nova/core"
	"nova/core/keys"
	"nova/prod/api/unfinished"
	"nova/prod/driver"
)

// counters are the specification's metrics that are counts of notes, and those
// of its kind that it does not name.
var counters = []struct {
	name, what string
	of         []core.NoteKind
	label      string // when more than one kind: the attribute that tells them apart
	values     []string
}{
	{"nova.auditor.probe.verdicts", "verdicts of the reap probe", []core.NoteKind{core.NoteProbeStand, core.NoteProbeGCWorthy, core.NoteProbeReapable, core.NoteProbeGone, core.NoteProbeFailed},
		"verdict", []string{"stand", "gc-worthy", "reapable", "gone", "failed"}},
	{"nova.auditor.teardown.gated", "teardown walks that waited for a rewrite", []core.NoteKind{core.NoteTeardownGated}, "", nil},
	{"nova.auditor.slots.trimmed", "deleted chain slots that the trimmed cursor has passed, over all stores of their sets", []core.NoteKind{core.NoteSlotsTrimmed}, "", nil},
	{"nova.auditor.settle.bytes", "bytes that settle rewrites moved", []core.NoteKind{core.NoteSettleBytes}, "", nil},
	{"nova.auditor.settle.spans", "spans that settle rewrites moved", []core.NoteKind{core.NoteSettleSpans}, "", nil},
	{"nova.auditor.settle.objects", "settled objects that settle rewrites wrote", []core.NoteKind{core.NoteSettleOutput}, "", nil},
	{"nova.auditor.objects.reaped", "settled objects deleted by the reap-check", []core.NoteKind{core.NoteReapDeleted}, "", nil},
	{"nova.auditor.orphans", "outcomes of the orphan duty", []core.NoteKind{core.NoteOrphanCondemned, core.NoteOrphanReclaimed, core.NoteOrphanVisible, core.NoteOrphanNothing, core.NoteOrphanUploadAborted},
		"outcome", []string{"condemned", "reclaimed", "visible", "nothing", "upload-aborted"}},
	{"nova.auditor.slots.missing", "checks that found no intact copy of a slot or settled object", []core.NoteKind{core.NoteMissing}, "", nil},
	{"nova.auditor.ranges.lost", "records that were marked as lost", []core.NoteKind{core.NoteLost}, "", nil},
	{"nova.auditor.chains.settled", "chain epochs settled", []core.NoteKind{core.NoteChainSettled}, "", nil},
	{"nova.auditor.markers.far", "markers dated by a wrong clock", []core.NoteKind{core.NoteFarAhead}, "", nil},
	{"nova.star.chunks.acked", "chunks acknowledged", []core.NoteKind{core.NoteAcked}, "", nil},
	{"nova.star.slots.committed", "slots committed", []core.NoteKind{core.NoteSlotCommitted}, "", nil},
	{"nova.star.slots.absorbed", "slots absorbed", []core.NoteKind{core.NoteAbsorbed}, "", nil},
	{"nova.star.epochs.minted", "chain epochs minted", []core.NoteKind{core.NoteMinted}, "", nil},
}

// Metrics serves a process's metrics for Prometheus: the notes of its machines, and the
// backlog of every queue as it was counted last. cl may be nil: then no backlog is told.
func Metrics(t *Tally, cl *Cluster) (http.Handler, error) {
	registry := prometheus.NewRegistry()
	of := t.measures.ready()
	build := prometheus.NewGaugeVec(prometheus.GaugeOpts{Name: "nova_build_info", Help: "Version of the program, in the labels; always 1"}, []string{"version", "revision", "goversion"})
	this := ThisBuild()
	build.WithLabelValues(this.Version, this.Revision, this.Go).Set(1)
	registry.MustRegister(of.requests, of.duties, of.refScans, of.served, of.unknown, unfinished.Refusals, unfinished.TenantRefusals, build)
	if of.roster != nil {
		registry.MustRegister(of.roster.Metrics()...)
	}
	exporter, err := otelprom.New(otelprom.WithRegisterer(registry), otelprom.WithoutScopeInfo())
	if err != nil {
		return nil, fmt.Errorf("make the metrics' exporter: %w", err)
	}
	m := sdkmetric.NewMeterProvider(sdkmetric.WithReader(exporter)).Meter("nova")
	for _, c := range counters {
		_, err := m.Int64ObservableCounter(c.name, metric.WithDescription(c.what), metric.WithInt64Callback(func(_ context.Context, o metric.Int64Observer) error {
			for i, k := range c.of {
				if c.label == "" {
					o.Observe(t.Of(k))
				} else {
					o.Observe(t.Of(k), metric.WithAttributes(attribute.String(c.label, c.values[i])))
				}
			}
			return nil
		}))
		if err != nil {
			return nil, fmt.Errorf("make metric %s: %w", c.name, err)
		}
	}
	if err := dutyMetrics(m, t); err != nil {
		return nil, err
	}
	if err := roundMetrics(m, t); err != nil {
		return nil, err
	}
	if err := guardMetrics(m, t); err != nil {
		return nil, err
	}
	if cl != nil {
		if cl.ReportUsage(); cl.usage != nil {
			registry.MustRegister(cl.usage)
		}
		if err := queueMetrics(m, cl); err != nil {
			return nil, err
		}
		if err := outageMetrics(m, cl); err != nil {
			return nil, err
		}
		if err := replicaMetrics(m, cl); err != nil {
			return nil, err
		}
		if err := backupMetrics(m, cl); err != nil {
			return nil, fmt.Errorf("make the metrics of backups: %w", err)
		}
		if err := copyMetrics(m, cl); err != nil {
			return nil, fmt.Errorf("make the metrics of copies: %w", err)
		}
		if err := damageMetrics(m, cl); err != nil {
			return nil, fmt.Errorf("make the metrics of damage: %w", err)
		}
		if err := journalMetrics(m, cl.Journal); err != nil {
			return nil, err
		}
	}
	return promhttp.HandlerFor(registry, promhttp.HandlerOpts{}), nil
}

// queueAttr is the attribute that tells queues apart.
func queueAttr(q keys.Queue) metric.MeasurementOption {
	return metric.WithAttributes(attribute.String("queue", q.String()))
}

// dutyMetrics are how the markers of each duty fared.
func dutyMetrics(m metric.Meter, t *Tally) error {
	for _, c := range []struct {
		name, what string
		of         func(DutyCount) int64
	}{
		{"nova.auditor.markers.run", "markers that duties began to work on", func(d DutyCount) int64 { return d.Runs }},
		{"nova.auditor.markers.back", "markers whose work failed and will be retried", func(d DutyCount) int64 { return d.Backoffs }},
		{"nova.auditor.markers.parked", "markers whose work failed for good", func(d DutyCount) int64 { return d.Parked }},
	} {
		_, err := m.Int64ObservableCounter(c.name, metric.WithDescription(c.what), metric.WithInt64Callback(func(_ context.Context, o metric.Int64Observer) error {
			for q := range keys.Queue(keys.Queues) {
				o.Observe(c.of(t.Duty(q)), queueAttr(q))
			}
			return nil
		}))
		if err != nil {
			return fmt.Errorf("make metric %s: %w", c.name, err)
		}
	}
	return nil
}

// outageMetrics say which stores do not answer this process, and whether etcd does.
func outageMetrics(m metric.Meter, c *Cluster) error {
	_, err := m.Int64ObservableGauge("nova.outage", metric.WithDescription("1 while a store or the metastore is unavailable to this process, or the metastore is full"), metric.WithInt64Callback(func(_ context.Context, o metric.Int64Observer) error {
		away := c.incidents.Away()
		all := []string{driver.MetastoreAnswers, driver.MetastoreSpace}
		for _, name := range c.storeNames() {
			all = append(all, string(name), driver.WritesTo(string(name)))
		}
		for _, what := range all {
			n := int64(0)
			if slices.Contains(away, what) {
				n = 1
			}
			o.Observe(n, metric.WithAttributes(attribute.String("of", what)))
		}
		return nil
	}))
	if err != nil {
		return fmt.Errorf("make metric nova.outage: %w", err)
	}
	return nil
}
