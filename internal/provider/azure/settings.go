package azure

import (
	"context"
	"net/http"
	"net/url"

	"nova/internal/provider"
)

// Inspect implements provider.Cloud. A role on a container cannot read the account's settings, but the
// answers to a write and a delete show versioning and soft delete.
func (c *cloud) Inspect(ctx context.Context, via provider.Sender, bucket string, _ []string, scratch string) (found provider.Settings, err error) {
	in := &container{c, bucket}
	found.Unseen = []string{"cannot see Azure's lifecycle management policies: make sure that none deletes or archives blobs of this container"}
	account, _, err := in.call(ctx, via, http.MethodGet, "", url.Values{"restype": {"account"}, "comp": {"properties"}}, http.StatusOK)
	switch {
	case provider.Is(err, provider.Refused):
		found.Unseen = append(found.Unseen, "cannot check whether the account has a hierarchical namespace: make sure that it has none")
	case err != nil:
		return found, err
	case account.Get("X-Ms-Is-Hns-Enabled") == "true":
		found.Unsafe = []string{"its account has a hierarchical namespace, which lists in another order and keeps empty folders: use an account without one"}
		return found, nil
	}
	written, err := in.put(ctx, via, provider.Write{Key: scratch})
	if err != nil {
		return found, err
	}
	if written.Get("X-Ms-Version-Id") != "" {
		found.Versions = "blob versioning is on, so deleted bytes stay until a lifecycle policy deletes previous versions, and Nova cannot see such policies: turn versioning off"
	}
	deleted, err := in.remove(ctx, via, scratch)
	if deleted.Get("X-Ms-Delete-Type-Permanent") == "false" {
		found.Costly = []string{"soft delete for blobs is on, so every slot and rewritten object is billed for its retention period: az storage account blob-service-properties update --enable-delete-retention false turns it off"}
	}
	return found, err
}
