package streams

import (
	"context"
	"fmt"
	"slices"

	"nova/core"
	"nova/core/format"
	"nova/core/keys"
)

// issuerRows is what decides whether some tokens have died with their issuers. The rows are read after those of the
// tokens, so an issuer that is missing has been deleted.
type issuerRows struct {
	byKey          map[string]core.Row
	requiresTokens bool
}

// readIssuers reads each issuer of some tokens once. A token names all of its issuers, so that takes one round.
func (s *Service) readIssuers(ctx context.Context, tokens ...format.Token) (issuerRows, error) {
	var rowKeys []string
	for _, token := range tokens {
		for _, issuer := range token.Issuers {
			rowKeys = append(rowKeys, keys.Token(issuer.ID))
		}
	}
	found := issuerRows{byKey: map[string]core.Row{}, requiresTokens: s.RequiresTokens}
	if len(rowKeys) == 0 {
		return found, nil
	}
	slices.Sort(rowKeys)
	rows, err := s.Session.Get(ctx, slices.Compact(rowKeys)...)
	for _, row := range rows {
		found.byKey[row.Key] = row
	}
	return found, err
}

// disown reports whether one of a token's issuers is gone, or whether the server requires tokens and it was issued
// without one.
func (r issuerRows) disown(token format.Token) bool {
	isGone := func(issuer format.Issuer) bool { return issuer.IsGone(r.byKey[keys.Token(issuer.ID)]) }
	return (token.Unauthenticated && r.requiresTokens) || slices.ContainsFunc(token.Issuers, isGone)
}

// isDisowned is issuerRows.disown for a token that is to be accepted. It fails unless all issuers are known to exist.
func (s *Service) isDisowned(ctx context.Context, token format.Token) (bool, error) {
	issuers, err := s.readIssuers(ctx, token)
	if err != nil || issuers.disown(token) {
		return err == nil, err
	}
	for key, row := range issuers.byKey {
		if _, err := format.DecodeToken(row.Val); err != nil {
			return false, fmt.Errorf("row %q of its issuer: %w", key, err)
		}
	}
	return false, nil
}
