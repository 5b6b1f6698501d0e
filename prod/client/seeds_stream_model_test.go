package client_test

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"math"
	"net/http"
	"net/http/httptest"
	"slices"
	"strings"
	"time"

	"nova/internal/retry"
	"nova/internal/testkit/steptest"
	"nova/internal/via"
	"nova/prod/client"
	"nova/prod/s2"
)

// oneStream is a model of a server with one stream. Any request or batch can fail, also those by which a client
// recovers from the last failure. The case's mutex guards it.
type oneStream struct {
	*steptest.Case
	latency time.Duration
	via     string // a proxy's name, behind which a Writer opens no session, or the star's mark, behind which it renews them

	hangsAtEnd bool // the response to an append session never ends

	records    []s2.SequencedRecord
	tags       map[uint64]uint64
	epoch      uint64
	late       [][]byte // batches that are still on their way
	first      uint64
	token      string
	clock      uint64
	generation int
	restores   int // each ends all sessions
	changed    chan struct{}

	fates    []fate // of the next requests and batches
	delays   []fate // of the next batches that would otherwise be appended
	met      map[fate]int
	appended []uint64            // the numbers of the records that requests have brought
	singles  int                 // acknowledged appends outside sessions
	onBatch  func(*s2.ReadBatch) // just before a session delivers it

	readRefusal s2.Code // answers all reads until readableAt
	readableAt  time.Time

	damage     damage
	batchReads []batchRead // the reads outside sessions
}

type fate string

const (
	succeeds    fate = "succeeds"
	isRefused   fate = "is refused"
	failsBefore fate = "fails without effect"
	failsAfter  fate = "loses its answer"
	isSilent    fate = "is never answered"
	crashes     fate = "ends its epoch, and is late"
	isLate      fate = "fails, and arrives later"
)

func newOneStream(c *steptest.Case) *oneStream {
	return &oneStream{
		Case: c, latency: steptest.Pick(c, "latency", time.Millisecond, 70*time.Millisecond), via: steptest.Pick(c, "via", "", "proxy", via.Value),
		hangsAtEnd: c.Below("hangs at the end", 4) == 3,
		generation: 1, epoch: 1, tags: map[uint64]uint64{}, changed: make(chan struct{}), met: map[fate]int{}, onBatch: func(*s2.ReadBatch) {},
	}
}

func (s *oneStream) connect(options ...client.Option) *client.Stream {
	c, err := client.New("model", append(options, client.Over(s), client.Patience(math.MaxInt64))...)
	if err != nil {
		s.Fatal(err)
	}
	return c.Stream(basin, "s")
}

func (s *oneStream) drawFates() {
	s.fates = nil
	for range steptest.Pick(s.Case, "fates", 0, 1, 2, 4) {
		s.fates = append(s.fates, steptest.Pick(s.Case, "fate", succeeds, failsBefore, failsAfter, succeeds, isRefused, isSilent))
	}
}

// refuseReads begins a failure that a client's retries do not hide: it is either final or long.
func (s *oneStream) refuseReads() {
	s.readRefusal, s.readableAt = s2.CodePermissionDenied, time.Now().Add(time.Second)
	if s.Below("by an outage", 3) == 2 {
		s.readRefusal, s.readableAt = s2.CodeUnavailable, time.Now().Add(6*time.Second)
	}
}

func (s *oneStream) tail() (tail s2.Position) {
	if n := len(s.records); n > 0 {
		tail = s2.Position{SeqNum: uint64(n), Timestamp: s.records[n-1].Timestamp}
	}
	return tail
}

func (s *oneStream) store(r s2.Record) {
	s.records = append(s.records, s2.SequencedRecord{Position: s2.Position{SeqNum: s.tail().SeqNum, Timestamp: s.clock}, Record: r})
	s.wake()
}

func (s *oneStream) wake() {
	close(s.changed)
	s.changed = make(chan struct{})
}

