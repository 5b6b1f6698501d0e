package streams

import (
	"fmt"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"nova/core/keys"
	"nova/prod/access"
	"nova/prod/api"
	"nova/prod/s2"
)

const issuerScope = `"scope":{` + everyResource + `,"ops":["issue-access-token","list-streams","read"]}`

func (s *secured) issueBy(issuer, id string) string {
	s.t.Helper()
	return strings.Split(s.expect(issuer, "POST /access-tokens", fmt.Sprintf(`{"id":%q,%s}`, id, issuerScope), 201, "access_token"), `"`)[3]
}

func (s *secured) tokenRows() int {
	s.t.Helper()
	from, end := keys.TokensRange()
	rows, _, err := s.leader.Session.Scan(s.t.Context(), from, end, 100)
	must(s.t, err)
	return len(rows)
}

func TestATokenDiesWithItsIssuer(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := newSecured(t)
		s.expect(s.admin, "PUT /streams/a", "", 201, "")
		parent, other := s.issueBy(s.admin, "parent"), s.issueBy(s.issueBy(s.admin, "uncle"), "cousin")
		child := s.issueBy(parent, "child")
		grandchild, unused := s.issueBy(child, "grandchild"), s.issueBy(child, "unused")
		following := s.send(0, grandchild, "GET /streams/a/records", nil, s2.Events) // at the star that does not revoke
		s.expect(grandchild, "GET /streams", "", 200, "")
		late, err := s.leader.TokenRights(t.Context(), child)
		must(t, err)

		s.expect(s.admin, "DELETE /access-tokens/parent", "", 204, "")
		revoked := time.Now()
		for _, token := range []string{parent, child, grandchild, unused} {
			s.expect(token, "GET /streams", "", 401, "revoked")
		}
		if _, err := s.leader.IssueToken(t.Context(), s2.TokenInfo{ID: "late"}, late); said(err) != s2.CodeAuthn {
			t.Errorf("an issue by a token that is still cached: %v", err)
		}
		if end := s.body(following); !strings.Contains(end, "revoked") || time.Since(revoked) > 5*time.Second {
			t.Errorf("the read ends after %v with %q", time.Since(revoked), end)
		}

		s.issueBy(s.admin, "parent") // The id does not bring them back.
		if _, err := s.leader.TokenRights(t.Context(), unused); said(err) != s2.CodeAuthn {
			t.Errorf("a token of an earlier issuer with that id: %v", err)
		}
		if list := s.expect(s.admin, "GET /access-tokens", "", 200, "cousin"); strings.Contains(list, "child") {
			t.Errorf("dead tokens are listed: %s", list)
		}
		s.expect(s.admin, "DELETE /access-tokens/unused", "", 404, "access_token_not_found")
		s.expect(s.issueBy(s.admin, "child"), "GET /streams", "", 200, "")
		s.expect(other, "GET /streams", "", 200, "")
		_, err = s.leader.Session.SweepTokens(t.Context(), "", true)
		if rows := s.tokenRows(); err != nil || rows != 4 {
			t.Errorf("%d rows are left, want those of parent, child, uncle and cousin: %v", rows, err)
		}
	})
}

func TestAChainOfTokensIsBounded(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := newSecured(t)
		last := s.admin
		for i := range access.MaxDepth {
			last = s.issueBy(last, fmt.Sprint(i))
		}
		s.expect(last, "POST /access-tokens", `{"id":"more",`+issuerScope+`}`, 403, "issue the new token with an earlier one")
		s.expect(s.admin, "DELETE /access-tokens/0", "", 204, "")
		s.expect(last, "GET /streams", "", 401, "revoked")
	})
}

func TestATokenThatAnybodyCouldIssueDiesWithATokensFile(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f, ctx := newFleet(t), t.Context()
		open, _ := f.service("a")
		secured, _ := f.service("b")
		secured.RequiresTokens = true
		issue := func(id string, by api.Rights) (string, api.Rights) {
			token, err := open.IssueToken(ctx, s2.TokenInfo{ID: id}, by)
			must(t, err)
			rights, err := open.TokenRights(ctx, token)
			must(t, err)
			return token, rights
		}
		anybodys, rights := issue("anybody's", access.Everything)
		child, _ := issue("its child", rights)
		ofFile, _ := issue("of the file", api.Rights{})
		for token, valid := range map[string]bool{anybodys: false, child: false, ofFile: true} {
			if _, err := secured.TokenRights(ctx, token); (err == nil) != valid {
				t.Errorf("%s: %v", token, err)
			}
		}
		if list, err := secured.ListTokens(ctx, s2.List{Limit: 10}); err != nil || len(list.AccessTokens) != 1 {
			t.Errorf("the list is %+v: %v", list, err)
		}
	})
}
