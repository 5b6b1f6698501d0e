package api_test

import (
	"errors"
	"fmt"
	"io"
	"net/http"
	"slices"
	"strconv"
	"strings"
	"time"

	"nova/internal/testkit/steptest"
	"nova/prod/access/tenant"
	"nova/prod/api"
	"nova/prod/s2"
)

// highRate lets uploads that fill an HTTP/2 window pass within the patience of their clients.
const highRate = 256 << 10

func (s *seed) drawLimits() api.TenantLimits {
	switch steptest.Pick(s.Case, "limits", "none", "high", "low", "none") {
	case "none":
		return api.TenantLimits{}
	case "high":
		return api.TenantLimits{BytesPerSecond: highRate}
	}
	return api.TenantLimits{
		OpenRequests: steptest.Pick[int64](s.Case, "open requests", 1, 2, 0), BytesPerSecond: steptest.Pick[int64](s.Case, "rate", 50, 8, 2000),
	}
}

func (c *call) isRefusedBy(limit tenant.Limit) bool {
	return s2.HasCode(c.err, s2.CodeRateLimited) && strings.Contains(c.err.Error(), string(limit)+"=")
}

// list sends a request whose kind depends on its token. Only its admission is judged.
func (s *seed) list() {
	c := s.newCall("GET")
	c.URL.Path, c.mistaken = steptest.Pick(s.Case, "of", "/v1/streams", "/v1/basins"), false
	c.Header.Del(s2.GenerationHeader)
	c.judge = func([]s2.SequencedRecord) error { return nil }
	if c.token != "" && s.either("may only read") {
		c.kind = tenant.OfReader
		c.Header.Set("Authorization", "Bearer "+c.token+readOnlySuffix)
	}
	s.send(c, func(*http.Response, []byte) error { return nil })
}

// checkPlaces requires that a refusal by open-requests has as many requests of its own kind beside it.
func (s *seed) checkPlaces(c *call) error {
	if !c.isRefusedBy(tenant.OpenRequests) || c.disturbed || c.moves > 0 { // An earlier try may still be open.
		return nil
	}
	var beside int64
	for _, other := range s.calls {
		sameKind := other != c && other.limited && other.kind == c.kind
		unanswered := other.err != nil && !errors.As(other.err, new(*s2.Error)) // The server may not know that it has left.
		mayBeOpen := unanswered || other.disturbed || other.ended.Add(7*time.Second).After(c.began)
		if sameKind && mayBeOpen && !other.began.After(c.ended) {
			beside += int64(1 + other.moves)
		}
	}
	if beside < s.limits.OpenRequests {
		return fmt.Errorf("it is refused beside %d requests of its kind", beside)
	}
	return nil
}

// checkRate judges how the rate has treated a writer. Lines are refused whole or not at all. A refusal is held until
// the next try can pass, or for two seconds, and an accepted batch is never held.
func (w *writer) checkRate(stored int) error {
	refused, lines := w.isRefusedBy(tenant.BytesPerSecond), w.media == s2.Text || w.media == s2.Lines
	if (refused || w.lacksWindow()) && lines && stored > 0 {
		return fmt.Errorf("it is refused after %d lines", stored)
	}
	if w.disturbed || w.moves > 0 || w.left {
		return nil
	}
	waited := w.ended.Sub(w.began) - w.sending
	switch {
	case lines && !w.revoked.IsZero() && w.ended.Sub(w.revoked) > w.sending+3*time.Second:
		return errors.New("it outlives its token")
	case lines && w.limited && !refused, w.seed.mayFillWindow && w.followsUploads():
	case !w.limited && w.err == nil && waited > 10*time.Millisecond+8*w.seed.store.Latency:
		return fmt.Errorf("it has no limit, and has waited for %v", waited)
	case waited > 2500*time.Millisecond || (w.err == nil && waited > 400*time.Millisecond):
		return fmt.Errorf("it has waited for %v", waited)
	}
	if ms, _ := strconv.Atoi(w.retryAfterMs); refused && ms > 1 && w.ended.Sub(w.began) < 2*time.Second {
		return fmt.Errorf("its refusal is not held, although it must wait for %d ms more", ms)
	}
	return nil
}

// crowd has several clients of the tenant share an HTTP/2 connection. Each sends a record and pauses. It then sends
// another or, once in a case, more than its window holds. A client without limits follows on the same connection.
func (s *seed) crowd() {
	server, clients := steptest.Pick(s.Case, "server", "a", "b"), steptest.Pick(s.Case, "clients", 6, 1, 7, 4)
	sizes, idle := []int{min(10*int(s.limits.BytesPerSecond), 16<<10), 1}, steptest.Pick(s.Case, "pause", 4*time.Second, 500*time.Millisecond)
	media, hasLength := s2.Text, false
	if s.limits.BytesPerSecond == highRate && s.uploadsAt.IsZero() && s.either("uploads") {
		s.uploadsAt, sizes = time.Now(), append([]int{1}, slices.Repeat([]int{32 << 10}, 22)...)
		media, hasLength = steptest.Pick(s.Case, "media", s2.Text, s2.Session, s2.Text), s.either("with a length")
		idle = 500 * time.Millisecond
		s.mayFillWindow = media == s2.Text && !hasLength && clients > 4
	}
	for i := range clients {
		w := s.newMember(server, s.token, media, idle, sizes...)
		if hasLength {
			late := time.Duration(i) * 60 * time.Millisecond // The rate would admit only four at once.
			w.ContentLength, w.Body, w.pause = int64(w.size), io.NopCloser(io.MultiReader(pause(late), w)), idle-late
		}
		s.send(w.call, w.take)
	}
	w := s.newMember(server, "", s2.Text, idle+10*time.Millisecond, 1, 16<<10)
	s.send(w.call, w.take)
}

