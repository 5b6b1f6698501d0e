package client

import (
	"context"
	"net/http"
	"net/url"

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
}

// Encode returns the value of ClusterHeader.
func (c Cluster) Encode() string {
	return url.Values{"id": {c.ID}, "name": {c.Name}, "flags": {c.Flags.Encode()}}.Encode()
}

// InCluster has the servers of any other cluster refuse the client's requests. A server that does not answer
// Client.Cluster does not check.
func InCluster(id string) Option { return func(c *Client) { c.cluster = id } }

// Cluster asks a server which cluster it serves. The id is empty if the server is no Nova, or of release 0.7 or older.
func (c *Client) Cluster(ctx context.Context) (is Cluster, err error) {
	r := &request{method: "GET", path: "/basins", query: url.Values{"limit": {"1"}}, repeatable: true, fields: []string{ClusterHeader, "?"}, want: success{field: "basins"}}
	r.onHeader = func(h http.Header) {
		fields, _ := url.ParseQuery(h.Get(ClusterHeader)) // What is malformed is left out.
		flags, _ := url.ParseQuery(fields.Get("flags"))
		is = Cluster{fields.Get("id"), fields.Get("name"), flags}
	}
	if _, _, err = c.do(ctx, r); s2.HasCode(err, s2.CodePermissionDenied) { // Any valid token may ask.
		err = nil
	}
	return is, err
}
