package client

import (
	"cmp"
	"context"
	"encoding/base64"
	"errors"
	"fmt"
	"slices"
	"strings"
	"sync/atomic"
	"time"

	"nova/internal/human"
	"nova/internal/retry"
	"nova/prod/s2"
)

// Deletion deletes all streams of a Prefix, and revokes the tokens with which a client could create them again.
// Prefix.PlanDeletion makes one. Its counters may be read while it runs.
type Deletion struct {
	Extent
	// Tokens has the ids of the issued tokens whose scope is exactly the basin, and lies within the prefix.
	// Tokens of a server's file cannot be listed.
	Tokens []string
	// TokensUnseen says that the caller may not list tokens, so none is revoked.
	TokensUnseen bool

	Deleted    atomic.Int64 // streams
	Revoked    atomic.Int64 // tokens
	NotRevoked atomic.Int64 // tokens that the caller may list, but not revoke

	// DeletedAt is a time, by the servers' clocks, by which every stream was deleted. A successful Run sets it.
	// Keep it for Client.Erasure.
	DeletedAt time.Time

	of *Prefix
}

// ErrStreamsReappear is wrapped by the error of a Deletion during which some client keeps creating streams.
var ErrStreamsReappear = errors.New("streams keep appearing")

// ErrTokensReappear is wrapped by the error of a Deletion during which a token within the prefix was issued.
var ErrTokensReappear = errors.New("new tokens lie within the prefix")

const (
	// mostPasses is how often a Deletion goes through the streams.
	mostPasses = 3
	// revokedWithin is how long a server may still accept a revoked token.
	revokedWithin = 5 * time.Second
)

// PlanDeletion finds the streams and the tokens, and changes nothing.
func (p *Prefix) PlanDeletion(ctx context.Context) (*Deletion, error) {
	extent, err := p.extent(ctx, s2.OpDeleteStream)
	if err != nil {
		return nil, err
	}
	return p.findTokens(ctx, extent)
}

func (p *Prefix) findTokens(ctx context.Context, extent Extent) (*Deletion, error) {
	d := &Deletion{Extent: extent, of: p}
	for token, err := range p.c.Tokens(ctx, "") {
		switch {
		case s2.HasCode(err, s2.CodeNotImplemented): // The server stores no tokens.
		case s2.HasCode(err, s2.CodePermissionDenied):
			d.TokensUnseen = true
		case err != nil:
			return nil, fmt.Errorf("list the tokens: %w", err)
		case extent.contains(token.Scope):
			d.Tokens = append(d.Tokens, token.ID)
		}
	}
	if i := slices.IndexFunc(d.Tokens, p.c.isOwnToken); i >= 0 {
		return nil, fmt.Errorf("your own token %s lies within the prefix, and would be revoked before any stream is deleted: use a token with a wider scope",
			human.Quote(d.Tokens[i]))
	}
	return d, nil
}

// contains reports whether a scope has only names within the extent. A scope has whole names, also with an auto-prefix.
func (e Extent) contains(scope s2.Scope) bool {
	if scope.Basins == nil || scope.Basins.Exact == nil || *scope.Basins.Exact != e.Basin || scope.Streams == nil {
		return false
	}
	return strings.HasPrefix(*cmp.Or(scope.Streams.Exact, scope.Streams.Prefix, new("")), e.Prefix)
}

// isOwnToken goes by the form of an issued token, which has its id.
func (c *Client) isOwnToken(id string) bool {
	return strings.HasPrefix(c.token, "nova."+base64.RawURLEncoding.EncodeToString([]byte(id))+".")
}

// Run revokes the tokens, waits until every server refuses them, and deletes the streams. Before the first stream
// is deleted it calls begin, unless that is nil, with the time to which a recovery must go back. No recovery brings
// a token back. After an error, plan the deletion again.
func (d *Deletion) Run(ctx context.Context, begin func(Clock)) error {
	if err := concurrently(ctx, d.Tokens, d.revoke); err != nil {
		return err
	}
	if !d.TokensUnseen { // An interrupted run may just have revoked some.
		if err := retry.Sleep(ctx, revokedWithin); err != nil {
			return err
		}
	}
	for pass := 0; ; pass++ {
		found := false
		err := d.of.eachPage(ctx, s2.OpDeleteStream, func(names []string) error {
			if pass == mostPasses {
				return fmt.Errorf("%w, such as %s, after %d passes: stop the client that creates them, whose token may be of a file or "+
					"have a wider scope, and repeat the deletion", ErrStreamsReappear, human.Quote(names[0]), mostPasses)
			}
			if pass == 0 && !found && begin != nil {
				clock, err := d.of.c.Clock(ctx)
				if err != nil {
					return err
				}
				begin(clock)
			}
			found = true
			return concurrently(ctx, names, d.delete)
		})
		if err != nil {
			return err
		}
		if !found {
			return d.finish(ctx)
		}
	}
}

// finish sets DeletedAt, unless a token has been issued since the plan. Nobody has agreed to revoke that one.
func (d *Deletion) finish(ctx context.Context) error {
	now, err := d.of.findTokens(ctx, d.Extent)
	if err != nil {
		return err
	}
	if len(now.Tokens) > int(d.NotRevoked.Load()) {
		return fmt.Errorf("%w: stop what issues them, and repeat the deletion", ErrTokensReappear)
	}
	clock, err := d.of.c.Clock(ctx)
	d.DeletedAt = clock.Now
	return err
}

func (d *Deletion) revoke(ctx context.Context, id string) error {
	switch err := d.of.c.RevokeToken(ctx, id); {
	case err == nil, s2.HasCode(err, s2.CodeTokenNotFound): // It has expired, or has died with its issuer.
		d.Revoked.Add(1)
	case s2.HasCode(err, s2.CodePermissionDenied):
		d.NotRevoked.Add(1)
	default:
		return fmt.Errorf("revoke the token %s: %w", human.Quote(id), err)
	}
	return nil
}

// delete names no id, unlike Stream.Delete: a later stream of the name must go too.
func (d *Deletion) delete(ctx context.Context, name string) error {
	r := d.of.c.Stream(d.Basin, name).deleteRequest()
	r.repeatable = true
	if _, err := d.of.c.call(ctx, r, nil, nil); err != nil && !s2.HasCode(err, s2.CodeStreamNotFound) {
		return fmt.Errorf("delete %s: %w", human.Quote(name), err)
	}
	d.Deleted.Add(1)
	return nil
}
