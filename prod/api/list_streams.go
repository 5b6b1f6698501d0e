package api

import (
	"context"
	"net/http"

	"nova/prod/access"
	"nova/prod/s2"
)

// Storage knows what streams store, and what deleted ones have left.
type Storage interface {
	// StoredBytes returns the size of each of some streams of a basin. One that does not exist has 0.
	StoredBytes(ctx context.Context, basin string, streams []string) ([]int64, error)
	// Erasure answers whether deleted streams are erased.
	Erasure(ctx context.Context, q s2.ErasureQuery) (s2.Erasure, error)
}

var errNoStorage = s2.Errorf(s2.CodeNotImplemented, "this server keeps no objects, so it knows of no stored bytes and no erasure")

// checkCovers refuses unless each of some operations is allowed on every name with a prefix.
func checkCovers(rights Rights, basin, prefix string, allOf ...s2.Op) error {
	for _, op := range allOf {
		if err := rights.Check(basin, "", op); err != nil {
			return err
		}
		if !rights.Holds(access.Grant{Ops: access.OpsOf(op), Basins: access.Set{Name: basin}, Streams: access.Set{Name: prefix, IsPrefix: true}}) {
			return s2.Errorf(s2.CodePermissionDenied,
				"the token's scope for the operation %s does not cover all streams of basin %s whose names begin with %q: use a token that does", op, basin, prefix)
		}
	}
	return nil
}

// answerErasure answers only a token that may list the whole basin, since the answer takes a search through the
// deletions of all clients.
func (h *handler) answerErasure(w http.ResponseWriter, r *http.Request, rights Rights, basin, prefix string, o s2.StreamListOptions) error {
	if err := checkCovers(rights, basin, "", s2.OpListStreams); err != nil {
		return err
	}
	if h.Storage == nil {
		return errNoStorage
	}
	if prefix == "" {
		return s2.Errorf(s2.CodeBadQuery, "a question about an erasure needs a prefix")
	}
	q := s2.ErasureQuery{Basin: basin, Prefix: prefix, DeletedAt: o.DeletedAt}
	if o.Erasure == s2.ErasureOfStream {
		q.Prefix, q.Stream = "", prefix
	}
	answer, err := h.Storage.Erasure(r.Context(), q)
	if err != nil {
		return s2.Errorf(s2.CodeUnavailable, "the state of the erasure cannot be read: try again: %v", err)
	}
	return h.answerJSON(w, r, http.StatusOK, answer)
}

// addStoredBytes refuses a page that has a stream whose size the token may not learn, since a sum would lack it.
func (h *handler) addStoredBytes(ctx context.Context, rights Rights, basin string, page []s2.StreamInfo) error {
	names := make([]string, len(page))
	for i := range page {
		names[i] = page[i].Name
		if err := rights.Check(basin, names[i], s2.OpStreamMetrics); err != nil {
			return err
		}
	}
	if h.Storage == nil {
		return errNoStorage
	}
	sizes, err := h.Storage.StoredBytes(ctx, basin, names)
	if err != nil {
		return s2.Errorf(s2.CodeUnavailable, "the stored bytes cannot be read: try again: %v", err)
	}
	for i := range page {
		page[i].StoredBytes = &sizes[i]
	}
	return nil
}
