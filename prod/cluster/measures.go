package cluster

import (
	"net/http"
	"strconv"
	"sync"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"nova/core"
	"nova/core/keys"
	"nova/prod/auditlog"
)

// measures are how long things took in a process. The zero value is ready.
type measures struct {
	once     sync.Once
	requests *prometheus.HistogramVec // to the stores and to etcd
	duties   *prometheus.HistogramVec
	refScans *prometheus.CounterVec
	served   *prometheus.HistogramVec // requests of clients
	unknown  prometheus.Counter       // headers of those
	others   []prometheus.Collector   // see Include
}

// durations are the bounds of all histograms, in seconds.
var durations = []float64{.001, .005, .02, .1, .5, 2, 10, 60, 600}

func (m *measures) ready() *measures {
	m.once.Do(func() {
		histogram := func(name, help string, labels ...string) *prometheus.HistogramVec {
			return prometheus.NewHistogramVec(prometheus.HistogramOpts{Name: name, Help: help, Buckets: durations}, labels)
		}
		m.requests = histogram("nova_request_duration_seconds", "Duration of operations on a store or on the metastore, including queueing and retries", "of", "operation", "outcome")
		m.duties = histogram("nova_duty_duration_seconds", "How long a background job worked on one task", "duty")
		m.refScans = prometheus.NewCounterVec(prometheus.CounterOpts{Name: "nova_duty_ref_scans_total", Help: "Scans of the index that a background job made"}, []string{"duty"})
		m.served = histogram("nova_http_request_duration_seconds", "How long requests of clients took", "route", "code")
		m.unknown = prometheus.NewCounter(prometheus.CounterOpts{Name: "nova_http_unknown_headers_total", Help: "Request headers that begin with S2- and that Nova ignored; the log names them"})
	})
	return m
}

// Include adds metrics to Collectors. It must not run beside that.
func (t *Counters) Include(more ...prometheus.Collector) {
	t.measures.others = append(t.measures.others, more...)
}

// Collectors returns the histograms of the process, and the metrics that were included.
func (t *Counters) Collectors() []prometheus.Collector {
	m := t.measures.ready()
	return append([]prometheus.Collector{m.requests, m.duties, m.refScans, m.served, m.unknown}, m.others...)
}

// answered measures an effect of a machine.
func (m *measures) answered(e core.Effect, r core.Reply, took time.Duration) {
	of := string(e.Op.Store)
	if e.Op.IsMeta() {
		of = "etcd"
	}
	if of != "" {
		m.ready().requests.WithLabelValues(of, e.Op.Kind.String(), r.Outcome.String()).Observe(took.Seconds())
	}
}

// Serve measures the requests that a handler serves.
func (t *Counters) Serve(h http.Handler) http.Handler {
	served := t.measures.ready().served
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		began, answer := time.Now(), &measuredAnswer{ResponseWriter: w, code: http.StatusOK}
		defer func() {
			if r.Pattern != "" { // else nobody serves such requests, and anybody may make up their paths
				served.WithLabelValues(r.Pattern, strconv.Itoa(answer.code)).Observe(time.Since(began).Seconds())
			}
		}()
		h.ServeHTTP(answer, r)
	})
}

// CountUnknownHeader counts a header of S2 that a client has sent, and that Nova does not know.
func (t *Counters) CountUnknownHeader() { t.measures.ready().unknown.Inc() }

// measuredAnswer remembers the code of an answer.
type measuredAnswer struct {
	http.ResponseWriter
	code int
}

// WriteHeader begins the answer.
func (w *measuredAnswer) WriteHeader(code int) {
	if code >= 200 {
		w.code = code
	}
	w.ResponseWriter.WriteHeader(code)
}

// Flush sends what was written so far.
func (w *measuredAnswer) Flush() { _ = http.NewResponseController(w.ResponseWriter).Flush() }

// Unwrap is for http.ResponseController.
func (w *measuredAnswer) Unwrap() http.ResponseWriter { return w.ResponseWriter }

// jobTimes measures how long an auditor's duties work on a marker. The path of an effect says
// which drain and which of its lanes it is of.
type jobTimes struct {
	measures *measures

	mu    sync.Mutex
	began map[[2]core.Branch]time.Time
}

func (j *jobTimes) answered(e core.Effect, r core.Reply, took time.Duration) {
	if e.Path.Len() < 2 || int(e.Path.Branch(0)) >= keys.Queues {
		return
	}
	lane, q := [2]core.Branch{e.Path.Branch(0), e.Path.Branch(1)}, keys.Queue(e.Path.Branch(0))
	if from, end := keys.RefsRange(); e.Op.Kind == core.KScan && e.Op.Key >= from && e.Op.Key < end {
		j.measures.ready().refScans.WithLabelValues(q.String()).Inc()
	}
	j.mu.Lock()
	defer j.mu.Unlock()
	began, working := j.began[lane]
	if !working {
		began = time.Now().Add(-took)
		if j.began == nil {
			j.began = map[[2]core.Branch]time.Time{}
		}
		j.began[lane] = began
	}
	if e.Op.Kind == core.KTxn && r.Outcome == core.OK && auditlog.MovesMarker(e.Op.Txn, q) {
		delete(j.began, lane)
		j.measures.ready().duties.WithLabelValues(q.String()).Observe(time.Since(began).Seconds())
	}
}
