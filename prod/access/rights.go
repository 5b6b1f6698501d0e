// Package access decides what the holder of a token may do, and caches issued tokens.
package access

import (
	"slices"
	"strings"
	"time"

	"nova/core/format"
	"nova/prod/access/tenant"
	"nova/prod/s2"
)

// Set is one name, or all names with a prefix. The zero value is empty.
type Set struct {
	Name     string
	IsPrefix bool
}

// All is the set of all names.
var All = Set{IsPrefix: true}

func setOf(s *s2.ResourceSet) Set {
	switch {
	case s != nil && s.Exact != nil:
		return Set{Name: *s.Exact}
	case s != nil && s.Prefix != nil:
		return Set{Name: *s.Prefix, IsPrefix: true}
	}
	return Set{}
}

// covers reports whether other is a subset.
func (s Set) covers(other Set) bool {
	return other == Set{} || other == s || s.IsPrefix && strings.HasPrefix(other.Name, s.Name)
}

// isSome reports whether the set has some names, but not all.
func (s Set) isSome() bool { return s.Name != "" }

// Ops is a set of operations, one bit each. It is never stored.
type Ops uint64

var allOps = s2.AllOps()

// OpsOf returns the set of those operations that this release knows.
func OpsOf(ops ...s2.Op) (set Ops) {
	for _, op := range ops {
		if i, known := slices.BinarySearch(allOps, op); known {
			set |= 1 << i
		}
	}
	return set
}

// Grant allows operations on sets of resources.
type Grant struct {
	Ops                     Ops
	Basins, Streams, Tokens Set
}

// Rights is what the holder of a token may do.
type Rights struct {
	Grants     []Grant
	AutoPrefix string    // precedes every stream name that the holder sends
	ExpiresAt  time.Time // zero: never
	// TrustedUntil is when an issued token must have been checked again. It is zero for others.
	TrustedUntil time.Time

	Name   string     // the id of an issued token, or the name of one in the file
	Tenant *tenant.ID // nil unless the token was issued

	Hash    string          // of an issued token; "" for others
	Issuers []format.Issuer // of an issued token; see format.Token
	// Unauthenticated says that the request has no token, or one that such a request has issued, directly or not.
	Unauthenticated bool
}

// MaxDepth bounds a chain of issued tokens, each made by the one before. Checking a token reads the whole chain.
const MaxDepth = 8

// IssuersOfNext returns format.Token.Issuers for a token that the holder issues.
func (r Rights) IssuersOfNext() []format.Issuer {
	if r.Hash == "" {
		return nil
	}
	return append(slices.Clip(r.Issuers), format.Issuer{ID: r.Name, Hash: r.Hash})
}

// Everything is what a server without a tokens file allows anybody.
var Everything = Rights{Grants: []Grant{{OpsOf(allOps...), All, All, All}}, Unauthenticated: true}

// RightsOf returns the rights of an issued token.
func RightsOf(t s2.TokenInfo) Rights {
	g := Grant{OpsOf(t.Scope.Allowed()...), setOf(t.Scope.Basins), setOf(t.Scope.Streams), setOf(t.Scope.AccessTokens)}
	r := Rights{Grants: []Grant{g}, Name: t.ID}
	r.Tenant = &tenant.ID{Basin: g.Basins.Name, BasinIsPrefix: g.Basins.IsPrefix, Stream: g.Streams.Name, StreamIsPrefix: g.Streams.IsPrefix}
	if t.AutoPrefixStreams {
		r.AutoPrefix = g.Streams.Name
	}
	if t.ExpiresAt != nil {
		r.ExpiresAt = *t.ExpiresAt
	}
	return r
}

var wholeBasinOps = OpsOf(s2.WholeBasinOps()...)

// covers reports whether g has one of the wanted operations on all the wanted resources. A grant that is
// limited to some streams can only pass wholeBasinOps on to another such grant, where they have no effect either.
func (g Grant) covers(want Grant) bool {
	ops := g.Ops & want.Ops
	if g.Streams.isSome() && !want.Streams.isSome() {
		ops &^= wholeBasinOps
	}
	return ops != 0 && g.Basins.covers(want.Basins) && g.Streams.covers(want.Streams) && g.Tokens.covers(want.Tokens)
}

