package store

import (
	"net/http"
	"sync/atomic"

	"nova/prod/store/provider"
)

// requestCounts counts the HTTP requests that a store has answered, by the kinds that providers price.
type requestCounts struct {
	get, head, list, put, copy, post, delete atomic.Int64

	cloud provider.Cloud // nil: S3
	bill  billCounts
}

func (c *requestCounts) add(r *http.Request) {
	kind := c.of(r)
	kind.Add(1)
	if kind != &c.delete {
		c.bill.add(r, kind == &c.get || kind == &c.head, kind == &c.put)
	}
}

func (c *requestCounts) of(r *http.Request) *atomic.Int64 {
	switch query := r.URL.Query(); {
	case c.cloud != nil && r.Method == http.MethodPost:
		return &c.put
	case c.cloud != nil && c.cloud.IsListing(r):
		return &c.list
	case r.Method == http.MethodDelete || query.Has("delete"):
		return &c.delete
	case r.Method == http.MethodPost:
		return &c.post
	case r.Method == http.MethodHead:
		return &c.head
	case r.Header.Get("X-Amz-Copy-Source") != "":
		return &c.copy
	case r.Method == http.MethodPut:
		return &c.put
	case query.Has("list-type") || query.Has("uploads"):
		return &c.list
	}
	return &c.get
}

// Requests counts the HTTP requests that the endpoint has answered, by kind: get, head, list, put
// (objects and parts), copy, post (uploads begun and completed) and delete.
func (e *Endpoint) Requests() map[string]int64 {
	c := &e.counts
	return map[string]int64{
		"get": c.get.Load(), "head": c.head.Load(), "list": c.list.Load(), "put": c.put.Load(),
		"copy": c.copy.Load(), "post": c.post.Load(), "delete": c.delete.Load(),
	}
}
