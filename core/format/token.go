package format

import "nova/core"

// Token is the value of an access token's row. It never changes.
type Token struct {
	Hash       string  // SHA-256 of the token
	Scope      string  // JSON, as in the API
	ExpiresAt  core.Ms // 0: never
	AutoPrefix bool
}

// Expired reports whether the token has expired at a time.
func (t Token) Expired(now core.Ms) bool { return t.ExpiresAt != 0 && t.ExpiresAt <= now }

// Encode is the value of a token.
func (t Token) Encode() string {
	w := beginValue(tagToken, 16+len(t.Hash)+len(t.Scope))
	w.text(t.Hash)
	w.text(t.Scope)
	w.ms(t.ExpiresAt)
	w.flags(t.AutoPrefix)
	return w.end()
}

// DecodeToken decodes the value of a token.
func DecodeToken(v string) (Token, error) {
	r := openValue(tagToken, v)
	t := Token{Hash: r.text(), Scope: r.text(), ExpiresAt: r.ms()}
	r.flags(&t.AutoPrefix)
	if err := r.finish(); err != nil {
		return Token{}, err
	}
	return t, nil
}
