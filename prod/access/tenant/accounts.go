package tenant

import (
	"container/list"
	"iter"
	"math"

	"nova/core"
)

const (
	second core.Ms = 1000
	minute         = 60 * second

	// maxIdle bounds the accounts without an open request. Each takes about 600 bytes beside its names and turns.
	maxIdle = 1 << 14
	// quickRefusals a second are not insistent.
	quickRefusals = 20
	// The log has a tenant's first refusal by each limit in a minute, up to loggedRefusals a minute in all.
	loggedRefusals = 10

	// A tenant that appends is measured so often: above half of its limit, and below.
	measureLarge, measureSmall = 10 * second, minute
	// One at its limit is measured without appending too, so that it finds the room that it has made. After
	// so long without a request, that happens only so often.
	dormantAfter, measureDormant = 60 * minute, 10 * minute
)

// Accounts has the counters of one server's tenants. The zero value has no limits. Times must not decrease.
//
// Invariant: a tenant with an open request has an account. Of the others, the maxIdle most recent keep theirs.
type Accounts struct {
	Limits Limits

	byID       map[ID]*account
	busy, idle list.List // of *account; idle has the least recently used first

	refused PerLimit // since the start
	logged  bucket
}

type account struct {
	id    ID
	place *list.Element
	open  [3]int64 // by Kind
	used  core.Ms

	bytes, streams, refusals bucket
	current, previous        Use // of the minute of used, and the one before

	small   bucket // the small batches that have passed during a debt
	turns   []turn // their bytes are part of bytes
	waiting int    // bodies of lines

	stored     int64 // the estimate
	unmeasured int64 // the part of it that was appended since the last measurement
	wanted     bool  // the tenant has appended or created since then
	measured   bool
	measuredAt core.Ms
}

// bucket is a level that drains at a constant rate.
type bucket struct {
	level float64
	at    core.Ms
}

// wait returns how long it takes until the level is below limit, of which all drains in a period.
func (b *bucket) wait(now core.Ms, limit int64, period core.Ms) core.Ms {
	if limit == 0 {
		return 0
	}
	b.level, b.at = max(0, b.level-float64(now-b.at)*float64(limit)/float64(period)), now
	return core.Ms(math.Ceil(max(0, b.level+1-float64(limit)) * float64(period) / float64(limit)))
}

// touch returns a tenant's account, which is new if it had none.
func (all *Accounts) touch(id ID, now core.Ms) *account {
	a := all.byID[id]
	if a == nil {
		if all.byID == nil {
			all.byID = map[ID]*account{}
		}
		a = &account{id: id}
		all.byID[id] = a
		all.makeIdle(a)
	}
	a.current, a.previous = a.minutes(now)
	a.used = now
	return a
}

func (a *account) minutes(now core.Ms) (current, previous Use) {
	switch int64(now/minute - a.used/minute) {
	case 0:
		return a.current, a.previous
	case 1:
		return Use{}, a.current
	}
	return Use{}, Use{}
}

func (all *Accounts) makeIdle(a *account) {
	a.place = all.idle.PushBack(a)
	if all.idle.Len() > maxIdle {
		delete(all.byID, all.idle.Remove(all.idle.Front()).(*account).id)
	}
}

func (a *account) isInsistent() bool { return a.refusals.wait(a.used, quickRefusals, second) > 0 }

func (a *account) allOpen() int64 { return a.open[Other] + a.open[Read] + a.open[OfReader] }

func (all *Accounts) refuse(a *account, limit Limit, retryIn core.Ms) *Refusal {
	r := &Refusal{Limit: limit, Value: PerLimit(all.Limits).Of(limit), RetryIn: retryIn, Insistent: a.isInsistent()}
	if !r.Insistent {
		a.refusals.level++
	}
	r.Logged = a.current.RefusedBy.Of(limit) == 0 && all.logged.wait(a.used, loggedRefusals, minute) == 0
	if r.Logged {
		all.logged.level++
	}
	a.current.Refused++
	*a.current.RefusedBy.field(limit)++
	*all.refused.field(limit)++
	return r
}