// Holds reports whether one of the wanted operations is allowed on all the wanted resources.
func (r Rights) Holds(want Grant) bool {
	return slices.ContainsFunc(r.Grants, func(g Grant) bool { return g.covers(want) })
}

// readOps change nothing.
var readOps = func() Ops {
	read := &s2.ReadWrite{Read: true}
	return OpsOf(s2.Scope{OpGroups: &s2.OpGroups{Account: read, Basin: read, Stream: read}}.Allowed()...)
}()

// KindOf returns how a request counts that is no read of records. It goes by the token alone, because even a
// write that will be refused may stay open until its body has come.
func (r Rights) KindOf() tenant.Kind {
	if r.Holds(Grant{Ops: ^readOps}) {
		return tenant.Other
	}
	return tenant.OfReader
}

// Check refuses unless one of the operations is allowed on a stream. An empty name is not checked:
// operations on basins have no stream.
func (r Rights) Check(basin, stream string, anyOf ...s2.Op) error {
	if r.Holds(Grant{Ops: OpsOf(anyOf...), Basins: Set{Name: basin}, Streams: Set{Name: stream}}) {
		return nil
	}
	return r.denied(anyOf[0], strings.TrimSuffix(basin+"/"+stream, "/"))
}

// CheckToken refuses unless an operation is allowed on the token with an id.
func (r Rights) CheckToken(id string, op s2.Op) error {
	if r.Holds(Grant{Ops: OpsOf(op), Tokens: Set{Name: id}}) {
		return nil
	}
	return r.denied(op, id)
}

func (r Rights) denied(op s2.Op, resource string) error {
	if r.Holds(Grant{Ops: OpsOf(op)}) {
		return s2.Errorf(s2.CodePermissionDenied, "%q is outside the token's scope for the operation %s", resource, op)
	}
	if slices.ContainsFunc(r.Grants, func(g Grant) bool { return g.Ops&OpsOf(op) != 0 }) {
		return s2.Errorf(s2.CodePermissionDenied, "the token is limited to some streams, and %s acts on a whole basin: use a token without that limit", op)
	}
	return s2.Errorf(s2.CodePermissionDenied, "the token does not allow the operation %s (in a tokens file: %s)", op, fileRightFor(op))
}

// Delegate refuses a token that would allow more, or live longer, than its issuer's. It returns the
// token as it is to be issued.
func (r Rights) Delegate(t s2.TokenInfo, now time.Time) (s2.TokenInfo, error) {
	if err := r.CheckToken(t.ID, s2.OpIssueToken); err != nil {
		return t, err
	}
	if len(r.IssuersOfNext()) >= MaxDepth {
		return t, s2.Errorf(s2.CodePermissionDenied, "your token is the last of %d, each issued by the one before, and that is the limit: issue the new token with an earlier one", MaxDepth)
	}
	want := RightsOf(t).Grants[0]
	for _, op := range t.Scope.Allowed() {
		if want.Ops = OpsOf(op); !r.Holds(want) {
			return t, s2.Errorf(s2.CodePermissionDenied, "a token cannot issue more than it holds: yours does not allow %s on all basins, streams and tokens of this scope", op)
		}
	}
	switch {
	case t.ExpiresAt != nil && (!t.ExpiresAt.After(now) || t.ExpiresAt.UTC().Year() > 9999):
		return t, s2.Errorf(s2.CodeInvalid, "expires_at is %s: give a time after %s, and before the year 10000", utc(*t.ExpiresAt), utc(now))
	case r.ExpiresAt.IsZero():
	case t.ExpiresAt == nil:
		t.ExpiresAt = &r.ExpiresAt
	case t.ExpiresAt.UnixMilli() > r.ExpiresAt.UnixMilli():
		return t, s2.Errorf(s2.CodePermissionDenied, "a token cannot outlive its issuer: yours expires at %s", utc(r.ExpiresAt))
	}
	return t, nil
}

func utc(t time.Time) string { return t.UTC().Format(time.RFC3339) }
