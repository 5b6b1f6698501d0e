package admin

import (
	"context"
	"fmt"
	"strings"

	"nova/core"
	coreadmin "nova/core/admin"
	"nova/core/format"
	"nova/core/keys"
	"nova/prod/cluster"
	"nova/prod/star/records"
)

// ParkedMarker is a marker that failed for good and waits for an operator.
type ParkedMarker struct {
	Key      string  `json:"key"` // the marker's own
	Duty     string  `json:"duty"`
	Reason   string  `json:"reason"`
	ParkedAt core.Ms `json:"parked_at_ms"`
	Bytes    int64   `json:"bytes"` // of what it watches, in one store; 0: it does not say
}

// Parked calls f for every parked marker of a duty ("": of every duty), in order
// of their keys. A row that does not decode has that as its reason.
func Parked(ctx context.Context, c *cluster.Metadata, duty string, f func(ParkedMarker) error) error {
	from, end := keys.ParkRange()
	_, err := c.Rows(ctx, 0, from, end, func(r core.Row) error {
		m := ParkedMarker{Key: r.Key}
		q, marker, err := keys.ParsePark(r.Key)
		if err != nil {
			m.Duty, _, _ = strings.Cut(strings.TrimPrefix(r.Key, "park/"), "/")
			m.Reason = err.Error()
		} else {
			m.Key, m.Duty = marker, q.String()
			p, err := format.DecodeParked(r.Val)
			m.Bytes = watchedBytes(q, p.Value)
			if m.Reason, m.ParkedAt = p.Reason, p.At; err != nil {
				m.Reason = "the parked row does not decode: " + err.Error()
			}
		}
		if duty != "" && m.Duty != duty {
			return nil
		}
		return f(m)
	})
	if err != nil {
		return fmt.Errorf("list parked tasks: %w", err)
	}
	return nil
}

// Unpark gives duties their parked markers again; see admin.Unpark. An error wraps
// ErrUndecided where it is not known of every marker what became of it: run it
// again.
func Unpark(ctx context.Context, c *cluster.Cluster, o coreadmin.Unparking) (coreadmin.Unpark, error) {
	var m coreadmin.Unpark
	// The markers get new dates. As for an auditor, the clock must agree with the stores'.
	h, err := c.OperatorHost("operator", nil, c.Log)
	if err != nil {
		return m, fmt.Errorf("retry parked tasks: %w", err)
	}
	v := core.Working
	err = h.Run(ctx, func(t core.Turn) bool {
		v = m.Step(t, &h.Env, &o)
		return v != core.Working
	})
	if err != nil {
		h.EndAsCrash()
		return m, fmt.Errorf("retry parked tasks: %w: %w", records.ErrUndecided, err)
	}
	if err := h.ReleaseLeases(ctx); err != nil {
		return m, err
	}
	if m.PutBack+m.Moot > 0 {
		backUpOrder(ctx, c)
	}
	if v != core.Done {
		return m, fmt.Errorf("retry parked tasks: %w: check that the metastore and the buckets answer. A retried task is dated by the buckets' clocks", records.ErrUndecided)
	}
	return m, nil
}
