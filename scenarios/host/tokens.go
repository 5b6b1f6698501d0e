package host

import (
	"fmt"
	"net/http"
	"os"
	"path/filepath"
	"time"

	"nova/core/format"
	"nova/core/keys"
	"nova/prod/front"
	"nova/prod/s2"
)

// lapseWithin is how soon all stars refuse a token that is revoked or has expired (docs/access.md).
const lapseWithin = 5 * time.Second

// writeTokens makes the file with the administrator's token.
func (r *run) writeTokens(dir string) error {
	may := []front.Operation{front.MayRead, front.MayAppend, front.MayManage}
	token, line, err := front.NewToken(front.Right{Name: "admin", Basin: "*", May: may})
	if err != nil {
		return err
	}
	r.admin, r.tokensFile = credential{token: token}, filepath.Join(dir, "tokens")
	return os.WriteFile(r.tokensFile, line, 0o600)
}

func absentOrExpired(v version) bool {
	token, err := format.DecodeToken(v.val)
	return !v.exists || err == nil && token.Expired(now()+maxSkew)
}

// issue issues a token for some operations on the topics. It is empty if that has failed.
func (u *user) issue(id, ops, more string) credential {
	var got s2.IssuedToken
	body := fmt.Sprintf(`{"id":%q,"scope":{"basins":{"exact":%q},"streams":{"prefix":"s"},"ops":[%s]}%s}`, id, basin, ops, more)
	x := call(u, request{method: http.MethodPost, path: "/access-tokens"}, body, &got)
	x.expectCreate(basin, "", keys.Token(id), func(l *ledger, w window) bool { return l.had(keys.Token(id), w, present) })
	return credential{got.AccessToken, id}
}

// revoke reports whether a token is known to be revoked.
func (u *user) revoke(id string) bool {
	x := call[nothing](u, request{method: http.MethodDelete, path: "/access-tokens/" + id}, "", nil)
	revoked := x.err == nil
	if s2.HasCode(x.err, s2.CodeTokenNotFound) {
		x.err = nil
	}
	x.expect(basin, "", func(l *ledger, w window) bool { return l.had(keys.Token(id), w, absentOrExpired) })
	return revoked
}

// liveWithToken takes a token through its life: it allows what it names and nothing else, and stops
// working soon after it is revoked or has expired, also for a read that is open.
func (u *user) liveWithToken(t *topic) {
	defer u.over.CloseIdleConnections()
	id, expiry, lapsed := pick(u.rng, "t", "t1"), "", time.Time{}
	if u.oneIn(3) {
		lapsed = time.Now().Add(2 * time.Second).Truncate(time.Second)
		expiry = fmt.Sprintf(`,"expires_at":%q`, lapsed.UTC().Format(time.RFC3339))
	}
	holder := &user{r: u.r, rng: newRand(u.rng.Uint64(), 0), over: u.over, credential: u.issue(id, `"read","check-tail"`, expiry)}
	u.list("/access-tokens", "", keys.Token, pick(u.rng, "", "t"), pick(u.rng, "", "t"))
	if holder.token == "" {
		u.revoke(id)
		return
	}
	following := holder.send(request{method: http.MethodGet, path: streamPath(t.name) + "/records", header: []string{"Content-Type", s2.Session.ContentType()}})
	defer following.close()
	if lapsed.IsZero() {
		holder.tail(t, nil)
		holder.askBeyondScope()
		if !u.revoke(id) {
			return
		}
		lapsed = time.Now()
	}
	// A frozen star cannot end anything.
	deadline := lapsed.Add(lapseWithin)
	if u.r.shape.weather == stormy {
		deadline = deadline.Add(2 * longestFault)
	}
	for err := following.err; err == nil; {
		if _, err = nextMessage(following.body); time.Now().After(deadline) {
			u.r.s.blame(following.what + ": the read outlives its token")
			return
		}
	}
	if u.oneIn(3) { // The wait is costly.
		time.Sleep(time.Until(lapsed.Add(lapseWithin)))
		call[nothing](holder, request{method: http.MethodGet, path: streamPath(t.name) + "/records/tail"}, "", nil).expectRefusal(s2.CodeAuthn)
	}
}

// askBeyondScope sends some requests that a token for reading the topics does not allow.
func (u *user) askBeyondScope() {
	for range 4 {
		q := pick(u.rng,
			[3]string{"GET", "/streams/other/records"}, [3]string{"GET", "/streams/s"}, [3]string{"PUT", "/streams/s"},
			[3]string{"PATCH", "/streams/s", "{}"}, [3]string{"DELETE", "/streams/s"}, [3]string{"POST", "/streams", `{"stream":"s"}`},
			[3]string{"POST", "/streams/s/records", `{"records":[{}]}`}, [3]string{"POST", "/basins", `{"basin":"another-basin"}`},
			[3]string{"GET", "/basins/" + basin}, [3]string{"PUT", "/basins/" + basin}, [3]string{"PATCH", "/basins/" + basin, "{}"},
			[3]string{"DELETE", "/basins/" + basin}, [3]string{"DELETE", "/access-tokens/t"})
		call[nothing](u, request{method: q[0], path: q[1]}, q[2], nil).expectRefusal(s2.CodePermissionDenied)
	}
	if u.r.tokensFile != "" {
		stranger := &user{r: u.r, rng: u.rng, over: u.over, credential: credential{token: "unknown"}}
		path := pick(u.rng, "/basins", "/basins/"+basin, "/streams", "/streams/s", "/access-tokens")
		call[nothing](stranger, request{method: http.MethodGet, path: path}, "", nil).expectRefusal(s2.CodeAuthn)
	}
}
