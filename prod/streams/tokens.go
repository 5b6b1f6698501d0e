package streams

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"log/slog"
	"time"

	"nova/core"
	"nova/core/format"
	"nova/core/keys"
	"nova/internal/retry"
	"nova/internal/streak"
	"nova/prod/access"
	"nova/prod/access/tenant"
	"nova/prod/api"
	"nova/prod/cluster"
	"nova/prod/s2"
)

var _ api.AccessTokens = (*Service)(nil)

// tokenSource reads what the cache of tokens needs.
type tokenSource struct{ service *Service }

func (t tokenSource) ReadToken(ctx context.Context, id string) (string, access.Rights, error) {
	rows, err := t.service.Session.Get(ctx, keys.Token(id))
	if err != nil || rows[0].Rev == 0 {
		return "", access.Rights{}, err
	}
	stored, info, err := decodeToken(rows[0])
	if err != nil {
		return "", access.Rights{}, err
	}
	if disowned, err := t.service.isDisowned(ctx, stored); disowned || err != nil {
		return "", access.Rights{}, err
	}
	var scope storedScope
	err = json.Unmarshal([]byte(stored.Scope), &scope)
	rights := access.RightsOf(info)
	rights.Tenant = cmp.Or(scope.Tenant, rights.Tenant)
	rights.Issuers, rights.Unauthenticated = stored.Issuers, stored.Unauthenticated
	return stored.Hash, rights, err
}

// storedScope is format.Token.Scope. Releases without tenants ignore the added field.
type storedScope struct {
	s2.Scope
	Tenant *tenant.ID `json:"tenant,omitempty"` // of the issuer; nil: the scope is the tenant
}

func (t tokenSource) ReadRevocation(ctx context.Context) (int64, error) {
	rows, err := t.service.Session.Get(ctx, keys.RevocationKey)
	if err != nil {
		return 0, err
	}
	return rows[0].Rev + 1, nil
}

func decodeToken(row core.Row) (stored format.Token, info s2.TokenInfo, err error) {
	id, badKey := keys.ParseToken(row.Key)
	stored, err = format.DecodeToken(row.Val)
	info = s2.TokenInfo{ID: id, AutoPrefixStreams: stored.AutoPrefix}
	if stored.ExpiresAt != 0 {
		info.ExpiresAt = new(time.UnixMilli(int64(stored.ExpiresAt)).UTC())
	}
	if err = cmp.Or(badKey, err, json.Unmarshal([]byte(stored.Scope), &info.Scope)); err != nil {
		return format.Token{}, s2.TokenInfo{ID: id}, fmt.Errorf("row %q: %w", row.Key, err)
	}
	return stored, info, nil
}

// TokenRights returns what an issued token allows.
func (s *Service) TokenRights(ctx context.Context, token string) (api.Rights, error) {
	return s.tokens.Rights(ctx, token)
}

// IssueToken implements api.AccessTokens.
func (s *Service) IssueToken(ctx context.Context, info s2.TokenInfo, issuer api.Rights) (string, error) {
	info.Scope.Ops = s2.Scope{Ops: info.Scope.Ops}.Allowed() // Repetitions would let the row grow.
	scope, err := json.Marshal(storedScope{info.Scope, issuer.Tenant})
	if err != nil {
		return "", err
	}
	token := access.NewToken(info.ID)
	row := format.Token{Hash: access.Hash(token), Scope: string(scope), AutoPrefix: info.AutoPrefixStreams}
	row.Issuers, row.Unauthenticated = issuer.IssuersOfNext(), issuer.Unauthenticated
	if info.ExpiresAt != nil {
		row.ExpiresAt = core.Ms(info.ExpiresAt.UnixMilli())
	}
	if err := s.commitRetrying(ctx, func() ([]core.Write, error) { return s.planIssue(ctx, info.ID, row, issuer.Tenant) }); err != nil {
		return "", tell(err, api.ToRead, "issue token %q", info.ID)
	}
	return token, nil
}

func (s *Service) planIssue(ctx context.Context, id string, token format.Token, issuer *tenant.ID) ([]core.Write, error) {
	rows, err := s.Session.Get(ctx, keys.Token(id))
	if err != nil {
		return nil, err
	}
	old, _ := format.DecodeToken(rows[0].Val) // A damaged row keeps its id until it is revoked.
	if old.Hash == token.Hash {               // An earlier attempt was applied.
		return nil, nil
	}
	issuers, err := s.readIssuers(ctx, old, token)
	switch {
	case err != nil:
		return nil, err
	case issuers.disown(token): // The cache has not learned of the revocation yet.
		return nil, access.ErrUnknown
	case rows[0].Rev != 0 && !old.Expired(cluster.WallClock()) && !issuers.disown(old):
		return nil, s2.Errorf(s2.CodeExists, "a token with the id %q exists: revoke it, or choose another id", id)
	}
	return []core.Write{core.If(rows[0].Version), core.Put(keys.Token(id), token.Encode())}, s.admitToken(token, issuer)
}

