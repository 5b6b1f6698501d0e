package client

import (
	"context"
	"crypto/rand"
	"iter"
	"net/http"
	"net/url"

	"nova/prod/s2"
)

// list gives all items of a list whose names have a prefix, page after page. Each of options is
// sent as a query parameter that is true.
func list[P, T any](ctx context.Context, c *Client, path, basin, prefix string, open func(P) ([]T, bool), name func(T) string, options ...string) iter.Seq2[T, error] {
	return func(yield func(T, error) bool) {
		for l := (s2.List{Prefix: prefix, Limit: s2.MaxPage}); ; {
			var page P
			query := l.Query()
			for _, option := range options {
				query.Set(option, "true")
			}
			if _, err := c.call(ctx, &request{method: "GET", path: path, query: query, basin: basin, repeatable: true, want: success{field: "has_more"}}, nil, &page); err != nil {
				yield(*new(T), err)
				return
			}
			items, more := open(page)
			for _, item := range items {
				if !yield(item, nil) {
					return
				}
				l.StartAfter = name(item)
			}
			if !more || len(items) == 0 {
				return
			}
		}
	}
}

// Basins lists the basins whose names have a prefix.
func (c *Client) Basins(ctx context.Context, prefix string) iter.Seq2[s2.BasinInfo, error] {
	return c.basins(ctx, prefix)
}

// BasinsWithUsage is Basins with the Usage of each basin whose metrics the token may see.
func (c *Client) BasinsWithUsage(ctx context.Context, prefix string) iter.Seq2[s2.BasinInfo, error] {
	return c.basins(ctx, prefix, "usage")
}

func (c *Client) basins(ctx context.Context, prefix string, options ...string) iter.Seq2[s2.BasinInfo, error] {
	return list(ctx, c, "/basins", "", prefix,
		func(p s2.BasinList) ([]s2.BasinInfo, bool) { return p.Basins, p.HasMore }, func(b s2.BasinInfo) string { return b.Name }, options...)
}

// CreateBasin creates a basin.
func (c *Client) CreateBasin(ctx context.Context, name string, config s2.BasinConfig) error {
	r := &request{method: "POST", path: "/basins", repeatable: true, fields: []string{"S2-Request-Token", rand.Text()}, want: created}
	_, err := c.call(ctx, r, s2.CreateBasin{Basin: name, EnsureBasin: s2.EnsureBasin{Config: &config}}, nil)
	return err
}

// BasinConfig returns a basin's configuration.
func (c *Client) BasinConfig(ctx context.Context, name string) (config s2.BasinConfig, err error) {
	_, err = c.call(ctx, &request{method: "GET", path: "/basins/" + url.PathEscape(name), repeatable: true, want: basinConfig}, nil, &config)
	return config, err
}

// ConfigureBasin changes a basin's configuration, and returns the new one.
func (c *Client) ConfigureBasin(ctx context.Context, name string, p s2.BasinPatch) (config s2.BasinConfig, err error) {
	_, err = c.call(ctx, &request{method: "PATCH", path: "/basins/" + url.PathEscape(name), repeatable: true, want: basinConfig}, p, &config)
	return config, err
}

// DeleteBasin begins to delete a basin with all its streams. It is not sent again after a lost
// answer, because the name may have been taken again.
func (c *Client) DeleteBasin(ctx context.Context, name string) error {
	r := &request{method: "DELETE", path: "/basins/" + url.PathEscape(name), want: deleted}
	r.isGone = func(ctx context.Context) bool {
		return lacks(c.Basins(ctx, name), func(b s2.BasinInfo) bool { return b.Name == name && b.DeletedAt == nil })
	}
	_, err := c.call(ctx, r, nil, nil)
	return err
}

// Tokens lists the access tokens whose ids have a prefix.
func (c *Client) Tokens(ctx context.Context, prefix string) iter.Seq2[s2.TokenInfo, error] {
	return list(ctx, c, "/access-tokens", "", prefix,
		func(p s2.TokenList) ([]s2.TokenInfo, bool) { return p.AccessTokens, p.HasMore }, func(t s2.TokenInfo) string { return t.ID })
}

// IssueToken returns a new access token. After ErrUndecided, revoke its id and issue it again.
func (c *Client) IssueToken(ctx context.Context, info s2.TokenInfo) (string, error) {
	var issued s2.IssuedToken
	_, err := c.call(ctx, &request{method: "POST", path: "/access-tokens", want: success{status: http.StatusCreated, field: "access_token"}}, info, &issued)
	return issued.AccessToken, err
}

// RevokeToken revokes the access token with an id.
func (c *Client) RevokeToken(ctx context.Context, id string) error {
	r := &request{method: "DELETE", path: "/access-tokens/" + url.PathEscape(id), repeatable: true, want: success{status: http.StatusNoContent}}
	r.isGone = func(ctx context.Context) bool {
		return lacks(c.Tokens(ctx, id), func(t s2.TokenInfo) bool { return t.ID == id })
	}
	_, err := c.call(ctx, r, nil, nil)
	return err
}