// attempt gives an effect the next fate.
func (s *oneStream) attempt(ctx context.Context, effect func() ([]byte, error)) (body []byte, err error) {
	if err = retry.Sleep(ctx, s.latency); err != nil {
		return nil, err
	}
	next := succeeds
	s.Locked(func() {
		if len(s.fates) > 0 {
			next, s.fates = s.fates[0], s.fates[1:]
		}
		s.met[next]++
		if next != isRefused && next != failsBefore {
			body, err = effect()
		}
	})
	switch next {
	case succeeds:
		return body, err
	case isRefused:
		return nil, s2.Errorf(s2.CodeHotServer, "refused")
	case isSilent:
		<-ctx.Done()
	case failsBefore, failsAfter, crashes, isLate:
	}
	return nil, s2.Errorf(s2.CodeUnavailable, "failed")
}

// delay takes a batch instead of append if its fate is to arrive after its request has failed.
func (s *oneStream) delay(batch []byte) error {
	if len(s.delays) == 0 {
		return nil
	}
	next := s.delays[0]
	s.delays = s.delays[1:]
	if next == succeeds {
		return nil
	}
	s.met[next]++
	s.late = append(s.late, batch)
	if next == crashes {
		s.epoch++
	}
	return s2.Errorf(s2.CodeUnavailable, "failed")
}

// deliverLate lets the batches arrive that delay has taken.
func (s *oneStream) deliverLate() {
	for _, batch := range s.late {
		_, _ = s.appendNow(batch) // Nobody waits for the answer.
	}
	s.late = nil
}

// RoundTrip answers as a server would.
func (s *oneStream) RoundTrip(r *http.Request) (*http.Response, error) {
	s.Trace(r.Method + " " + r.URL.RequestURI())
	w, media, status := httptest.NewRecorder(), s2.Protobuf, http.StatusOK
	isSession := r.Header.Get("Content-Type") == s2.Session.ContentType()
	var session func(io.Writer) error
	body, err := s.attempt(r.Context(), func() ([]byte, error) {
		restores := s.restores
		w.Header().Set(s2.GenerationHeader, fmt.Sprint(s.generation))
		switch {
		case strings.HasSuffix(r.URL.Path, "/tail"):
			media = s2.JSON
			return json.Marshal(s2.Tail{Tail: s.tail()})
		case r.Method == http.MethodPost && isSession:
			media, session = s2.Session, func(to io.Writer) error { return s.takeBatches(r, to) }
			return nil, nil
		case r.Method == http.MethodPost:
			batch, _ := io.ReadAll(r.Body) // It is in memory.
			return s.append(batch)
		case time.Now().Before(s.readableAt):
			return nil, s2.Errorf(s.readRefusal, "no reads")
		case !slices.Contains([]string{"", fmt.Sprint(s.generation)}, r.Header.Get(s2.GenerationHeader)):
			return nil, s2.Errorf(s2.CodeBadHeader, "another generation")
		}
		ask, err := s2.ParseRead(r.URL.Query())
		if ask.Tags {
			w.Header().Set(s2.EpochHeader, fmt.Sprint(s.epoch))
		}
		if err == nil {
			ask.Start, err = ask.Begin(s.tail(), nil)
		}
		ask.Count = cmp.Or(ask.Count, new(uint64(math.MaxUint64)))
		if err != nil || isSession {
			media, session = s2.Session, func(to io.Writer) error { return s.sendBatches(r.Context(), &ask, restores, to) }
			return nil, err
		}
		if err := s.refuseDamaged(&ask); err != nil {
			return nil, err
		}
		return s.nextBatch(&ask).Encode(s2.Encoding{Media: media}), nil
	})
	if r.Method == http.MethodGet && !isSession {
		s.Locked(func() { s.batchReads = append(s.batchReads, batchRead{r.FormValue("seq_num"), s.generation, err}) })
	}
	if r.Context().Err() != nil && r.Method == http.MethodGet {
		return nil, r.Context().Err()
	} else if err != nil {
		status, body = s2.EncodeError(err)
	} else if r.Method == http.MethodPost && !isSession {
		s.Locked(func() { s.singles++ })
	}
	w.Header().Set("Content-Type", media.ContentType())
	w.Header().Set("Via", s.via)
	w.WriteHeader(status)
	w.Body.Write(body)
	answer := w.Result()
	if err == nil && isSession {
		from, to := io.Pipe()
		answer.Body = from
		go func() { _ = to.CloseWithError(session(to)) }()
	}
	return answer, nil
}

