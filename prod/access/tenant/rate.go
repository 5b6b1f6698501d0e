package tenant

import (
	"math"
	"slices"

	"nova/core"
)

// A tenant is in debt while its bytes are more than a second's worth ahead of its rate. Its batches are
// refused then. S2's clients try three times and send again after a timeout, so a refusal may be held back,
// but an accepted batch may not. Three kinds of batch pass during a debt, and all are charged:
//
//   - One whose turn has come. A refusal charges its batch ahead, and reserves the time at which the debt
//     so far is paid. Otherwise one producer would win each race, and the others would use up their tries.
//   - A small one, up to a tenth of the rate, so that an upload does not stall a chat.
//   - A later batch of a body of lines, whose sender could not resume. The body waits between portions instead.

// LongestHold is how long a refusal is held back at most. S2's clients give up after five seconds.
const LongestHold = 2 * second

const (
	// A turn is reserved at most farthestTurn ahead, which is when a client makes its third try. It is
	// kept for turnLasts, since clients pause before they try again.
	farthestTurn, turnLasts = 5 * second, 3 * second
	maxTurns                = 32
	// turnSlack is by how much a batch may exceed its turn, whose size can be an estimate.
	turnSlack = 64 << 10

	largestBatch = 1 << 20
	// A small batch has at most largestSmall bytes, and at most the rate divided by smallPart.
	largestSmall, smallPart = 16 << 10, 10
	// A portion is the rate divided by portionPart.
	portionPart = 4
	// maxWaiting bodies of lines keep further ones out, because each holds memory.
	maxWaiting = 4
)

// Batch is what the limits need to know of one.
type Batch struct {
	Stream    uint64 // a hash of its address
	Bytes     int64
	MakesRoom bool  // it passes the limit on stored bytes
	Of        *Body // nil unless it is made of lines
}

// Body is a body of lines. Its first batch is charged for the whole first portion, as far as Length announces
// that. Otherwise a long body could pass as a small batch.
type Body struct {
	Length int64 // 0: unknown
	Short  bool  // it holds little memory

	begun            bool
	prepaid, portion int64 // what is left of them
}

// MustWait reports whether BeginWait is due before more of the body is read.
func (b *Body) MustWait() bool { return b.portion <= 0 }

// turn is the reservation of a refused batch. Any batch of the stream may take it, once the refusal is sent.
type turn struct {
	stream        uint64
	bytes         int64
	at, heldUntil core.Ms
}

// debt returns how long the tenant's debt lasts, after it has taken back the turns that nobody came for.
func (all *Accounts) debt(a *account) core.Ms {
	a.turns = slices.DeleteFunc(a.turns, func(t turn) bool {
		missed := a.used > t.at+turnLasts
		if missed {
			a.bytes.level -= float64(t.bytes)
		}
		return missed
	})
	if len(a.turns) == 0 {
		a.turns = nil
	}
	return a.bytes.wait(a.used, all.Limits.BytesPerSecond, second)
}

// pass is why a batch need not be refused. The zero value says that there is no debt.
type pass struct {
	small, inTurn bool
	turn          int // its index
}

// admit decides on a batch. One that may pass is not charged yet.
func (all *Accounts) admit(a *account, stream uint64, bytes int64) (pass, *Refusal) {
	now, wait, smallRate := a.used, all.debt(a), all.Limits.BytesPerSecond/smallPart
	isSmall := func(n int64) bool { return n <= min(smallRate, largestSmall) }
	smallWait := a.small.wait(now, smallRate, second)
	index := slices.IndexFunc(a.turns, func(t turn) bool {
		wastes := isSmall(bytes) && !isSmall(t.bytes)
		return t.stream == stream && t.heldUntil <= now && bytes <= t.bytes+turnSlack && !wastes
	})
	switch {
	case index >= 0 && a.turns[index].at <= now:
		return pass{inTurn: true, turn: index}, nil
	case wait == 0:
		return pass{}, nil
	case isSmall(bytes) && smallWait == 0:
		return pass{small: true}, nil
	case index >= 0:
		wait = a.turns[index].at - now
		a.turns[index].heldUntil = now + min(wait, LongestHold)
	case wait <= farthestTurn && len(a.turns) < maxTurns:
		a.turns = append(a.turns, turn{stream, bytes, now + wait, now + min(wait, LongestHold)})
		a.bytes.level += float64(bytes)
	case isSmall(bytes):
		wait = min(wait, smallWait)
	}
	return pass{}, all.refuse(a, BytesPerSecond, wait)
}

// CheckRate refuses a batch before it is read and decoded, by the length of its request. A negative length is
// unknown. Such a batch may be small, so it is refused only if the tenant's clients do not pause.
func (all *Accounts) CheckRate(id ID, stream uint64, length int64, now core.Ms) *Refusal {
	a := all.touch(id, now)
	if length < 0 && !a.isInsistent() {
		return nil
	}
	if length < 0 || length > largestBatch {
		length = largestBatch
	}
	_, refusal := all.admit(a, stream, length)
	return refusal
}

// charge counts bytes for the rate, unless they are refused.
func (all *Accounts) charge(a *account, stream uint64, bytes int64) *Refusal {
	by, refusal := all.admit(a, stream, bytes)
	switch {
	case refusal != nil:
		return refusal
	case by.inTurn:
		bytes -= a.turns[by.turn].bytes
		a.turns = slices.Delete(a.turns, by.turn, by.turn+1)
	case by.small:
		a.small.level += float64(bytes)
	}
	a.bytes.level += float64(bytes)
	return nil
}

// chargeBatch is charge for any batch. Of a body of lines, only the first can be refused.
func (all *Accounts) chargeBatch(a *account, b Batch) *Refusal {
	body := b.Of
	if body == nil {
		return all.charge(a, b.Stream, b.Bytes)
	}
	wait := all.debt(a)
	switch {
	case body.begun:
		a.bytes.level += float64(max(0, b.Bytes-body.prepaid))
	case a.waiting >= maxWaiting && !body.Short:
		return all.refuse(a, BytesPerSecond, max(wait, second))
	default:
		first := min(body.Length, all.portion(), largestBatch)
		if refusal := all.charge(a, b.Stream, max(first, b.Bytes)); refusal != nil {
			return refusal
		}
		body.begun, body.prepaid, body.portion = true, first, first
	}
	body.prepaid, body.portion = max(0, body.prepaid-b.Bytes), body.portion-b.Bytes
	return nil
}

func (all *Accounts) portion() int64 {
	if all.Limits.BytesPerSecond == 0 {
		return math.MaxInt64
	}
	return all.Limits.BytesPerSecond / portionPart
}

// MayWait reports whether a body may be longer than its first portion. Its length is negative if unknown.
func (all *Accounts) MayWait(length int64) bool {
	return all.Limits.BytesPerSecond > 0 && (length < 0 || length > min(all.portion(), largestBatch))
}

// BeginWait returns how long a body must wait before its next portion. Unless that is 0, it counts as
// waiting until EndWait. Its request is open meanwhile.
func (all *Accounts) BeginWait(id ID, body *Body, now core.Ms) core.Ms {
	a := all.touch(id, now)
	body.portion = all.portion()
	debt := all.debt(a)
	if debt > 0 {
		a.waiting++
	}
	return debt
}

// EndWait ends a wait that BeginWait has asked for.
func (all *Accounts) EndWait(id ID) { all.byID[id].waiting-- }
