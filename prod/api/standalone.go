package api

import (
	"context"

	"nova/prod/s2"
)

// Standalone completes a Service that has no stars, tails or issued tokens, such as that of a cluster's past.
type Standalone struct{}

var errNoTokens = s2.Errorf(s2.CodeNotImplemented, "this server stores no access tokens")

// Refused implements Peers.
func (Standalone) Refused(string) {}

// Gone implements Peers.
func (Standalone) Gone(context.Context, string) bool { return false }

// ListTails refuses.
func (Standalone) ListTails(context.Context, string, s2.List, s2.Tails) (page []s2.StreamTail, more bool, err error) {
	return nil, false, s2.Errorf(s2.CodeNotImplemented, "this server lists no tails: leave the parameter out")
}

// Origin names no cluster.
func (Standalone) Origin() (cluster string, generation uint32) { return "", 0 }

// IssueToken refuses.
func (Standalone) IssueToken(context.Context, s2.TokenInfo, Rights) (string, error) {
	return "", errNoTokens
}

// ListTokens refuses.
func (Standalone) ListTokens(context.Context, s2.List) (s2.TokenList, error) {
	return s2.TokenList{}, errNoTokens
}

// RevokeToken refuses.
func (Standalone) RevokeToken(context.Context, string) error { return errNoTokens }

// TokenRights leaves the decision to the file of tokens.
func (Standalone) TokenRights(context.Context, string) (Rights, error) { return Rights{}, errNoTokens }