func (s *oneStream) append(batch []byte) ([]byte, error) {
	if err := s.delay(batch); err != nil {
		return nil, err
	}
	return s.appendNow(batch)
}

func (s *oneStream) appendNow(batch []byte) ([]byte, error) {
	in, err := s2.DecodeAppendInput(batch, s2.Encoding{Media: s2.Protobuf})
	start := s.tail()
	switch {
	case err != nil:
		return nil, err
	case in.FencingToken != nil && *in.FencingToken != s.token:
		return nil, &s2.FencingTokenMismatch{}
	case in.MatchSeqNum != nil && *in.MatchSeqNum != start.SeqNum, in.Epoch != 0 && in.Epoch != s.epoch:
		return nil, &s2.SeqNumMismatch{Next: start.SeqNum}
	}
	s.tags[start.SeqNum] = in.Tag
	for _, r := range in.Records {
		s.appended = append(s.appended, s.tail().SeqNum)
		s.store(r.Record)
	}
	return (&s2.AppendAck{Start: start, End: s.tail(), Tail: s.tail()}).Encode(s2.Encoding{Media: s2.Protobuf}), nil
}

func (s *oneStream) takeBatches(r *http.Request, to io.Writer) error {
	for {
		f, err := s2.ReadFrame(r.Body, nil)
		if err != nil && s.hangsAtEnd {
			<-r.Context().Done()
			return r.Context().Err()
		} else if err != nil {
			return err
		}
		ack, err := s.attempt(r.Context(), func() ([]byte, error) { return s.append(f.Body) })
		if err != nil {
			return errorOf(to.Write(s2.EncodeEnd(err)))
		}
		if err := writeFrame(to, ack); err != nil {
			return err
		}
	}
}

func writeFrame(to io.Writer, message []byte) error {
	frame, err := s2.EncodeFrame(message, s2.NoCompression, false)
	return cmp.Or(err, errorOf(to.Write(frame)))
}

// nextBatch takes up to two records off a read.
func (s *oneStream) nextBatch(ask *s2.Read) *s2.ReadBatch {
	b := &s2.ReadBatch{}
	if ask.Tags {
		b.Tags = s.tags
	}
	for ask.Start = max(ask.Start, s.first); ask.Start < s.tail().SeqNum && *ask.Count > 0 && len(b.Records) < 2; ask.Start++ {
		if s.damage.affects(ask.Start) {
			break
		}
		b.Records = append(b.Records, s.records[ask.Start])
		*ask.Count--
	}
	if ask.Start == s.tail().SeqNum {
		b.Tail = new(s.tail())
	}
	return b
}

func (s *oneStream) sendBatches(ctx context.Context, ask *s2.Read, restores int, to io.Writer) error {
	for *ask.Count > 0 {
		var b *s2.ReadBatch
		var changed chan struct{}
		message, err := s.attempt(ctx, func() ([]byte, error) {
			if s.restores != restores {
				return nil, io.ErrUnexpectedEOF
			}
			if err := s.refuseDamaged(ask); err != nil {
				return nil, err
			}
			b, changed = s.nextBatch(ask), s.changed
			return b.Encode(s2.Encoding{Media: s2.Protobuf}), nil
		})
		if err == nil {
			s.Locked(func() { s.onBatch(b) })
			err = writeFrame(to, message)
		}
		switch {
		case errors.Is(err, errMissing):
			return errorOf(to.Write(s2.EncodeEnd(err)))
		case err != nil, b.Tail != nil && *ask.Wait == 0:
			return err
		case b.Tail == nil:
			continue
		}
		select {
		case <-changed:
		case <-ctx.Done():
		case <-time.After(15 * time.Second):
		}
	}
	return nil
}
