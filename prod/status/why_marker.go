package status

import (
	"context"
	"fmt"
	"strings"

	"nova/core"
	"nova/core/duty"
	"nova/core/format"
	"nova/core/keys"
	"nova/core/plan"
	"nova/internal/human"
	"nova/internal/remedy"
	"nova/prod/cluster"
)

// whyMarker explains a marker, its schedule row, or the row in which it is parked.
func (o *Overview) whyMarker(ctx context.Context, key string) (Explanation, error) {
	e := Explanation{Kind: "marker", Name: key}
	marker := key
	if strings.HasPrefix(key, "park/") {
		_, m, err := keys.ParsePark(key)
		if err != nil {
			return e, err
		}
		marker = m
	}
	due, err := keys.ParseDue(marker)
	if err != nil {
		return e, err
	}
	if due.Sched {
		due.Sched, due.At = false, 0
		marker = due.Key()
	}
	parked, stands, err := decoded(ctx, o, keys.Park(due.Queue, marker), format.DecodeParked)
	if err != nil {
		return e, err
	}
	if stands {
		e.is("parked: it failed for good, and waits for an operator")
		e.tell(parked.At, "%s", parked.Reason)
		e.tell(0, "remove the cause, then: %s %s", o.Spell.Command("nova parked retry"), remedy.Argument(marker))
	}
	row, stands, err := o.value(ctx, marker)
	if err != nil {
		return e, err
	}
	e.tell(0, "it is a task of the background job %s, which %s. It concerns %s", due.Queue, abouts[due.Queue], target(&due))
	if !stands {
		if !e.Found {
			e.State = "gone: its work is done, or the task was rescheduled"
		}
		return e, nil
	}
	at, times := o.ripe(&due, row)
	now := cluster.WallClock()
	if at <= now {
		e.is("due for %s", human.Rounded(now-at))
	} else {
		e.is("waits: due %s", When(at, now))
	}
	e.tell(at, "it is due")
	if m, err := format.DecodeReapMarker(row.Val); err == nil && m.Confirmed {
		o.tellFloor(ctx, &e, marker, at)
	}
	if times > 0 {
		e.tell(0, "its work failed %s. It is tried again at least every %s: the auditors' logs say why it fails", count(int64(times), "time", "times"), human.Rounded(o.Dials.BackoffMax))
	}
	return e, nil
}

// ripe is when a marker is due, and how often its work has failed.
func (o *Overview) ripe(k *keys.Due, row core.Row) (at core.Ms, times int) {
	times, _ = duty.Failures(&duty.Due{Due: *k, Row: row})
	at = k.At
	switch k.Queue {
	case keys.Denorm:
		m, _ := format.DecodeBatchMarker(row.Val)
		at = m.Ready
	case keys.Orphan:
		x, _ := format.DecodeIntent(row.Val)
		at = plan.OrphanAt(&o.Dials, &x) + o.Dials.OrphanGrace
	case keys.GC:
		m, _ := format.DecodeReapMarker(row.Val)
		at = m.NotBefore
	}
	return at, times
}

// target is what a marker leads to.
func target(k *keys.Due) string {
	switch k.Queue {
	case keys.Settle, keys.TrimCheck:
		return fmt.Sprintf("write-ahead log %d of server %s", k.Epoch, k.Star)
	case keys.Denorm:
		return fmt.Sprintf("the shared objects from number %d on of server %s, write-ahead log %d", k.Slot, k.Star, k.Epoch)
	case keys.Teardown, keys.Retention:
		stream, kind := k.Retention()
		return fmt.Sprintf(map[keys.RetentionKind]string{
			keys.ByAge:   "stream number %d",
			keys.ByTrim:  "the trimmed records of stream number %d",
			keys.ForGC:   "stream number %d, whose first object may have trimmed records",
			keys.OnWake:  "stream number %d, which has records again after a pause",
			keys.OnEmpty: "stream number %d, to be deleted if it is empty",
		}[kind], stream)
	}
	return "object " + k.Object
}
