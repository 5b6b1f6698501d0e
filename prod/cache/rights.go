package cache

import (
	"context"
	"fmt"
	"net/http"
	"slices"
	"strings"

	"github.com/aws/aws-sdk-go-v2/aws"

	"nova/prod/store"
)

// client is a key pair that a Proxy knows, and what its holder may do. Nobody may
// write: what signs for the store can do far more than any client of a cache needs.
type client struct {
	pair    aws.CredentialsProvider
	deletes bool
}

// clientOf is the client with an access key, and its secret.
func (p *Proxy) clientOf(ctx context.Context, id string) (client, aws.Credentials, *problem) {
	for _, c := range p.clients {
		pair, err := c.pair.Retrieve(ctx)
		if err != nil {
			return client{}, pair, &problem{http.StatusInternalServerError, "InternalError", "the cache has no credentials of its own"}
		}
		if pair.AccessKeyID == id {
			return c, pair, nil
		}
	}
	return client{}, aws.Credentials{}, denyRequest("InvalidAccessKeyId", "the cache takes another access key")
}

// checkRights refuses what is neither a read nor a delete of the cluster's objects.
func (p *Proxy) checkRights(c client, r *http.Request, bucket, key string) *problem {
	read := r.Method == http.MethodGet || r.Method == http.MethodHead
	many := deletesMany(r, key)
	switch {
	case !read && !many && r.Method != http.MethodDelete:
		return denyRequest("AccessDenied", "the cache takes no writes: send them to the store")
	case !slices.Contains(p.buckets, bucket):
		return denyRequest("AccessDenied", fmt.Sprintf("bucket %q does not belong to the cluster that this cache serves", bucket))
	case !read && !c.deletes:
		return denyRequest("AccessDenied", "this key pair only reads: deletes are for auditors, which have another")
	case many:
		return nil // the keys are in the body
	case key == "":
		return denyRequest("AccessDenied", "the cache serves only objects: send requests about buckets to the store")
	}
	for name := range r.URL.Query() {
		if name != "x-id" {
			return denyRequest("AccessDenied", fmt.Sprintf("the cache reads and deletes whole objects, and does not know of %q: ask the store", name))
		}
	}
	return p.allowKey(key, !read)
}

// deletesMany reports whether a request deletes the objects that its body names.
func deletesMany(r *http.Request, key string) bool {
	return r.Method == http.MethodPost && key == "" && r.URL.Query().Has("delete")
}

// allowKey refuses a key of somebody else's. Some servers resolve "..", which then
// leads out of the prefix, and of the bucket. Of the cluster's own keys it keeps those
// that say whose the bucket is: no duty deletes them.
func (p *Proxy) allowKey(key string, deleting bool) *problem {
	if !strings.HasPrefix(key, p.prefix) || slices.Contains(strings.Split(key, "/"), "..") {
		return denyRequest("AccessDenied", fmt.Sprintf("key %q does not belong to the cluster, whose keys begin with %q and contain no ..", key, p.prefix))
	}
	_, rest, _ := strings.Cut(key, "/")
	if strings.HasSuffix(p.prefix, "/") { // It may have folders before the cluster's id.
		rest = key[len(p.prefix):]
	}
	if deleting && strings.HasPrefix(rest, store.Reserved) {
		return denyRequest("AccessDenied", fmt.Sprintf("key %q says whose the bucket is: no auditor deletes it", key))
	}
	return nil
}
