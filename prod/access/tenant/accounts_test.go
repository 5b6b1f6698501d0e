package tenant

import (
	"fmt"
	"testing"

	"pgregory.net/rapid"

	"nova/core"
)

var alice, bob = ID{Basin: "chat", Stream: "alice/", StreamIsPrefix: true}, ID{Basin: "chat", Stream: "bob"}

func TestNoIntervalExceedsTheRateAndARetryInTimePasses(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		limit := rapid.Int64Range(1, 5000).Draw(t, "limit")
		all := Accounts{Limits: Limits{BytesPerSecond: limit}}
		var now core.Ms
		since := map[core.Ms]int64{} // the bytes from each time on
		for range 40 {
			now += core.Ms(rapid.Int64Range(0, 1500).Draw(t, "pause"))
			bytes := rapid.Int64Range(1, 3000).Draw(t, "bytes")
			if refusal := all.Append(alice, Batch{Bytes: bytes}, now); refusal != nil {
				now += refusal.RetryIn + 1
				if again := all.Append(alice, Batch{Bytes: bytes}, now); again != nil {
					t.Fatalf("%+v follows %+v", again, refusal)
				}
			}
			since[now] += 0
			for from, sum := range since {
				if isSmall := bytes <= limit/smallPart; !isSmall && sum > limit*int64(now-from+second)/1000 {
					t.Fatalf("a batch passes after %d bytes in %d ms", sum, now-from)
				}
				since[from] += bytes
			}
		}
	})
}

func TestOnlyIdleAccountsAreForgotten(t *testing.T) {
	all := Accounts{Limits: Limits{OpenRequests: 1}}
	all.Open(alice, Other, 0)
	for i := range 2 * maxIdle {
		id := ID{Stream: fmt.Sprint(i)}
		if refusal := all.Open(id, Other, 0); refusal != nil {
			t.Fatalf("tenant %d: %+v", i, refusal)
		}
		all.Close(id, Other)
	}
	for i := range 2 * quickRefusals {
		if refusal := all.Open(alice, Other, 0); refusal == nil || refusal.Insistent != (i >= quickRefusals) {
			t.Fatalf("request %d beyond the limit: %+v", i, refusal)
		}
	}
	if busiest := Busiest(all.Uses(minute)); len(all.byID) != maxIdle+1 || len(busiest) != mostNamed || busiest[0].Tenant != "chat/alice/*" {
		t.Errorf("%d accounts, and the busiest are %+v", len(all.byID), busiest)
	}
	if uses := all.Uses(2 * minute); len(uses) != 1 || uses[0] != (Use{Tenant: "chat/alice/*", Open: 1}) {
		t.Errorf("two minutes later: %+v", uses)
	}
}

func TestTheEstimateOfStoredBytes(t *testing.T) {
	for name, c := range map[string]struct {
		appended int64
		measured []int64
		full     bool
	}{
		"before a measurement":     {100, nil, true},
		"not absorbed yet":         {100, []int64{0}, true},
		"absorbed, and not double": {60, []int64{60}, false},
		"through another server":   {1, []int64{100}, true},
		"deleted":                  {100, []int64{100, 0}, false},
	} {
		all, now := Accounts{Limits: Limits{StoredBytes: 100}}, core.Ms(0)
		all.Open(bob, Other, now)
		all.Append(alice, Batch{Bytes: c.appended}, now)
		for _, bytes := range c.measured {
			if due := all.Due(now); len(due) != 1 || due[0] != alice {
				t.Errorf("%s: %v are due", name, due)
			}
			all.Measured(alice, bytes, now)
			now += measureLarge
			if due := all.Due(now - 1); len(due) > 0 {
				t.Errorf("%s: %v are due too early", name, due)
			}
		}
		if refusal := all.Append(alice, Batch{Bytes: 1}, now); (refusal != nil) != c.full {
			t.Errorf("%s: %+v", name, refusal)
		}
	}
}

func TestEveryRefusalIsCountedAndFewAreLogged(t *testing.T) {
	all := Accounts{Limits: Limits{OpenRequests: 1, StreamsPerMinute: 1}}
	logged := func(id ID, now core.Ms) (n int) {
		for range 100 {
			for _, refusal := range []*Refusal{all.Open(id, Read, now), all.Create(id, now)} {
				if refusal != nil && refusal.Logged {
					n++
				}
			}
		}
		return n
	}
	if first, again, later := logged(alice, 0), logged(alice, second), logged(alice, minute); first != 2 || again != 0 || later != 2 {
		t.Errorf("of one tenant, %d, %d and %d refusals are logged", first, again, later)
	}
	ofMany := 0
	for i := range 100 {
		ofMany += logged(ID{Stream: fmt.Sprint(i)}, 10*minute)
	}
	want := Totals{Values: PerLimit(all.Limits), Refused: PerLimit{OpenRequests: 299 + 9900, StreamsPerMinute: 298 + 9900}}
	if ofMany != loggedRefusals || all.Totals() != want {
		t.Errorf("of many tenants, %d refusals are logged, and the totals are %+v", ofMany, all.Totals())
	}
}
