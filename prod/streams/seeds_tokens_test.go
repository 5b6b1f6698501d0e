package streams

import (
	"cmp"
	"slices"
	"strings"
	"time"

	"nova/core"
	"nova/internal/testkit/steptest"
	"nova/prod/s2"
)

type modelToken struct {
	valid           bool
	secret          string // "": its answer was lost
	basins, streams string // prefixes
	lacks           s2.Op
	expires         *time.Time
}

func (t *modelToken) allows(basin, stream string, op s2.Op) bool {
	within := func(name, prefix string) bool { return name == "" || strings.HasPrefix(name, prefix) }
	if t == nil {
		return true
	}
	if op == s2.OpDeleteBasin || op == s2.OpReconfigureBasin {
		return op != t.lacks && within(basin, t.basins) && t.streams == ""
	}
	return op != t.lacks && within(basin, t.basins) && within(stream, t.streams)
}

func (s *seed) issue() {
	id, life := steptest.Pick(s.Case, "id", "t0", "t1"), steptest.Pick(s.Case, "life", 0, time.Hour, 48*time.Hour, time.Second)
	t := &modelToken{valid: true, basins: steptest.Pick(s.Case, "basins", "", "test-b"), streams: steptest.Pick(s.Case, "streams", "", "a")}
	t.lacks = steptest.Pick(s.Case, "lacks", append([]s2.Op{s2.OpCheckTail, s2.OpCreateBasin, s2.OpGetStreamConfig}, s2.AllOps()...)...)
	if s.either("lacks a kind of record") {
		t.lacks = steptest.Pick(s.Case, "kind", s2.OpTrim, s2.OpFence, s2.OpAppend)
	}
	if life > 0 {
		t.expires = new(time.Now().Add(life).Truncate(time.Millisecond))
	}
	q := s.ask("POST", "/access-tokens", s.json(s2.TokenInfo{ID: id, ExpiresAt: t.expires, Scope: s2.Scope{
		Basins: &s2.ResourceSet{Prefix: &t.basins}, Streams: &s2.ResourceSet{Prefix: &t.streams}, AccessTokens: &s2.ResourceSet{Prefix: new("")},
		Ops: slices.DeleteFunc(slices.Clone(s2.AllOps()), func(op s2.Op) bool { return op == t.lacks }),
	}}))
	q.needs("", "", s2.OpIssueToken)
	if by := q.token; by != nil {
		t.expires = cmp.Or(t.expires, by.expires)
		q.refuse(t.lacks != by.lacks || t.basins < by.basins || t.streams < by.streams, s2.CodePermissionDenied)
		q.refuse(by.expires != nil && t.expires.After(*by.expires), s2.CodePermissionDenied)
	}
	q.refuse(s.requiresTokens, s2.CodeAuthn)
	q.refuse(s.tokens[id] != nil && s.tokens[id].valid, s2.CodeExists)
	usesReserve := q.token == nil && life > 0 && life <= time.Hour
	q.refuse(s.percent > core.SlowRewrites || s.percent > core.RefuseCreates && !usesReserve, s2.CodeRateLimited)
	q.ifDone, q.calm = s2.CodeExists, life == time.Second
	if !q.send() {
		return
	}
	s.tokens[id], t.secret = t, answers[s2.IssuedToken](q)[0].AccessToken
	if life == time.Second {
		time.Sleep(life)
		t.valid = false
	}
}

func (s *seed) revoke() {
	id := steptest.Pick(s.Case, "id", "t0", "t1", "t0", strings.Repeat("t", 200))
	q, t := s.ask("DELETE", "/access-tokens/"+id, ""), s.tokens[id]
	q.needs("", "", s2.OpRevokeToken)
	q.refuse(len(id) > 2, s2.CodeBadPath)
	q.refuse(t == nil || !t.valid, s2.CodeTokenNotFound)
	q.ifDone, q.calm = s2.CodeTokenNotFound, q.token == t // It could not repeat its own revocation.
	if q.send() {
		t.valid = false
		time.Sleep(2 * spreads)
	}
}
