package host

import (
	"cmp"
	"encoding/json"
	"maps"
	"net/http"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"nova/core/format"
	"nova/core/keys"
	"nova/prod/api"
	"nova/prod/s2"
)

// lapseWithin is how soon all stars refuse a token that is revoked or has expired (docs/access.md).
const lapseWithin = 5 * time.Second

// fileOps has what each right of a tokens file allows: always, without a prefix, and also in all basins.
var fileOps = map[api.Operation][3]string{
	api.MayRead:   {opGroups["stream.read"] + " list-streams list-basins", "get-basin-config basin-metrics", "account-metrics list-locations get-default-location"},
	api.MayAppend: {"append fence"},
	api.MayManage: {opGroups["basin.write"] + " trim", "create-basin reconfigure-basin delete-basin", opGroups["account.write"] + " list-access-tokens"},
}

// writeTokens makes the file with the administrator's token, and one with drawn rights.
func (r *run) writeTokens(dir string) error {
	may := []api.Operation{api.MayRead, api.MayAppend, api.MayManage}
	right := api.Right{Name: "guest", Basin: pick(r.rng, "*", basin, basinNames[0]), Prefix: pick(r.rng, "", "s/")}
	right.May = pick(r.rng, may[:1], may[1:2], may[2:], may[:2], may)
	scope, reach := s2.Scope{Basins: exactly(right.Basin), Streams: withPrefix(right.Prefix), AccessTokens: withPrefix("")}, 2
	if right.Basin == "*" {
		scope.Basins, reach = withPrefix(""), 3
	}
	if right.Prefix != "" {
		reach = 1
	}
	for _, op := range right.May {
		ops := fileOps[op]
		scope.Ops = append(scope.Ops, opsNamed(strings.Join(ops[:reach], " "))...)
	}
	admin, first, err := api.NewToken(api.Right{Name: "admin", Basin: "*", May: may})
	guest, last, bad := api.NewToken(right)
	r.admin, r.guest = credential{token: admin}, credential{token: guest, limits: &s2.TokenInfo{Scope: scope}}
	r.tokensFile, r.adminsLine = filepath.Join(dir, "tokens"), first
	return cmp.Or(err, bad, os.WriteFile(r.tokensFile, slices.Concat(first, last), 0o600))
}

// liveWithFileToken uses the second token of the file, and then removes its line.
func (u *user) liveWithFileToken(topics []*topic) {
	if u.r.tokensFile == "" {
		return
	}
	guest := u.as(u.r.guest)
	guest.tryEverything(topics)
	u.as(credential{token: pick(u.rng, "", "unknown", guest.token+"x")}).expectUnknown()
	next := u.r.tokensFile + ".new"
	if err := cmp.Or(os.WriteFile(next, u.r.adminsLine, 0o600), os.Rename(next, u.r.tokensFile)); err != nil {
		panic(err)
	}
	time.Sleep(followsWithin * time.Millisecond)
	guest.expectUnknown()
}

// expectUnknown requires that each star refuses the user's token.
func (u *user) expectUnknown() {
	for _, star := range u.r.stars {
		q := u.sampleOf(pick(u.rng, slices.Sorted(maps.Keys(routeNeeds))...))
		q.to = star
		if x := call[nothing](u, q, q.text, nil); x.status != http.StatusUnauthorized && !x.isUnavailable() {
			u.r.s.blame(x.what + ": a token that is not valid gets " + http.StatusText(x.status))
		}
	}
}

func absentOrExpired(v version) bool {
	token, err := format.DecodeToken(v.val)
	return !v.exists || err == nil && token.Expired(now())
}

// absentOrDead returns absentOrExpired for a window, in which a token may also have lost one of its issuers.
func (l *ledger) absentOrDead(w window) func(version) bool {
	wasGone := func(issuer format.Issuer) bool {
		return l.had(keys.Token(issuer.ID), w, func(v version) bool { return !v.exists || !strings.Contains(v.val, issuer.Hash) })
	}
	return func(v version) bool {
		token, _ := format.DecodeToken(v.val) // Another row has no issuers.
		return absentOrExpired(v) || slices.ContainsFunc(token.Issuers, wasGone)
	}
}

func (l *ledger) wasAbsentOrDead(key string, w window) bool { return l.had(key, w, l.absentOrDead(w)) }

func (v version) isToken(t s2.TokenInfo) bool {
	var stored s2.TokenInfo
	row, err := format.DecodeToken(v.val)
	return cmp.Or(err, json.Unmarshal([]byte(row.Scope), &stored.Scope)) == nil &&
		credential{limits: &t}.holds(stored.Scope) && credential{limits: &stored}.holds(t.Scope) &&
		row.AutoPrefix == t.AutoPrefixStreams && int64(row.ExpiresAt) == cmp.Or(t.ExpiresAt, new(time.UnixMilli(0))).UnixMilli()
}

// forTopics asks for a token that appends to the topics, and reads them.
func forTopics(id string) s2.TokenInfo {
	return s2.TokenInfo{ID: id, Scope: s2.Scope{Basins: withPrefix(basin), Streams: withPrefix("s"), Ops: opsNamed("append trim fence read check-tail")}}
}

