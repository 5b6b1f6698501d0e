package admin

import (
	"fmt"
	"slices"
	"strconv"
	"strings"

	"nova/core"
	"nova/core/duty"
	"nova/core/keys"
)

// Loss is the missing slots that a person accepts as lost.
type Loss struct {
	Star     string // "": whatever is missing when the order is given
	Epoch    uint64
	From, To uint64 // slots [From, To)
}

// Wants reports whether slots of a chain are meant.
func (o *Loss) Wants(star string, epoch uint64) bool {
	return o.Star == "" || o.Star == star && o.Epoch == epoch
}

// End is the slot after the last that is meant.
func (o *Loss) End() uint64 {
	if o.Star == "" {
		return ^uint64(0)
	}
	return o.To
}

// String is the loss as ParseLoss reads it.
func (o Loss) String() string {
	if o.To == o.From+1 {
		return fmt.Sprintf("%s/%d/%d", o.Star, o.Epoch, o.From)
	}
	return fmt.Sprintf("%s/%d/%d-%d", o.Star, o.Epoch, o.From, o.To-1)
}

// MarshalText makes the loss its String in JSON.
func (o Loss) MarshalText() ([]byte, error) { return []byte(o.String()), nil }

// UnmarshalText is the inverse of MarshalText.
func (o *Loss) UnmarshalText(text []byte) (err error) {
	*o, err = ParseLoss(string(text))
	return err
}

// ParseLoss reads slots of a chain: star/epoch/slot, or star/epoch/first-last.
func ParseLoss(text string) (o Loss, err error) {
	parts := strings.Split(text, "/")
	if len(parts) == 3 && keys.CheckStar(parts[0]) == nil {
		first, last, more := strings.Cut(parts[2], "-")
		if !more {
			last = first
		}
		epoch, err1 := strconv.ParseUint(parts[1], 10, 64)
		from, err2 := strconv.ParseUint(first, 10, 63)
		to, err3 := strconv.ParseUint(last, 10, 63)
		if err1 == nil && err2 == nil && err3 == nil && from <= to {
			return Loss{parts[0], epoch, from, to + 1}, nil
		}
	}
	return Loss{}, fmt.Errorf("%q names no shared objects: write SERVER/LOG/NUMBER or SERVER/LOG/FIRST-LAST, as nova lost ls prints them", text)
}

// Accepted is slots of one batch marker that an order has accepted as lost.
type Accepted struct {
	Marker string // its key
	Star   string
	Epoch  uint64
	Slots  []uint64 // ascending; immutable
}

// AcceptLoss writes into batch markers that a person accepts the loss of missing slots. The
// settle rewrite looks for these slots once more, and writes off what is still absent.
//
// Done: all that was meant is in Accepted. Again: of a marker nothing definite is known. Then
// run it again.
type AcceptLoss struct {
	step    acceptStep
	call    core.Call
	shard   int
	pages            // of the shard's batch markers
	current int      // index of the marker that is under way
	changed core.Row // that marker, if it was read again
	tries   uint8    // of that marker
	unsure  bool     // of a marker nothing definite is known

	Accepted []Accepted // immutable
}

// acceptTries bounds how often one marker is looked at again.
const acceptTries = 8

type acceptStep uint8

const (
	acceptReadPage acceptStep = iota
	acceptWriteMarker
	acceptReadMarker
	acceptDone
)

// Step accepts what is meant. The order must not change.
func (a *AcceptLoss) Step(t core.Turn, e *core.Env, o *Loss) core.Verdict {
	for {
		switch core.AtStep(&t, a.step) {
		case acceptReadPage: // Batch markers of one chain, or of all.
			if a.shard >= e.Dials.Shards {
				a.step = acceptDone
				continue
			}
			from, end := keys.MarkersRange(keys.Denorm, a.shard)
			if o.Star != "" {
				from, end = keys.ChainBatchesRange(a.shard, o.Star, o.Epoch)
			}
			v := a.read(t, e, from, end)
			if v == core.Working {
				return v
			}
			if a.step = acceptWriteMarker; v != core.Done {
				a.unsure, a.step = true, acceptDone
			}
		case acceptWriteMarker:
			if a.current == len(a.rows) {
				if a.current, a.step = 0, acceptReadPage; !a.turn() {
					a.shard++
				}
				continue
			}
			marker := a.marker()
			slots := duty.MissingIn(marker, o.From, o.End())
			if len(slots) == 0 {
				a.nextMarker()
				continue
			}
			r, answered := a.call.AwaitFunc(t, func() core.Op { return duty.AcceptLoss(t.Now, marker, slots) })
			if !answered {
				return core.Working
			}
			if r.Outcome != core.OK {
				a.step = acceptReadMarker
				continue
			}
			key, _ := keys.ParseDue(marker.Key)
			a.Accepted = append(slices.Clip(a.Accepted), Accepted{Marker: marker.Key, Star: key.Star, Epoch: key.Epoch, Slots: slots})
			a.nextMarker()
		case acceptReadMarker: // The marker has changed, or the reply was lost.
			r, answered := a.call.Await(t, core.Get(a.marker().Key))
			if !answered {
				return core.Working
			}
			a.step = a.takeChanged(r)
		case acceptDone:
			if a.unsure {
				return core.Again
			}
			return core.Done
		}
	}
}

// marker is the marker that is under way, as it was read last.
func (a *AcceptLoss) marker() core.Row {
	if a.changed.Key != "" {
		return a.changed
	}
	return a.rows[a.current]
}

func (a *AcceptLoss) nextMarker() { a.current, a.changed, a.tries = a.current+1, core.Row{}, 0 }

// takeChanged takes the marker as it stands now, and returns the next step.
func (a *AcceptLoss) takeChanged(r *core.Reply) acceptStep {
	present, definite := r.Found()
	switch a.tries++; {
	case a.tries == acceptTries:
		a.unsure = true
		a.nextMarker()
	case !definite:
		return acceptReadMarker
	case !present: // The marker is resolved.
		a.nextMarker()
	default:
		a.changed = r.Row(a.marker().Key)
	}
	return acceptWriteMarker
}
