package client

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"net/url"
	"time"

	"nova/prod/s2"
)

// Clock is what a server says of its time.
type Clock struct {
	// Now is no earlier than any change that the server has answered. Before is earlier than any later change.
	Before, Now time.Time
	// UndoWindow is for how long a time can be recovered.
	UndoWindow time.Duration
}

// clockIn reads the answer to UndoHeader.
func clockIn(h http.Header) (_ Clock, ok bool) {
	var before, window int64
	_, err := fmt.Sscan(h.Get(UndoHeader), &before, &window)
	return Clock{time.UnixMilli(before), time.UnixMilli(before + 1), time.Duration(window) * time.Millisecond}, err == nil
}

// Clock asks a server for its time.
func (c *Client) Clock(ctx context.Context) (Clock, error) {
	var clock Clock
	var known bool
	r := &request{method: "GET", path: "/basins", query: url.Values{"limit": {"1"}}, repeatable: true, fields: []string{UndoHeader, "?"}, want: success{field: "basins"}}
	r.onHeader = func(h http.Header) { clock, known = clockIn(h) }
	if _, _, err := c.do(ctx, r); err != nil && !s2.HasCode(err, s2.CodePermissionDenied) { // Any valid token may ask.
		return Clock{}, err
	}
	if !known {
		return Clock{}, errors.New("the server does not report its time: it is no Nova, or a proxy drops the header " + UndoHeader)
	}
	return clock, nil
}
