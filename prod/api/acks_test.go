package api

import (
	"bytes"
	"context"
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"nova/prod/s2"
)

func TestAStalledBatchDelaysNoEarlierAcknowledgement(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		onTheirWay, began := make(chan *pending, 10), time.Now()
		for _, stored := range []time.Duration{1, 1, 1, 60, 60, 61} {
			at := began.Add(stored * time.Second)
			onTheirWay <- &pending{
				promise:      func(context.Context) (s2.AppendAck, error) { time.Sleep(time.Until(at)); return s2.AppendAck{}, nil },
				acknowledged: func() bool { return !time.Now().Before(at) },
			}
		}
		time.AfterFunc(time.Hour, func() { onTheirWay <- &pending{err: io.ErrUnexpectedEOF} })
		var writes []string
		limited := newHandler(Config{Service: struct{ Service }{}}).sendAcks(t.Context(), httptest.NewRequestWithContext(t.Context(), http.MethodPost, "/", nil), onTheirWay, func(b []byte) error {
			n := 0
			for frames := bytes.NewReader(b); frames.Len() > 0; n++ {
				if _, err := s2.ReadFrame(frames, nil); err != nil {
					t.Fatal(err)
				}
			}
			writes = append(writes, fmt.Sprint(n, " after ", time.Since(began)))
			return nil
		})
		if got, want := strings.Join(writes, ", "), "3 after 1s, 2 after 1m0s, 1 after 1m1s, 1 after 1h0m0s"; got != want || limited != nil {
			t.Errorf("frames: %s, and %v\nwant:   %s", got, limited, want)
		}
	})
}