// Totals returns the limits and their refusals.
func (all *Accounts) Totals() Totals { return Totals{PerLimit(all.Limits), all.refused} }

// Open counts a request until Close, unless it is refused.
func (all *Accounts) Open(id ID, kind Kind, now core.Ms) *Refusal {
	a := all.touch(id, now)
	a.current.Requests++
	if limit := all.Limits.OpenRequests; limit > 0 && a.open[kind] >= limit {
		return all.refuse(a, OpenRequests, 0)
	}
	if a.allOpen() == 0 {
		a.place = all.busy.PushBack(all.idle.Remove(a.place))
	}
	a.open[kind]++
	return nil
}

// Close ends a request that Open has admitted.
func (all *Accounts) Close(id ID, kind Kind) {
	a := all.byID[id]
	a.open[kind]--
	if a.allOpen() == 0 {
		all.busy.Remove(a.place)
		all.makeIdle(a)
	}
}

// Append counts a batch, unless it is refused. A batch may cross a limit, since it may be larger than that.
func (all *Accounts) Append(id ID, b Batch, now core.Ms) *Refusal {
	a := all.touch(id, now)
	if all.isFull(a) && !b.MakesRoom {
		return all.refuse(a, StoredBytes, 0)
	}
	if refusal := all.chargeBatch(a, b); refusal != nil {
		return refusal
	}
	a.current.AppendedBytes += b.Bytes
	a.stored, a.unmeasured, a.wanted = a.stored+b.Bytes, a.unmeasured+b.Bytes, true
	return nil
}

// NotStored takes a batch that has failed out of the stored bytes. It still counts for the rate.
func (all *Accounts) NotStored(id ID, bytes int64) {
	if a := all.byID[id]; a != nil {
		bytes = min(bytes, a.unmeasured)
		a.stored, a.unmeasured = a.stored-bytes, a.unmeasured-bytes
	}
}

// Create counts a new stream, unless it is refused.
func (all *Accounts) Create(id ID, now core.Ms) *Refusal {
	a := all.touch(id, now)
	if all.isFull(a) {
		return all.refuse(a, StoredBytes, 0)
	}
	if wait := a.streams.wait(now, all.Limits.StreamsPerMinute, minute); wait > 0 {
		return all.refuse(a, StreamsPerMinute, wait)
	}
	a.streams.level++
	a.wanted = true
	return nil
}

func (all *Accounts) isFull(a *account) bool {
	return all.Limits.StoredBytes > 0 && a.stored >= all.Limits.StoredBytes
}

func (all *Accounts) each() iter.Seq[*account] {
	return func(yield func(*account) bool) {
		for _, l := range []*list.List{&all.busy, &all.idle} {
			for e := l.Front(); e != nil; e = e.Next() {
				if !yield(e.Value.(*account)) {
					return
				}
			}
		}
	}
}

// Due returns the tenants whose stored bytes should be measured.
func (all *Accounts) Due(now core.Ms) (due []ID) {
	for a := range all.each() {
		every := measureLarge
		if now-a.used > dormantAfter {
			every = measureDormant
		} else if a.stored < all.Limits.StoredBytes/2 {
			every = measureSmall
		}
		if (a.wanted || all.isFull(a)) && (!a.measured || now-a.measuredAt >= every) {
			due = append(due, a.id)
		}
	}
	return due
}

// Measured corrects the estimate by what the tenant's refs name. Those may lack any of the bytes that were
// appended since the last measurement, so the estimate is kept if that explains it, until the next one.
func (all *Accounts) Measured(id ID, bytes int64, now core.Ms) {
	if a := all.byID[id]; a != nil {
		a.stored = max(bytes, min(a.stored, bytes+a.unmeasured))
		a.unmeasured, a.wanted, a.measured, a.measuredAt = 0, a.stored > bytes, true, now
	}
}

// Uses returns the use of each tenant that has any.
func (all *Accounts) Uses(now core.Ms) (uses []Use) {
	for a := range all.each() {
		current, previous := a.minutes(now)
		if u := (Use{Open: a.allOpen()}).plus(current).plus(previous); u != (Use{}) {
			u.Tenant = a.id.String()
			uses = append(uses, u)
		}
	}
	return uses
}
