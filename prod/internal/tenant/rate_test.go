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

func TestSmallBatchesGetATenthOfTheRateAndAreCharged(t *testing.T) {
	all := Accounts{Limits: Limits{BytesPerSecond: 10_000}}
	all.Append(alice, Batch{Bytes: 1_000_000}, 0)
	if all.Append(alice, Batch{Bytes: 1001}, 0) == nil {
		t.Error("a batch above a tenth of the rate passes as small")
	}
	passed := 0
	for now := range 10 * second {
		if all.Append(alice, Batch{Bytes: 100}, now) == nil {
			passed += 100
		}
	}
	refusal := all.Append(alice, Batch{Bytes: 5000}, 10*second)
	if want := 89*second + core.Ms(passed/10); passed < 10_900 || passed > 11_100 || refusal == nil || refusal.RetryIn != want+1 {
		t.Errorf("%d bytes have passed in ten seconds, and then comes %+v", passed, refusal)
	}
}

func TestATurnThatNobodyTakesCostsNothing(t *testing.T) {
	all := Accounts{Limits: Limits{BytesPerSecond: 100_000}}
	all.Append(alice, Batch{Bytes: 200_000}, 0)
	refusal := all.Append(alice, Batch{Stream: 1, Bytes: 1_000_000}, 0)
	if all.Append(alice, Batch{Stream: 2, Bytes: 50_000}, refusal.RetryIn) == nil {
		t.Error("another stream takes the turn")
	}
	if late := all.Append(alice, Batch{Stream: 2, Bytes: 50_000}, refusal.RetryIn+turnLasts+1); late != nil {
		t.Errorf("after the turn: %+v", late)
	}
}

func TestASmallTurnAdmitsNoLargeBatchAndTurnsAreBounded(t *testing.T) {
	all := Accounts{Limits: Limits{BytesPerSecond: 100_000}}
	all.Append(alice, Batch{Bytes: 200_000}, 0)
	for range 1000 {
		all.Append(alice, Batch{Bytes: 1000}, 0)
	}
	if turns := len(all.byID[alice].turns); turns != maxTurns || all.Append(alice, Batch{Bytes: 1_000_000}, 1200) == nil {
		t.Errorf("there are %d turns, or a large batch takes one", turns)
	}
}

func TestABatchOfUnknownLengthIsRefusedUnreadOnlyInAFlood(t *testing.T) {
	all := Accounts{Limits: Limits{BytesPerSecond: 1000}}
	all.Append(alice, Batch{Bytes: 1_000_000}, 0)
	for i := range 2 * quickRefusals {
		if refusal := all.CheckRate(alice, 0, -1, 0); (refusal != nil) != (i >= quickRefusals) {
			t.Fatalf("after %d refusals: %+v", i, refusal)
		}
		all.Append(alice, Batch{Bytes: 1_000_000}, 0)
	}
}

func TestShortBodiesCannotPassTheRateByTheirFirstLine(t *testing.T) {
	all := Accounts{Limits: Limits{BytesPerSecond: 1 << 20}}
	var total int64
	for now := range 10 * second {
		body := &Body{Length: 16_000, Short: true}
		if all.Append(alice, Batch{Bytes: 10, Of: body}, now) == nil && !body.MustWait() {
			all.Append(alice, Batch{Bytes: 15_990, Of: body}, now)
			total += 16_000
		}
	}
	if total < 10<<20 || total > 12<<20 {
		t.Errorf("%d bytes have passed in ten seconds", total)
	}
}

func TestBodiesWithoutADebtKeepNoneOut(t *testing.T) {
	for _, rate := range []int64{0, 1 << 20} {
		all := Accounts{Limits: Limits{BytesPerSecond: rate}}
		for i := range 2 * maxWaiting {
			body := &Body{}
			if refusal := all.Append(alice, Batch{Bytes: 10, Of: body}, 0); refusal != nil || all.BeginWait(alice, body, 0) != 0 {
				t.Fatalf("at the rate %d, body %d waits or gets %+v", rate, i, refusal)
			}
		}
	}
}
