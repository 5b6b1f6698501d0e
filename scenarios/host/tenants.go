package host

import (
	"fmt"
	"net/http"
	"strings"
	"time"

	"nova/prod/api"
	"nova/prod/s2"
)

// floodBytes is the length of a flooding tenant's records. The ledger and the format add less than floodOverhead.
const floodBytes, floodOverhead = 2000, 400

func drawTenantLimits(seed uint64) api.TenantLimits {
	rng := newRand(seed, 82)
	return api.TenantLimits{
		OpenRequests: 4 + rng.Int64N(3), StreamsPerMinute: 1 + rng.Int64N(3),
		BytesPerSecond: 6000 + rng.Int64N(3000), StoredBytes: 17_000 + rng.Int64N(3000),
	}
}

// flood is a tenant who sends one request at a time, by any of its tokens. It counts what has succeeded.
type flood struct {
	limits api.TenantLimits
	tokens []*user

	created, batches int64
	open             map[string]int64 // by method: reads and sessions have their own places
	method           string           // of its present request
}

// explains reports whether a refusal names a limit that the tenant may have reached.
func (f *flood) explains(err error) bool {
	is := func(code s2.Code, limit string) bool {
		return s2.HasCode(err, code) && strings.Contains(err.Error(), limit+"=")
	}
	most := f.batches * (floodBytes + floodOverhead)
	return (is(s2.CodeRateLimited, "open-requests") && f.open[f.method] >= f.limits.OpenRequests) ||
		(is(s2.CodeRateLimited, "streams-per-minute") && f.created >= f.limits.StreamsPerMinute) ||
		(is(s2.CodeRateLimited, "bytes-per-second") && most >= f.limits.BytesPerSecond) ||
		(is(s2.CodeQuotaExhausted, "stored-bytes") && most >= f.limits.StoredBytes)
}

func (f *flood) anyToken() *user { return pick(f.tokens[0].rng, f.tokens...) }

// floodAsATenant has a tenant run into each limit at a star, which may forward. Another tenant is served at each.
func (c *crowd) floodAsATenant() {
	admin, f := c.r.newUser(90), &flood{limits: c.r.shape.tenants}
	defer admin.over.CloseIdleConnections()
	admin.staysAt = admin.anyStar()
	scoped := func(id, prefix string) s2.TokenInfo {
		ops := opsNamed("append read check-tail create-stream issue-access-token")
		return s2.TokenInfo{ID: id, Scope: s2.Scope{Basins: exactly(basin), Streams: withPrefix(prefix), AccessTokens: withPrefix(""), Ops: ops}}
	}
	other := admin.as(admin.issue(scoped("other", c.ordinary.name)))
	admin.tenant = f
	first := admin.as(admin.issue(scoped("first", "flood")))
	f.tokens = []*user{first, admin.as(admin.issue(scoped("renewed", "flood"))), admin.as(first.issue(scoped("narrower", "flood/")))}
	serveOther := func() {
		err := other.probe(c.ordinary, admin.staysAt, servedWithin)
		other.require(err == nil, "beside a tenant at its limit: %v", err)
	}

	t := &topic{name: "flood/0"}
	for ok := first.createTopic(t, settings{}); ok && f.created <= f.limits.StreamsPerMinute; {
		f.created++
		ok = f.anyToken().createTopic(&topic{name: fmt.Sprint("flood/", f.created)}, settings{})
	}
	first.require(f.created == f.limits.StreamsPerMinute, "a tenant with the limits %+v has created %d streams", f.limits, f.created)
	other.createTopic(&topic{name: c.ordinary.name + "/new"}, settings{}) // It is judged.
	first.tail(t, c.r.stars[0])
	f.holdRequests(t, serveOther)
	f.appendUntilFull(t)
	serveOther()
}

func (f *flood) holdRequests(t *topic, meanwhile func()) {
	f.open = map[string]int64{}
	defer func() {
		time.Sleep(time.Second) // The stars notice the ends.
		f.open = nil
	}()
	for range 2*f.limits.OpenRequests + 3 {
		u := f.anyToken()
		var x *exchange
		f.method = pick(u.rng, http.MethodPost, http.MethodGet)
		if f.method == http.MethodPost {
			x = u.openSession(t).exchange
		} else {
			header := []string{"Accept", s2.Events.ContentType()}
			x = u.send(request{method: http.MethodGet, path: u.streamPath(t.name) + "/records", header: header})
		}
		defer x.close()
		x.judgeRefusal()
		x.expect(func(*ledger, window) bool { return f.open[f.method] < f.limits.OpenRequests })
		u.require(time.Since(x.began) < servedWithin, "%s: the answer took %v", x.what, time.Since(x.began))
		if x.err == nil {
			f.open[f.method]++
		}
	}
	meanwhile()
}

func (f *flood) appendUntilFull(t *topic) {
	began := time.Now()
	for time.Since(began) < 5*time.Second {
		u := f.anyToken()
		switch err := u.appendOnce(t, u.plainBatch(1, floodBytes)); {
		case s2.HasCode(err, s2.CodeQuotaExhausted):
			return
		case err != nil:
			time.Sleep(3 * linkTick)
		default:
			before, allowed := f.batches*floodBytes, int64(float64(f.limits.BytesPerSecond)*(1+time.Since(began).Seconds()))
			u.require(before < min(allowed, f.limits.StoredBytes), "a batch passes %+v after %d bytes in %v", f.limits, before, time.Since(began))
			f.batches++
		}
	}
	f.anyToken().require(false, "a tenant with the limits %+v is not full after %d batches", f.limits, f.batches)
}

// appendOnce sends a batch alone, or in a session of its own.
func (u *user) appendOnce(t *topic, b *sentBatch) error {
	if !u.oneIn(4) {
		return u.sendBatch(t, b, nil).err
	}
	s := u.openSession(t)
	defer s.close()
	u.require(s.err == nil, "%s: %v", s.what, s.err)
	return s.add(b)
}