// shortLived is the life up to which a token's row soon makes room again.
const shortLived = core.Ms(25 * time.Hour / time.Millisecond)

// admitToken lets tokens use the disk's reserve, and short-lived ones that of the metastore: readers need them.
// A tenant's do not get the latter, or one tenant could stop the appends of all.
func (s *Service) admitToken(token format.Token, issuer *tenant.ID) error {
	nearlyFull := s.Session.Pressure().Observed().Reaches(core.RefuseCreates)
	if issuer != nil && nearlyFull {
		return s2.Errorf(s2.CodeRateLimited, "the metastore is nearly full (see nova status): retry later, or ask an administrator")
	}
	lasts := token.ExpiresAt == 0 || token.ExpiresAt > cluster.WallClock()+shortLived
	if lasts && nearlyFull {
		return s2.Errorf(s2.CodeRateLimited, "the metastore is nearly full (see nova status): retry later, or let the token expire within a day")
	}
	return s.admit(core.SlowRewrites)
}

// commitRetrying commits what plan returns, until that is applied or is empty.
func (s *Service) commitRetrying(ctx context.Context, plan func() ([]core.Write, error)) error {
	var failed error
	for range createTries {
		writes, err := plan()
		if err != nil || len(writes) == 0 {
			return err
		}
		var applied bool
		if applied, failed = s.Session.Commit(ctx, writes...); applied {
			return nil
		}
		s.Session.Pause(ctx)
	}
	return cmp.Or(failed, errors.New("others change the token at the same time: try again"))
}

// RevokeToken deletes a token. This star refuses it at once, and others within seconds. The same holds for the tokens
// that it has issued, whose rows stay until SweepTokens finds them.
func (s *Service) RevokeToken(ctx context.Context, id string) error {
	var found core.Row
	var disowned bool
	err := s.commitRetrying(ctx, func() ([]core.Write, error) {
		rows, err := s.Session.Get(ctx, keys.Token(id))
		if err != nil {
			return nil, err
		}
		if rows[0].Rev == 0 || found.Rev != 0 && rows[0].Rev != found.Rev {
			// An earlier attempt may have deleted the row. Wait until the change log has that.
			_, err := s.Session.Get(ctx, keys.StampKey)
			return nil, err
		}
		token, _ := format.DecodeToken(rows[0].Val) // A damaged row is revoked like any other.
		issuers, err := s.readIssuers(ctx, token)
		if err != nil {
			return nil, err
		}
		found, disowned = rows[0], issuers.disown(token)
		return []core.Write{core.If(found.Version), core.Del(found.Key), core.Put(keys.RevocationKey, "")}, nil
	})
	if err != nil {
		return tell(err, api.ToRead, "revoke token %q", id)
	}
	token, _ := format.DecodeToken(found.Val)
	if found.Rev == 0 || disowned || token.Expired(cluster.WallClock()) {
		return s2.Errorf(s2.CodeTokenNotFound, "there is no token with the id %q among those that the API has issued: to revoke one of a --tokens file, remove its lines from the file of every server", id)
	}
	s.tokens.Reject(token.Hash)
	return nil
}

// ListTokens lists the tokens that are valid, by id.
func (s *Service) ListTokens(ctx context.Context, l s2.List) (out s2.TokenList, err error) {
	from, end := keys.TokensRange()
	for limit, more := l.Limit, true; more; l.Limit = s2.MaxPage {
		var rows []core.Row
		if rows, more, err = s.page(ctx, from, end, l); err != nil {
			return out, tell(err, api.ToRead, "list the tokens")
		}
		stored, infos := make([]format.Token, len(rows)), make([]s2.TokenInfo, len(rows))
		for i, row := range rows {
			stored[i], infos[i], _ = decodeToken(row) // A damaged row is listed with an empty scope.
		}
		issuers, err := s.readIssuers(ctx, stored...)
		if err != nil {
			return out, tell(err, api.ToRead, "list the tokens")
		}
		for i, info := range infos {
			l.StartAfter = info.ID
			if stored[i].Expired(cluster.WallClock()) || issuers.disown(stored[i]) {
				continue
			}
			if out.HasMore = len(out.AccessTokens) == limit; out.HasMore {
				return out, nil
			}
			out.AccessTokens = append(out.AccessTokens, info)
		}
	}
	return out, nil
}

const sweepEvery = 10 * time.Second

// SweepTokens deletes the rows of dead tokens until ctx ends. All stars may do so at once.
func (s *Service) SweepTokens(ctx context.Context, log *slog.Logger) {
	var cursor string
	var failures streak.Failures
	for retry.Sleep(ctx, sweepEvery) == nil {
		var err error
		if cursor, err = s.Session.SweepTokens(ctx, cursor, s.RequiresTokens); ctx.Err() == nil {
			failures.Log(log, "expired or revoked tokens cannot be deleted yet", err) // The host reports outages of etcd.
		}
	}
}
