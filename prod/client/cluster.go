package client

import (
	"context"
	"net/http"
	"net/url"
	"strconv"

	"nova/prod/s2"
)

// ClusterHeader is Nova's own. A request with the value "?" gets it back with a Cluster, in the form of a
// URL's query. Any other value is the id of a cluster, and the servers of another refuse the request.
const ClusterHeader = "Nova-Cluster"

// Cluster is what a server says of its cluster.
type Cluster struct {
	ID, Name string
	// Flags lead nova stream recover to the buckets. Only a token that may delete DefaultBasin learns them.
	Flags url.Values
	// Prefix is what the server puts before each name of a stream that this token sends. It is nil if the server
	// does not say, and such a server also ignores s2.RecoveryHeader.
	Prefix *string
	// Room is how many more bytes the server's disk takes before appends are refused; nil: no limit is known.
	Room *int64
	// Quota is how many more bytes the token's tenant may store. Only a client with AsRecovery learns it; nil: no
	// limit is known.
	Quota *int64
}

// Encode returns the value of ClusterHeader.
func (c Cluster) Encode() string {
	fields := url.Values{"id": {c.ID}, "name": {c.Name}, "flags": {c.Flags.Encode()}}
	if c.Prefix != nil {
		fields.Set("prefix", *c.Prefix)
	}
	if c.Room != nil {
		fields.Set("room", strconv.FormatInt(*c.Room, 10))
	}
	if c.Quota != nil {
		fields.Set("quota", strconv.FormatInt(*c.Quota, 10))
	}
	return fields.Encode()
}

// AsRecovery sends the key of a recovery with each request: see s2.RecoveryHeader.
func AsRecovery(key string) Option { return func(c *Client) { c.recovery = key } }

// InCluster has the servers of any other cluster refuse the client's requests. A server that does not answer
// Client.Cluster does not check.
func InCluster(id string) Option { return func(c *Client) { c.cluster = id } }

// Cluster asks a server which cluster it serves. The id is empty if the server is no Nova.
func (c *Client) Cluster(ctx context.Context) (is Cluster, err error) {
	r := &request{method: "GET", path: "/basins", query: url.Values{"limit": {"1"}}, repeatable: true, fields: []string{ClusterHeader, "?"}, want: success{field: "basins"}}
	r.onHeader = func(h http.Header) {
		fields, _ := url.ParseQuery(h.Get(ClusterHeader)) // What is malformed is left out.
		flags, _ := url.ParseQuery(fields.Get("flags"))
		is = Cluster{ID: fields.Get("id"), Name: fields.Get("name"), Flags: flags}
		if fields.Has("prefix") {
			is.Prefix = new(fields.Get("prefix"))
		}
		if room, err := strconv.ParseInt(fields.Get("room"), 10, 64); err == nil {
			is.Room = &room
		}
		if quota, err := strconv.ParseInt(fields.Get("quota"), 10, 64); err == nil {
			is.Quota = &quota
		}
	}
	if _, _, err = c.do(ctx, r); s2.HasCode(err, s2.CodePermissionDenied) { // Any valid token may ask.
		err = nil
	}
	return is, err
}
