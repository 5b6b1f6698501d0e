package api

import (
	"context"
	"log/slog"
	"net/http"
	"time"

	"nova/prod/access"
	"nova/prod/s2"
)

// AccessTokens stores issued tokens.
type AccessTokens interface {
	// IssueToken stores a token, which belongs to its issuer's tenant, and dies with its issuer if that is an issued token.
	IssueToken(ctx context.Context, info s2.TokenInfo, issuer Rights) (token string, err error)
	ListTokens(ctx context.Context, l s2.List) (s2.TokenList, error)
	RevokeToken(ctx context.Context, id string) error
	// TokenRights returns what an issued token allows. It is called for every request and batch.
	TokenRights(ctx context.Context, token string) (Rights, error)
}

func (h *handler) issueToken(w http.ResponseWriter, r *http.Request) error {
	rights, err := h.Authenticate(r)
	if err != nil {
		return err
	}
	var ask s2.TokenInfo
	if err := h.decode(r, false, &ask); err != nil {
		return err
	}
	if ask, err = rights.Delegate(ask, time.Now()); err != nil {
		return err
	}
	token, err := h.Service.IssueToken(r.Context(), ask, rights)
	rights.Audit(h.Log, r, s2.OpIssueToken, err, slog.String("id", ask.ID))
	if err != nil {
		return err
	}
	return h.answerJSON(w, r, http.StatusCreated, s2.IssuedToken{AccessToken: token})
}

func (h *handler) listTokens(w http.ResponseWriter, r *http.Request) error {
	rights, err := h.Authenticate(r)
	if err != nil {
		return err
	}
	l, err := s2.ParseList(r.URL.Query())
	if err != nil {
		return err
	}
	page, more, err := access.Listing[s2.TokenInfo]{
		Op: s2.OpListTokens, Name: func(t s2.TokenInfo) string { return t.ID },
		Fetch: func(l s2.List) ([]s2.TokenInfo, bool, error) {
			page, err := h.Service.ListTokens(r.Context(), l)
			return page.AccessTokens, page.HasMore, err
		},
	}.Page(rights, l)
	return h.answerFound(w, r, s2.TokenList{AccessTokens: page, HasMore: more}, err)
}

func (h *handler) revokeToken(w http.ResponseWriter, r *http.Request) error {
	rights, err := h.Authenticate(r)
	if err != nil {
		return err
	}
	id := r.PathValue("id")
	if err := s2.CheckTokenID(id); err != nil {
		return s2.Errorf(s2.CodeBadPath, "%v", err)
	}
	if err := rights.CheckToken(id, s2.OpRevokeToken); err != nil {
		return err
	}
	err = h.Service.RevokeToken(r.Context(), id)
	rights.Audit(h.Log, r, s2.OpRevokeToken, err, slog.String("id", id))
	if err != nil {
		return err
	}
	answerDone(w, http.StatusNoContent)
	return nil
}