// issue issues a token. It is empty if that has failed.
func (u *user) issue(t s2.TokenInfo) credential {
	var got s2.IssuedToken
	x := call(u, request{method: http.MethodPost, path: "/access-tokens"}, string(encodeJSON(t)), &got)
	if u.limits != nil {
		t.ExpiresAt = cmp.Or(t.ExpiresAt, u.limits.ExpiresAt)
	}
	if s2.HasCode(x.err, s2.CodeInvalid) && t.ExpiresAt != nil && time.Until(*t.ExpiresAt) <= maxSkew*time.Millisecond {
		u.r.net.use(expiredOnItsWay)
		return credential{tokenID: t.ID, limits: &t}
	}
	x.expectCreate(keys.Token(t.ID), func(l *ledger, w window) bool {
		return l.had(keys.Token(t.ID), w, func(v version) bool { return v.isToken(t) && !strings.Contains(v.val, got.AccessToken) })
	})
	return credential{token: got.AccessToken, tokenID: t.ID, limits: &t, tenant: u.tenant}
}

// revoke reports whether a token is known to be revoked.
func (u *user) revoke(id string) bool {
	x := call[nothing](u, request{method: http.MethodDelete, path: "/access-tokens/" + id}, "", nil)
	revoked := x.err == nil
	if s2.HasCode(x.err, s2.CodeTokenNotFound) {
		x.err = nil
	}
	x.expect(func(l *ledger, w window) bool { return l.wasAbsentOrDead(keys.Token(id), w) })
	return revoked
}

// issueIssuer issues a token that may issue those of forTopics.
func (u *user) issueIssuer(id string) credential {
	t := forTopics(id)
	t.Scope.AccessTokens, t.Scope.Ops = withPrefix(""), append(t.Scope.Ops, s2.OpIssueToken)
	return u.issue(t)
}

// liveWithToken takes a token through its life: it stops working soon after it or its issuer is revoked, or it has
// expired, also for open requests, and although its id is issued again.
func (u *user) liveWithToken(topics []*topic) {
	t, asked, lapsed := topics[0], forTopics(pick(u.rng, "t", "t1")), time.Time{}
	if u.oneIn(3) {
		lapsed = time.Now().Add(2 * time.Second).Truncate(time.Second)
		asked.ExpiresAt = new(lapsed.UTC())
	}
	issuer, revoked := u, asked.ID
	if lapsed.IsZero() && u.oneIn(2) {
		revoked = "issuer"
		if issuer = u.as(u.issueIssuer(revoked)); issuer.token == "" {
			u.revoke(revoked)
			return
		}
	}
	holder := u.as(issuer.issue(asked))
	if holder.token == "" {
		u.revoke(asked.ID)
		return
	}
	appending := holder.openSession(t)
	defer appending.close()
	_ = appending.add(u.plainBatch(1, 1)) // It is judged.
	following := holder.send(request{method: http.MethodGet, path: u.streamPath(t.name) + "/records", header: []string{"Content-Type", s2.Session.ContentType()}})
	defer following.close()
	opened, ends := time.Now(), []<-chan time.Time{following.drain(), appending.drain()}
	u.as(credential{token: holder.token[:len(holder.token)-1] + "x"}).expectUnknown()
	if lapsed.IsZero() {
		u.issue(asked)
		if !u.revoke(revoked) {
			return
		}
		if lapsed = time.Now(); u.oneIn(2) {
			u.issue(asked)
		}
	}
	if u.r.shape.weather == stormy && u.oneIn(2) && len(u.r.shape.disasters) == 0 {
		for _, star := range pick(u.rng, []*node{following.to}, u.r.stars) { // The leader would end a forwarded read too.
			if p := star.p.Load(); p != nil {
				p.cutOff(lapseWithin + time.Second)
			}
		}
	}
	for i, open := range []*exchange{following, appending.exchange} {
		ended := <-ends[i]
		late := ended.After(lapsed.Add(lapseWithin)) && ended.After(opened) // A fault may have delayed the opening.
		excuse := delaysEnd(ended)
		if open != following { // It takes no further batch, but waits to hear from its leader what became of the others.
			excuse = func(i *injection) bool { return i.hindersStars() || i.fault == metastoreLost }
		}
		excusable := ended.Before(lapsed.Add(lapseWithin + 2*longestFault))
		u.require(!late || (excusable && open.excused(lateLapse, excuse)), "%s: the request outlives its token by %v", open.what, ended.Sub(lapsed))
	}
	time.Sleep(time.Until(lapsed.Add(lapseWithin)))
	holder.expectUnknown()
	u.listTokens()
}

// drain reads a session's frames, and sends the time of its end.
func (x *exchange) drain() <-chan time.Time {
	ended := make(chan time.Time, 1)
	go func(err error) {
		for err == nil {
			_, err = nextMessage(x.body)
		}
		ended <- time.Now()
	}(x.err)
	return ended
}

// delaysEnd picks the faults that keep a read open until a time. A frozen star cannot end anything, and one of a
// lost metastore does not see the revocation. A star that merely cannot read the token must end its reads.
func delaysEnd(ended time.Time) func(*injection) bool {
	return func(i *injection) bool {
		frozen := i.fault == processFroze && i.hindersStars() && i.from.Before(ended) && i.lasts(ended.Add(-briefAftermath))
		return frozen || i.fault == metastoreLost
	}
}
