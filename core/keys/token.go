package keys

// Token is the row of an access token. The id is not escaped, so rows sort as ids do.
func Token(id string) string { return "token/" + id }

// ParseToken is the inverse of Token.
func ParseToken(key string) (id string, err error) {
	c := keyReader{rest: key}
	c.literal(Token(""))
	id = c.remainder()
	return id, c.finish("token", key)
}

// TokensRange holds every Token row.
func TokensRange() (from, end string) { return prefixRange(Token("")) }

// RevocationKey is an empty row that every revocation of an access token rewrites. While its
// revision is unchanged, the tokens that a star has cached are still valid.
const RevocationKey = "revocation"
