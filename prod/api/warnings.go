package api

import (
	"context"
	"encoding/json"
	"errors"
	"math"
	"net/http"
	"reflect"
	"time"

	"nova/prod/api/encrypt"
	"nova/prod/s2"
)

// The values of s2.WarningHeader. They quote no name, because a header cannot carry every text.
const (
	configIgnored = "S2-Stream-Config is ignored: the token may neither append to this stream nor create it"
	otherKey      = "the stream's last record was encrypted with another key: " +
		"a read stops at the first record that its key does not fit"
)

// logWarningsEvery is how often the log repeats a warning about clients. S2's clients do not show warnings.
const logWarningsEvery = 10 * time.Minute

// warnOfIgnored warns of the headers that have no effect on the stream that a request has opened.
func (h *handler) warnOfIgnored(w http.ResponseWriter, q *request, s Stream) {
	at := q.At
	if q.configIgnored {
		w.Header().Add(s2.WarningHeader, configIgnored)
	}
	if warning := otherConfig(q.NewConfig, s); warning != "" {
		w.Header().Add(s2.WarningHeader, warning)
		h.lateConfig.Do(func() { h.Log.Warn("a client's "+warning, "basin", at.Basin, "stream", at.Stream) })
	}
}

// otherConfig returns a warning if a stream is not as the request's S2-Stream-Config wants it, as when
// a reader has created it first.
func otherConfig(wanted s2.StreamConfig, s Stream) string {
	if wanted == (s2.StreamConfig{}) {
		return ""
	}
	has := s.Config()
	if has == (s2.StreamConfig{}) || reflect.DeepEqual(wanted.Over(has), has) {
		return ""
	}
	text, _ := json.Marshal(has) // This type cannot fail.
	return "S2-Stream-Config is ignored, because the stream exists: PATCH (nova stream set) changes its configuration, which is " + string(text)
}

// The search for a stream's last encrypted record ends after so many commands, or so much time.
const keyTestRecords, keyTestWithin = 8, 5 * time.Second

// hasOtherKey reports whether a request's key is known not to fit the last record below a tail.
// That costs a read, so only an append without records asks.
func hasOtherKey(r *http.Request, at Address, s Stream, tail uint64) (other bool) {
	encryption, err := encryptionOf(r, at, s)
	if encryption == nil {
		return false
	}
	ctx, cancel := context.WithTimeout(r.Context(), keyTestWithin)
	defer cancel()
	isCommand := true
	for back := uint64(1); back <= min(tail, keyTestRecords) && isCommand && err == nil; back++ {
		s.Expect(1, math.MaxUint64)
		isCommand = false
		_, _, err = s.Read(ctx, tail-back, func(last s2.RawRecord) bool {
			_, isCommand = last.Command()
			_, failed := encryption.Decrypt(last)
			other = errors.Is(failed, encrypt.ErrWrongKey)
			return false
		})
	}
	return other
}
