package api_test

import (
	"context"
	"net/http"
	"net/http/httptest"
	"testing"
	"testing/synctest"
	"time"

	"nova/internal/testkit/memory"
	"nova/prod/access"
	"nova/prod/api"
	"nova/prod/s2"
)

// partitioned is a service with one issued token, whose etcd does not answer for a while.
type partitioned struct {
	*memory.Service
	cache       *access.Cache
	token       string
	from, until time.Time
}

func (p *partitioned) TokenRights(ctx context.Context, token string) (api.Rights, error) {
	return p.cache.Rights(ctx, token)
}

func (p *partitioned) ReadToken(ctx context.Context, _ string) (string, api.Rights, error) {
	_, err := p.ReadRevocation(ctx)
	return access.Hash(p.token), access.Everything, err
}

func (p *partitioned) ReadRevocation(ctx context.Context) (int64, error) {
	if time.Now().After(p.from) {
		select {
		case <-ctx.Done():
		case <-time.After(time.Until(p.until)):
		}
	}
	return 1, ctx.Err()
}

func TestAFollowerOutlastsOnlyAShortOutageOfEtcd(t *testing.T) {
	for _, outage := range []time.Duration{1900 * time.Millisecond, time.Hour} {
		for begin := time.Millisecond; begin < 6*time.Second; begin += 500 * time.Millisecond {
			synctest.Test(t, func(t *testing.T) {
				p := &partitioned{Service: memory.New(basin), token: access.NewToken("t"), from: time.Now().Add(begin), until: time.Now().Add(begin + outage)}
				p.cache = access.NewCache(p)
				if _, err := p.CreateStream(t.Context(), basin, s2.CreateStream{Stream: "x"}, ""); err != nil {
					t.Fatal(err)
				}
				w, r := httptest.NewRecorder(), httptest.NewRequest("GET", "/v1/streams/x/records?wait=60", nil)
				r.Header = http.Header{"S2-Basin": {basin}, "Authorization": {"Bearer " + p.token}}
				r.Header.Set("Nova-Forwarded", "1") // One try: the client's own server would check the token again.
				api.New(api.Config{Service: p}).ServeHTTP(w, r)
				if long := outage == time.Hour; long && (w.Code != 502 || time.Since(p.from) > 4*time.Second) || !long && w.Code != 200 {
					t.Errorf("an outage of %v from %v on: after %v: %d %s", outage, begin, time.Since(p.from), w.Code, w.Body)
				}
				time.Sleep(time.Minute) // Reads in the background time out.
			})
		}
	}
}
