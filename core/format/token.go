package format

import "nova/core"

// Token is the value of an access token's row. It never changes.
type Token struct {
	Hash       string  // SHA-256 of the token
	Scope      string  // JSON, as in the API
	ExpiresAt  core.Ms // 0: never
	AutoPrefix bool

	// Issuers has the issued token that made this one, after the issuers of that token. The token is valid only
	// while all of them exist. Before format 4 no token has any.
	Issuers []Issuer `json:",omitzero"`
	// Unauthenticated says that a request without a token has made it, or its first issuer. A server that
	// requires tokens refuses it.
	Unauthenticated bool `json:",omitzero"`
}

// Issuer names an issued token. Its id leads to its row, and its hash tells it from a later token with that id.
type Issuer struct{ ID, Hash string }

// IsGone reports whether the issuer no longer exists, given the row of its id. It then never exists again.
// A row that does not decode may still be the issuer's.
func (i Issuer) IsGone(row core.Row) bool {
	token, err := DecodeToken(row.Val)
	return row.Rev == 0 || (err == nil && token.Hash != i.Hash)
}

// Expired reports whether the token has expired at a time.
func (t Token) Expired(now core.Ms) bool { return t.ExpiresAt != 0 && t.ExpiresAt <= now }

// Encode is the value of a token.
func (t Token) Encode() string {
	w := beginValue(tagToken, 16+len(t.Hash)+len(t.Scope))
	w.text(t.Hash)
	w.text(t.Scope)
	w.ms(t.ExpiresAt)
	w.flags(t.AutoPrefix, t.Unauthenticated, len(t.Issuers) > 0)
	if len(t.Issuers) > 0 {
		w.uvarint(uint64(len(t.Issuers)))
	}
	for _, issuer := range t.Issuers {
		w.text(issuer.ID)
		w.text(issuer.Hash)
	}
	return w.end()
}

const leastIssuer = 2 // bytes that an issuer has at least, encoded

// DecodeToken decodes the value of a token.
func DecodeToken(v string) (Token, error) {
	r := openValue(tagToken, v)
	t := Token{Hash: r.text(), Scope: r.text(), ExpiresAt: r.ms()}
	var hasIssuers bool
	r.flags(&t.AutoPrefix, &t.Unauthenticated, &hasIssuers)
	if hasIssuers {
		for range r.count(leastIssuer) {
			t.Issuers = append(t.Issuers, Issuer{ID: r.text(), Hash: r.text()})
		}
		r.check(len(t.Issuers) > 0, "an empty list of issuers")
	}
	if err := r.finish(); err != nil {
		return Token{}, err
	}
	return t, nil
}
