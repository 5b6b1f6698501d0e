package access

import (
	"crypto/rand"
	"crypto/sha256"
	"encoding/base64"
	"strings"

	"nova/prod/s2"
)

// An issued token is "nova.{id in base64}.{secret}". The id leads to its row, so no index is needed.
const issuedPrefix = "nova."

// NewToken makes a token with an id.
func NewToken(id string) string {
	return issuedPrefix + base64.RawURLEncoding.EncodeToString([]byte(id)) + "." + rand.Text()
}

// IDOf returns the id in a token, and whether the token has the form of an issued one.
func IDOf(token string) (id string, issued bool) {
	rest, hasPrefix := strings.CutPrefix(token, issuedPrefix)
	encoded, _, hasSecret := strings.Cut(rest, ".")
	if !hasPrefix || !hasSecret {
		return "", false
	}
	raw, err := base64.RawURLEncoding.DecodeString(encoded)
	return string(raw), err == nil && s2.CheckTokenID(string(raw)) == nil
}

// Hash is what is stored of a token. It needs no salt and no slowness, because tokens are random.
func Hash(token string) string {
	sum := sha256.Sum256([]byte(token))
	return string(sum[:])
}

// ErrUnknown refuses a request without a valid token.
var ErrUnknown = s2.Errorf(s2.CodeAuthn, "the token is missing, unknown, expired or revoked: send a valid one as the header Authorization: Bearer TOKEN")
