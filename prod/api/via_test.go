package api_test

import (
	"net/http"
	"testing"
	"time"

	"nova/prod/api"
)

func TestEveryAnswerToAProxiedRequestHasVia(t *testing.T) {
	onEveryPath(t, api.TenantLimits{}, func(t *testing.T, p *limitedPair) {
		c := &http.Client{Transport: p.client, Timeout: time.Minute}
		for _, path := range []string{"/v1/streams/x/records?seq_num=0&wait=1", "/v1/streams/missing/records", "/v1/basins", "/v1/streams//records"} {
			for header, want := range map[string]int{"X-Forwarded-For": 1, "Forwarded": 1, "X-Other": 0} {
				r, err := http.NewRequestWithContext(t.Context(), http.MethodGet, "http://"+p.asked+path, nil)
				if err != nil {
					t.Fatal(err)
				}
				r.Header = http.Header{"S2-Basin": {basin}, "Authorization": {"Bearer " + viewer}, header: {"client"}}
				answer, err := c.Do(r)
				if err != nil || answer.Body.Close() != nil || len(answer.Header.Values("Via")) != want {
					t.Errorf("%s with %s: %+v, %v", path, header, answer, err)
				}
			}
		}
	})
}
