package client_test

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"io"
	"net/http"
	"net/url"
	"slices"
	"strings"
	"time"

	"nova/internal/testkit/steptest"
	"nova/prod/client"
	"nova/prod/s2"
)

// worker is one life of the worker. Records are out only once it has flushed them.
type worker struct {
	*seed
	reader
	over   *http.Transport
	cancel context.CancelFunc
	ended  chan struct{}

	// The case's mutex guards these.
	buffered []*modelRecord
	crashAt  string // "Handle", "Flush" or "the save"; "": it does not crash
	crashed  bool
	stalled  chan struct{} // Handle waits until it is closed; or nil
}

var errCrashed = errors.New("the worker has crashed")

func (s *seed) startWorker() { s.startWorkerAs(steptest.Pick(s.Case, "reader", s.readers...)) }

func (s *seed) startWorkerAs(r reader) {
	ctx, cancel := context.WithCancel(s.Context())
	w := &worker{seed: s, reader: r, over: s.transport(), cancel: cancel, ended: make(chan struct{})}
	s.worker = w
	c := s.client(r.token, w)
	go func() {
		defer close(w.ended)
		defer w.over.CloseIdleConnections()
		for ctx.Err() == nil { // Its supervisor starts it again.
			began, handle := time.Now(), func(stream s2.StreamTail, records []s2.SequencedRecord) error { return w.handle(ctx, stream, records) }
			err := c.Work(ctx, client.Worker{
				Basin: client.DefaultBasin, Prefix: r.prefix, Positions: s.positions(), Follow: true, Handle: handle, Flush: w.flush, Report: w.report,
			})
			s.Locked(func() {
				s.Logf("the worker ends: %v", err)
				failedToStart := time.Since(began) < time.Minute && strings.HasPrefix(err.Error(), "list the streams")
				if ctx.Err() == nil && !w.crashed && !failedToStart {
					s.Errorf("the worker ends with: %v", err)
				}
				if w.crashed {
					w.crashAt, w.crashed, w.buffered = "", false, nil
				}
			})
			time.Sleep(time.Second)
		}
	}()
}

func (s *seed) stopWorker() {
	s.worker.cancel()
	<-s.worker.ended
}

func (s *seed) restartWorker() {
	s.stopWorker()
	steptest.Pick(s.Case, "meanwhile", s.append, s.trim, s.delete, s.pause)()
	s.startWorker()
}

func (s *seed) crashWorker() {
	at := steptest.Pick(s.Case, "at", "Flush", "Handle", "the save")
	s.Locked(func() { s.worker.crashAt = at })
	s.append()
}

func (s *seed) loseAnswers() {
	n := steptest.Pick(s.Case, "answers", 1, 3, 60)
	s.Locked(func() { s.answersLost = n })
}

// stallWorker lets the next Handle wait until the next such step.
func (s *seed) stallWorker() {
	if !s.worker.resume() {
		s.Locked(func() { s.worker.stalled = make(chan struct{}) })
	}
}

func (w *worker) resume() (wasStalled bool) {
	w.Lock()
	defer w.Unlock()
	if w.stalled == nil {
		return false
	}
	close(w.stalled)
	w.stalled = nil
	return true
}

func (w *worker) isFaulty() bool {
	w.Lock()
	defer w.Unlock()
	return w.crashAt != ""
}

// crashes is called with the mutex held.
func (w *worker) crashes(at string) bool {
	w.crashed = w.crashed || w.crashAt == at
	return w.crashed
}

func (w *worker) handle(ctx context.Context, stream s2.StreamTail, records []s2.SequencedRecord) error {
	w.Lock()
	stalled := w.stalled
	w.Unlock()
	if stalled != nil {
		select {
		case <-stalled:
		case <-ctx.Done():
			return ctx.Err()
		}
	}
	w.Lock()
	defer w.Unlock()
	if w.crashes("Handle") {
		return errCrashed
	}
	name := w.autoPrefix + stream.Name
	w.Logf("the worker gets %d records of %q (%s) from %d", len(records), name, stream.ID, records[0].SeqNum)
	for _, record := range records {
		if _, isCommand := record.Command(); isCommand {
			continue
		}
		r := w.records[string(record.Body)]
		switch {
		case r == nil || r.name != name || r.id != stream.ID || r.seqNum != record.SeqNum || name == "outside":
			w.Errorf("the worker gets %q as record %d of %q (%s), and the model has %+v", record.Body, record.SeqNum, name, stream.ID, r)
		case record.SeqNum >= *stream.MinTail:
			w.Errorf("the worker gets record %d of %q, whose listed tail is %d", r.seqNum, name, *stream.MinTail)
		case r.previous != nil && !r.previous.out && !r.previous.reported && !slices.Contains(w.buffered, r.previous):
			w.Errorf("the worker gets record %d of %q, and has silently skipped %d", r.seqNum, name, r.previous.seqNum)
		case r.saved && !w.rolledBack:
			w.Errorf("the worker gets record %d of %q again", r.seqNum, name)
		default:
			w.buffered = append(w.buffered, r)
		}
	}
	return nil
}

