package demo

import (
	"errors"
	"testing"
	"testing/synctest"
	"time"

	"nova/core/serve"
	"nova/prod/star/records"
)

func TestOnlyADefiniteAnswerFailsARead(t *testing.T) {
	for name, c := range map[string]struct {
		err    error
		lasts  time.Duration
		passes bool
	}{
		"an unanswered fetch": {records.ReasonError(serve.Undecided), time.Minute, true},
		"an unanswered plan":  {errors.New("the store does not answer"), time.Minute, true},
		"no answer for good":  {records.ReasonError(serve.Undecided), time.Hour, false},
		"a missing object":    {records.ReasonError(serve.Missing), time.Millisecond, false},
		"a damaged chunk":     {records.ErrChunk, time.Millisecond, false},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				began, records := time.Now(), uint64(0)
				next, err := readPatiently(t.Context(), 0, func(from uint64) (uint64, error) {
					if time.Since(began) < c.lasts {
						records += 4 - from
						return 4, c.err
					}
					records += 10 - from
					return 10, nil
				})
				if c.passes && (err != nil || next != 10 || records != 10) || !c.passes && !errors.Is(err, c.err) {
					t.Errorf("read %d records, to %d: %v", records, next, err)
				}
			})
		})
	}
}
