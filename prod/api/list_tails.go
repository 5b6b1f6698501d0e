package api

import (
	"context"
	"net/http"
	"strconv"
	"strings"

	"nova/prod/access"
	"nova/prod/s2"
)

// Tails answers a list of streams with tails.
type Tails interface {
	// ListTails is ListStreams with ids and tails. It fails rather than leave a stream out.
	ListTails(ctx context.Context, basin string, l s2.List, which s2.Tails) (page []s2.StreamTail, more bool, err error)
	// Origin returns the id of the cluster, and its generation.
	Origin() (cluster string, generation uint32)
}

// listTails refuses a page that has a stream whose tail the token may not learn: a worker must not miss it silently.
func (h *handler) listTails(w http.ResponseWriter, r *http.Request, rights Rights, basin string, l s2.List, which s2.Tails) error {
	mayLearnTail := func(stream string) error { return rights.Check(basin, stream, s2.OpRead, s2.OpCheckTail) }
	if err := mayLearnTail(""); err != nil {
		return err
	}
	listing := access.Listing[s2.StreamTail]{
		Op: s2.OpListStreams, Basin: basin, Name: func(s s2.StreamTail) string { return s.Name },
		Fetch: func(l s2.List) ([]s2.StreamTail, bool, error) {
			return h.Service.ListTails(r.Context(), basin, l, which)
		},
	}
	page, more, err := listing.Page(rights, l)
	for i := range page {
		if err := mayLearnTail(page[i].Name); err != nil {
			return err
		}
		page[i].Name = strings.TrimPrefix(page[i].Name, rights.AutoPrefix)
	}
	answer := s2.TailList{Streams: page, HasMore: more}
	answer.Cluster, answer.Generation = h.Service.Origin()
	answer.Scope = listing.Scope(rights, l.Prefix)
	return h.answerFound(w, r, answer, err)
}

// checkGeneration refuses a request that rests on a list from before a restore; see s2.GenerationHeader.
func (h *handler) checkGeneration(r *http.Request) error {
	meant, generation := r.Header.Get(s2.GenerationHeader), h.generation()
	if meant != "" && generation != "" && meant != generation {
		return s2.Errorf(s2.CodeBadHeader, "the request is for generation %.20q, and the cluster is in generation %s: list the streams again", meant, generation)
	}
	return nil
}

// generation returns the value of s2.GenerationHeader, or "" if the service has none.
func (h *handler) generation() string {
	cluster, generation := h.Service.Origin()
	if cluster == "" {
		return ""
	}
	return strconv.FormatUint(uint64(generation), 10)
}
