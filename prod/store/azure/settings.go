package azure

import (
	"context"
	"errors"
	"net/http"
	"net/url"
	"strings"

	"nova/prod/store/provider"
)

// Inspect implements provider.Cloud. A role on a container cannot read the account's settings, but the
// answers to a write and a delete show versioning and soft delete.
func (c *cloud) Inspect(ctx context.Context, via provider.Sender, bucket string, _ []string, scratch string) (found provider.Settings, err error) {
	in := &container{c, bucket}
	found.Unseen = []string{"cannot see Azure's lifecycle management policies: make sure that none deletes or archives blobs of this container"}
	account, _, err := in.call(ctx, via, http.MethodGet, "", url.Values{"restype": {"account"}, "comp": {"properties"}}, http.StatusOK)
	hierarchical := account.Get("X-Ms-Is-Hns-Enabled")
	switch {
	case provider.Is(err, provider.Refused):
		found.DangersUnread = true
		found.Unseen = append(found.Unseen, "cannot check whether the account has a hierarchical namespace: make sure that it has none")
	case err != nil:
		return found, err
	case c.namespaces.Lacks(hierarchical != ""), !isFromAzure(account):
		return found, errors.New("the success lacks the account's properties")
	case hierarchical == "true":
		found.Unsafe = []string{"its account has a hierarchical namespace, which lists in another order and keeps empty folders: use an account without one"}
		return found, nil
	}
	if scratch == "" {
		found.VersionsUnread = true
		return found, nil
	}
	written, err := in.put(ctx, via, provider.Write{Key: scratch})
	if err != nil {
		return found, err
	}
	if written.Get("X-Ms-Version-Id") != "" {
		found.Versions = "blob versioning is on, so deleted records are not erased, and stay billed, until a lifecycle policy deletes previous versions, " +
			"and Nova cannot see such policies: add one for this container"
		found.Versioned, found.RulesUnseen = true, true
	}
	properties, _, err := in.call(ctx, via, http.MethodHead, scratch, nil, http.StatusOK)
	if err != nil {
		return found, err
	}
	if tier := properties.Get("X-Ms-Access-Tier"); tier == "Cool" || tier == "Cold" {
		found.Costly = append(found.Costly, "the account's default access tier is "+tier+", so every short-lived shared object is billed for 30 days or more: "+
			"give Nova an account of its own, with the tier Hot")
	}
	deleted, err := in.remove(ctx, via, scratch)
	if deleted.Get("X-Ms-Delete-Type-Permanent") == "false" {
		found.Costly = append(found.Costly, "soft delete for blobs is on, so a mistaken delete can be undone, "+
			"and every deleted object is kept and billed for the retention period of the whole storage account")
	}
	return found, err
}

// isFromAzure reports whether an answer has any of Azure's own headers.
func isFromAzure(header http.Header) bool {
	for name := range header {
		if strings.HasPrefix(name, "X-Ms-") {
			return true
		}
	}
	return false
}
