package streams

import (
	"io"
	"net/http"
	"net/http/httptest"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"

	"nova/core"
	"nova/core/keys"
	"nova/prod/api"
	"nova/prod/s2"
)

// Another star changes a token between a request's read and its write.
func TestAnOvertakenRequestLeavesTheNewerToken(t *testing.T) {
	synctest.Test(t, testAnOvertakenRequestLeavesTheNewerToken)
}

func testAnOvertakenRequestLeavesTheNewerToken(t *testing.T) {
	var first atomic.Pointer[func()]
	f := newFleet(t)
	f.stores.BeforeMetaRequest(func(op *core.Op) {
		if slices.ContainsFunc(op.Txn, func(w core.Write) bool { return w.Version.Key == keys.Token("app") }) {
			if overtake := first.Swap(nil); overtake != nil {
				(*overtake)()
			}
		}
	})
	a, _ := f.service("a")
	b, _ := f.service("b")
	ctx, info := t.Context(), s2.TokenInfo{ID: "app", Scope: s2.Scope{Ops: []s2.Op{s2.OpRead, s2.OpRead}}}
	var newer atomic.Pointer[string]
	issue := func() {
		token, err := b.IssueToken(ctx, info, api.Rights{})
		if newer.Store(&token); err != nil {
			t.Error(err)
		}
	}
	checkNewer := func(after string) {
		t.Helper()
		if _, err := a.TokenRights(ctx, *newer.Load()); err != nil {
			t.Errorf("after %s, the newer token is refused: %v", after, err)
		}
	}

	first.Store(&issue)
	if _, err := a.IssueToken(ctx, info, api.Rights{}); said(err) != s2.CodeExists {
		t.Errorf("the second issue of one id: %v", err)
	}
	checkNewer("an issue")

	first.Store(new(func() {
		if err := b.RevokeToken(ctx, info.ID); err != nil {
			t.Error(err)
		}
		issue()
	}))
	must(t, a.RevokeToken(ctx, info.ID))
	checkNewer("the revocation of the older one")

	list, err := a.ListTokens(ctx, s2.List{Limit: 10})
	must(t, err)
	if len(list.AccessTokens) != 1 || !slices.Equal(list.AccessTokens[0].Scope.Ops, []s2.Op{s2.OpRead}) {
		t.Errorf("the tokens are %+v, want one that has its operation once", list.AccessTokens)
	}
}

// bodyAfter is a request's body that runs a function before its first byte.
type bodyAfter struct {
	io.Reader
	first func()
}

func (b bodyAfter) Read(p []byte) (int, error) {
	b.first()
	return b.Reader.Read(p)
}

func TestATokenThatIsRevokedDuringTheBodyChangesNothing(t *testing.T) {
	synctest.Test(t, testATokenThatIsRevokedDuringTheBodyChangesNothing)
}

func testATokenThatIsRevokedDuringTheBodyChangesNothing(t *testing.T) {
	s := newSecured(t)
	token := s.issue("slow", `"scope":{`+everyResource+`,"ops":["create-stream"]}`)
	revoke := sync.OnceFunc(func() { must(t, s.leader.RevokeToken(t.Context(), "slow")) })
	r := httptest.NewRequest(http.MethodPost, "http://127.0.0.1/v1/streams", bodyAfter{strings.NewReader(`{"stream":"late"}`), revoke})
	r.Header = http.Header{"Authorization": {"Bearer " + token}, "S2-Basin": {basinName}, "Content-Type": {"application/json"}}
	w := httptest.NewRecorder()
	if api.New(api.Config{Service: s.leader, Tokens: s.tokens}).ServeHTTP(w, r); w.Code != http.StatusUnauthorized {
		t.Errorf("%d %s", w.Code, w.Body)
	}
	s.expect(s.admin, "GET /streams/late", "", http.StatusNotFound, "")
}
