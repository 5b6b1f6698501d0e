package client_test

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"math/rand/v2"
	"net/http"
	"net/url"
	"slices"
	"strings"
	"time"

	"nova/internal/testkit/memfs"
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
	process       *memfs.Process
	buffered      []*modelRecord
	flushed       []*modelRecord // and not yet known to be saved
	room, handled int            // records: at most between two flushes, and since the last
	crash         crash
	stalled       chan struct{} // Handle waits until it is closed; or nil
}

// crash is how the worker's process is going to end.
type crash struct {
	at   string     // "Handle", "Flush" or "a system call"; "": it does not crash
	skip int        // so many of those pass first
	cut  *rand.Rand // decides what a power cut leaves; nil: the process is killed
}

var errCrashed = errors.New("the worker has crashed")

func (s *seed) startWorker() { s.startWorkerAs(steptest.Pick(s.Case, "reader", s.readers...)) }

func (s *seed) startWorkerAs(r reader) {
	ctx, cancel := context.WithCancel(s.Context())
	w := &worker{seed: s, reader: r, over: s.transport(), cancel: cancel, ended: make(chan struct{})}
	s.worker = w
	c := s.client(r.token, w)
	options := client.Worker{
		Basin: client.DefaultBasin, Prefix: r.prefix, Positions: "/nova-positions", Follow: steptest.Pick(s.Case, "follows", true, true, false),
		Handle: func(stream s2.StreamTail, records []s2.SequencedRecord) error { return w.handle(ctx, stream, records) },
		Flush:  w.flush, Report: w.report,
	}
	w.room = steptest.Pick(s.Case, "room", 0, 1, 3)
	if w.room > 0 {
		options.Room = func() int { return w.room - w.handled } // Only its own goroutine changes them.
	}
	steptest.Options(s.coverage, s.Case, &options, "Basin", "Positions")
	go func() {
		defer close(w.ended)
		defer w.over.CloseIdleConnections()
		for ctx.Err() == nil { // Its supervisor starts it again.
			w.runProcess(ctx, c, options)
			time.Sleep(3 * time.Second)
		}
	}()
}

func (w *worker) runProcess(ctx context.Context, c *client.Client, options client.Worker) {
	process := w.disk.Start(func(memfs.Call, string) error {
		w.Locked(func() { w.crashes("a system call") })
		return nil
	})
	var acked, rollBacks int
	w.Locked(func() {
		w.process, w.buffered, w.flushed, w.handled = process, nil, nil, 0
		acked, rollBacks = w.acked, w.rollBacks
	})
	began := time.Now()
	err := c.WorkOn(ctx, process, options)
	w.Lock()
	defer w.Unlock()
	w.noteSaved()
	if err == nil && !options.Follow {
		if w.rollBacks == rollBacks { // Otherwise the model has streams that did not exist when the run began.
			w.judgeComplete(acked, began)
		}
		return
	}
	w.Logf("the worker ends: %v", err)
	listFailed, readFailed := strings.HasPrefix(fmt.Sprint(err), "list the streams"), strings.Contains(fmt.Sprint(err), "could not be read")
	mayGiveUp := listFailed && time.Since(began) < time.Minute
	if !options.Follow {
		mayGiveUp = listFailed || readFailed
	}
	if ctx.Err() == nil && !process.Ended() && !mayGiveUp {
		w.Errorf("the worker ends with: %v", err)
	}
}

// noteSaved is called, with the mutex held, when the worker has gone on after a flush.
func (w *worker) noteSaved() {
	if !w.process.Ended() {
		for _, r := range w.flushed {
			r.saved, w.saved[r.streamKey] = true, true
		}
	}
	w.flushed = nil
}

func (s *seed) stopWorker() {
	s.worker.cancel()
	<-s.worker.ended
}

func (s *seed) restartWorker() {
	s.stopWorker()
	s.OneOf("meanwhile", map[string]func(){"append": s.append, "trim": s.trim, "delete": s.delete, "pause": s.pause})
	s.startWorker()
}

func (s *seed) crashWorker() {
	next := crash{at: steptest.Pick(s.Case, "at", "Flush", "Handle", "a system call")}
	if next.at == "a system call" {
		next.skip = s.Below("after calls", 16)
	}
	if cut := s.Below("power cut", 4); cut > 0 {
		next.cut = rand.New(rand.NewPCG(uint64(cut), 0))
	}
	s.Locked(func() { s.worker.crash = next })
	s.append()
	s.pause()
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
	return w.crash.at != ""
}

// crashes is called with the mutex held.
func (w *worker) crashes(at string) bool {
	switch {
	case w.crash.at != at:
	case w.crash.skip > 0:
		w.crash.skip--
	default:
		w.process.Kill()
		if w.crash.cut != nil {
			w.disk.Cut(w.crash.cut)
		}
		w.crash = crash{}
	}
	return w.process.Ended()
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
	w.noteSaved()
	if w.crashes("Handle") {
		return errCrashed
	}
	w.handled += len(records)
	if w.room > 0 && w.handled > w.room {
		w.Errorf("a batch must fit its room: %d records, at most %d", w.handled, w.room)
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
	w.noteSaved()
	if len(w.buffered) > 0 && w.crashes("Flush") {
		return errCrashed
	}
	for _, r := range w.buffered {
		r.out = true
	}
	w.flushed, w.buffered, w.handled = w.buffered, nil, 0
	return nil
}

// report requires that each notice is true.
func (w *worker) report(n client.Notice) {
	w.Lock()
	defer w.Unlock()
	if n.Kind != client.ListFailed && n.Kind != client.NoStreams {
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
	wasDeleted := strings.HasSuffix(n.Stream, "empty") || some(func(m *modelStream) bool { return m.deleted && !m.vanished })
	isGap, isUnread := n.Kind == client.Trimmed && n.From > 0, n.Kind == client.Deleted && (n.From < n.To || !wasDeleted)
	if (isGap || isUnread || n.Kind == client.Diverged) && !n.Missed {
		w.Errorf("missed records must be marked as such: %v", n)
	}
	if !isTrue || (n.Restored && !w.restored) {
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
		w.noteSaved()
		w.judgeTails(page, r.URL.Query().Get("tails"))
	}
	if w.answersLost > 0 {
		w.answersLost--
		return nil, steptest.ErrFault
	}
	return answer, nil
}

// judgeTails requires that a tail neither exceeds what was sent, nor falls while its stream exists.
func (w *worker) judgeTails(page s2.TailList, tails string) {
	for _, listed := range page.Streams {
		m, tail := w.live[w.autoPrefix+listed.Name], uint64(0)
		if m == nil || m.id != listed.ID {
			continue
		}
		if listed.MinTail != nil {
			tail = *listed.MinTail
		}
		as := listedAs{m.id, tails}
		if tail > m.end || tail < w.listedTails[as] {
			w.Errorf("%q ends at %d, and is listed with the tail %d after %d", m.name, m.end, tail, w.listedTails[as])
		}
		w.listedTails[as] = tail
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