// newMember returns a writer that pauses only after its first record.
func (s *seed) newMember(server, token string, media s2.Media, pause time.Duration, sizes ...int) *writer {
	w := s.newWriter(media)
	w.URL.Host, w.Host, w.version, w.token, w.limited, w.repeatable = server, server, 1, token, token != "", false
	w.Header.Set("Authorization", "Bearer "+token)
	if s.key != nil {
		w.Header.Set(s2.EncryptionKeyHeader, s.key.Base64())
	}
	w.Header.Del(s2.GenerationHeader)
	w.mistaken = false
	var parts [][]byte
	for i, size := range sizes {
		line := fmt.Sprint(w.prefix, i) + strings.Repeat("x", size)
		part := []byte(line + "\n")
		if media == s2.Session {
			part = s.frame(batch(line).EncodeProto())
		}
		w.sent, parts, w.size = append(w.sent, line), append(parts, part), w.size+len(part)
	}
	w.parts, w.pause, w.sending = [][]byte{parts[0], slices.Concat(parts[1:]...)}, pause, pause
	w.Body, w.ContentLength = io.NopCloser(w), -1
	return w
}

// checkPace requires that a long body keeps its tenant's rate, and waits only for what the tenant has sent.
func (w *writer) checkPace(stored []s2.SequencedRecord) error {
	if !w.limited || w.disturbed || w.moves > 0 || w.err != nil || len(stored) == 0 {
		return nil
	}
	took, rate, charged := w.ended.Sub(w.began), float64(w.seed.limits.BytesPerSecond), 0
	for _, other := range w.seed.writers {
		if other.limited && !other.began.After(w.ended) {
			charged += (1 + other.moves) * (other.size + 64*len(other.sent))
			if other.isRefusedBy(tenant.BytesPerSecond) || other.left { // It may have reserved the turn of a largest batch.
				charged += 1 << 20
			}
		}
	}
	const readAtOnce = 256 << 10
	switch last := time.UnixMilli(int64(stored[len(stored)-1].Timestamp)); {
	case w.size > 700<<10 && float64(w.size-readAtOnce) > rate*((took-w.sending).Seconds()+1):
		return errors.New("it exceeds its tenant's rate")
	case (took - w.sending).Seconds() > 1+float64(charged)/rate:
		return fmt.Errorf("it waits for longer than the tenant's %d bytes take", charged)
	case !w.seed.mayFillWindow && w.ended.Sub(last) > w.sending+400*time.Millisecond:
		return errors.New("it waits after its last record")
	}
	return nil
}

func (w *writer) followsUploads() bool {
	return !w.seed.uploadsAt.IsZero() && !w.ended.Before(w.seed.uploadsAt)
}

func (w *writer) lacksWindow() bool {
	return s2.HasCode(w.err, s2.CodeRateLimited) && strings.Contains(w.err.Error(), "HTTP/2 connection")
}

// checkWindow requires that a refusal for a full connection has four bodies beside it that may have bytes queued.
func (w *writer) checkWindow() error {
	if !w.lacksWindow() || w.disturbed || w.moves > 0 {
		return nil
	}
	beside := 0
	for _, other := range w.seed.writers {
		isOpen := !other.began.After(w.answered) && (!other.lacksWindow() || other.moves > 0) && (other.err != nil || !other.ended.Before(w.began))
		isIdle := w.seed.limits.BytesPerSecond == highRate && !w.followsUploads() && !other.disturbed && other.ContentLength < 0 &&
			w.began.Sub(other.began) > time.Second && w.answered.Sub(other.began) < other.pause
		if other != w && other.limited && isOpen && !isIdle {
			beside += 1 + other.moves
		}
	}
	if beside < 4 {
		return fmt.Errorf("it is refused beside %d busy bodies", beside)
	}
	return nil
}

func (s *seed) sampleMemory() {
	for _, v := range s.servers {
		if m := v.config.Memory; m.Bodies.UsedBytes()+m.Requests.UsedBytes()+m.ForwardedBodies.UsedBytes()+m.ForwardedRequests.UsedBytes() > 0 {
			s.lentAt = append(s.lentAt, time.Now())
		}
	}
}

// checkHeldRefusals requires that refusals are not all that is open while memory is lent.
func (s *seed) checkHeldRefusals() {
	for _, at := range s.lentAt {
		mayHold := func(w *writer) bool {
			if w.isRefusedBy(tenant.BytesPerSecond) && !w.disturbed && w.moves == 0 {
				return !at.Before(w.began) && at.Sub(w.began) < w.sending+300*time.Millisecond
			}
			unanswered := w.err != nil && !errors.As(w.err, new(*s2.Error))
			return !at.Before(w.began) && (unanswered || w.disturbed || at.Sub(w.ended) < time.Second)
		}
		if s.impaired.IsZero() && !slices.ContainsFunc(s.writers, mayHold) {
			s.Error("a refusal that is held back must hold no memory")
		}
	}
}

// checkStops requires that no wait for the rate keeps a leader from stopping.
func (w *writer) checkStops() error {
	for _, at := range w.seed.servers[0].stops {
		if w.seed.isCalm && w.URL.Host == "a" && w.began.Before(at) && w.ended.Sub(at) > w.sending+5*time.Second {
			return errors.New("it outlives its server")
		}
	}
	return nil
}