func (w *worker) flush() error {
	w.Lock()
	defer w.Unlock()
	if w.crashes("Flush") {
		return errCrashed
	}
	saves := !w.crashes("the save")
	for _, r := range w.buffered {
		r.out = true
		if saves {
			r.saved, w.saved[r.streamKey] = true, true
		}
	}
	w.buffered = nil
	if !saves {
		return errCrashed
	}
	return nil
}

// report requires that each notice is true.
func (w *worker) report(n client.Notice) {
	w.Lock()
	defer w.Unlock()
	if n.Kind != client.ListFailed {
		w.Logf("the worker reports: %v", n)
	}
	some := func(holds func(*modelStream) bool) bool {
		return slices.ContainsFunc(w.all, func(m *modelStream) bool { return m.id == n.ID && holds(m) })
	}
	isTrue := true
	switch n.Kind {
	case client.Trimmed:
		isTrue = some(func(m *modelStream) bool { return n.From < n.To && n.To <= m.first })
	case client.Unchecked:
		isTrue = w.restored && some(func(m *modelStream) bool { return n.To <= m.first })
	case client.Deleted:
		isTrue = strings.HasSuffix(n.Stream, "empty") || some(func(m *modelStream) bool { return m.deleted })
	case client.Diverged:
		isTrue = w.rolledBack
	case client.Lost:
		isTrue = false
	case client.Unlisted, client.ReadFailed, client.ListFailed, client.NoStreams:
	}
	if !isTrue {
		w.Errorf("the worker wrongly reports: %v", n)
	}
	if n.Kind == client.Deleted || n.Kind == client.Unlisted || n.Kind == client.Diverged {
		w.toldGone[streamKey{"u/" + strings.TrimPrefix(n.Stream, "u/"), n.ID}] = true // The name may be from a token with an auto-prefix.
	}
	for _, r := range w.records {
		isSkipped := n.Kind == client.Trimmed || n.Kind == client.Unchecked
		r.reported = r.reported || (isSkipped && r.id == n.ID && n.From <= r.seqNum && r.seqNum < n.To)
	}
}

// RoundTrip may lose the answer to a request of the worker, and judges the tails of each list.
func (w *worker) RoundTrip(r *http.Request) (*http.Response, error) {
	answer, err := w.over.RoundTrip(r)
	if err != nil {
		return nil, err
	}
	body, err := io.ReadAll(answer.Body)
	if err := errors.Join(err, answer.Body.Close()); err != nil {
		return nil, err
	}
	answer.Body = io.NopCloser(bytes.NewReader(body))
	w.Lock()
	defer w.Unlock()
	var page s2.TailList
	if strings.HasSuffix(r.URL.Path, "/records") {
		w.reads++
	} else if json.Unmarshal(body, &page) == nil {
		w.judgeTails(page)
	}
	if w.answersLost > 0 {
		w.answersLost--
		return nil, steptest.ErrFault
	}
	return answer, nil
}

// judgeTails requires that a tail neither exceeds what was sent, nor falls while its stream exists.
func (w *worker) judgeTails(page s2.TailList) {
	for _, listed := range page.Streams {
		m, tail := w.live[w.autoPrefix+listed.Name], uint64(0)
		if m == nil || m.id != listed.ID {
			continue
		}
		if listed.MinTail != nil {
			tail = *listed.MinTail
		}
		if tail > m.end || tail < w.listedTails[m.id] {
			w.Errorf("%q ends at %d, and is listed with the tail %d after %d", m.name, m.end, tail, w.listedTails[m.id])
		}
		w.listedTails[m.id] = tail
	}
}

// listTails asks a server that runs.
func (s *seed) listTails(token, prefix string) (status int, page s2.TailList) {
	server := serverNames[slices.IndexFunc(serverNames, func(name string) bool { return s.kills[name] != nil })]
	r, err := http.NewRequestWithContext(s.Context(), http.MethodGet, "http://"+server+"/v1/streams?tails=true&prefix="+url.QueryEscape(prefix), nil)
	s.must(err)
	r.Header = http.Header{"S2-Basin": {client.DefaultBasin}, "Authorization": {"Bearer " + token}}
	answer, err := s.over.RoundTrip(r)
	s.must(err)
	s.must(errors.Join(json.NewDecoder(answer.Body).Decode(&page), answer.Body.Close()))
	return answer.StatusCode, page
}
