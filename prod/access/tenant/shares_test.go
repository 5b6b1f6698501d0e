package tenant

import (
	"fmt"
	"testing"
)

func TestAnOverloadSparesABoundedNumberOfRequests(t *testing.T) {
	const limit = 1024
	for others, want := range map[int]int{1: 64, 3: 192, 5: 256, 1000: 256} {
		var s Shares
		flood := ID{Basin: "flood"}
		s.Add(flood, limit, limit)
		var spared []ID
		for i := range 2000 {
			if id := (ID{Basin: fmt.Sprint(i % others)}); s.Spares(id, limit) {
				s.Add(id, 1, limit)
				spared = append(spared, id)
			}
		}
		if len(spared) != want || s.Spares(flood, limit) {
			t.Errorf("%d requests of %d tenants are spared, want %d and none of the flood", len(spared), others, want)
		}
		for _, id := range spared {
			s.Add(id, -1, limit)
		}
		if s.Add(flood, -limit, limit); s.Total() != 0 || s.light != 0 || len(s.byTenant) != 0 {
			t.Errorf("without requests, %+v is left", s)
		}
	}
}
