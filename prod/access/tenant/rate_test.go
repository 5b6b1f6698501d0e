package tenant

import (
	"slices"
	"testing"

	"pgregory.net/rapid"

	"nova/core"
)

// sender is a client with endless batches of one size.
type sender struct {
	batch  Batch
	pause  core.Ms // between two batches
	due    core.Ms
	tries  int // of its present batch
	waits  bool
	passed int
}

// Producers try three times, and pause as S2's clients do. They share the example's rate with lines and a chat.
func TestConcurrentProducersNeverUseUpTheirTries(t *testing.T) {
	const rate, length = 1 << 20, 2 * minute
	rapid.Check(t, func(t *rapid.T) {
		all := Accounts{Limits: Limits{BytesPerSecond: rate}}
		chat := &sender{batch: Batch{Stream: 100, Bytes: 200}, pause: 50}
		lines := &sender{batch: Batch{Stream: 101, Bytes: 32 << 10, Of: &Body{Length: 1 << 40}}}
		senders := []*sender{lines, chat}
		for i := range rapid.Uint64Range(1, 4).Draw(t, "producers") {
			bytes := rapid.SampledFrom([]int64{rate, rate / 3, 20 << 10}).Draw(t, "bytes")
			senders = append(senders, &sender{batch: Batch{Stream: i, Bytes: bytes}, due: core.Ms(rapid.IntRange(1, 3000).Draw(t, "start"))})
		}
		var total int64
		for {
			s := slices.MinFunc(senders, func(a, b *sender) int { return int(a.due - b.due) })
			now := s.due
			if now > length {
				break
			}
			if s.waits {
				all.EndWait(alice)
			}
			if refusal := all.Append(alice, s.batch, now); refusal != nil {
				s.tries++
				if s.tries == 3 || s == chat || s == lines {
					t.Fatalf("at %d ms, %+v gets %+v", now, s, refusal)
				}
				s.due += min(refusal.RetryIn, LongestHold) + core.Ms(rapid.IntRange(100, 200).Draw(t, "backoff")*s.tries)
				continue
			}
			if total > rate*int64(now+second)/1000+2*largestBatch {
				t.Fatalf("a batch passes after %d bytes in %d ms", total, now)
			}
			total, s.tries, s.passed, s.due = total+s.batch.Bytes, 0, s.passed+1, now+s.pause+1
			var wait core.Ms
			if s == lines && s.batch.Of.MustWait() {
				wait = all.BeginWait(alice, s.batch.Of, now)
			}
			s.waits, s.due = wait > 0, s.due+wait
		}
		if total < rate*int64(length/second)*9/10 || int64(lines.passed)*lines.batch.Bytes < total/20 {
			t.Errorf("%d bytes have passed, with %d batches of lines", total, lines.passed)
		}
	})
}
