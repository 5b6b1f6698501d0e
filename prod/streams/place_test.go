package streams

import (
	"fmt"
	"testing"

	"nova/core"
	"nova/core/format"
	"nova/prod/api"
	"nova/prod/roster"
)

func TestHomesAreEvenAndStable(t *testing.T) {
	view, stars := roster.View{}, map[string]format.Star{}
	for _, name := range []string{"serve-1-standard", "serve-2-standard", "serve-3-standard"} {
		view.Others, stars[name] = append(view.Others, roster.Process{ID: name, URL: name}), format.Star{URL: name}
	}
	three := new(Service).candidates(&view, stars, core.Standard)
	for _, pattern := range []string{"%d", "load/%d", "users/%06d/events", "run-%x"} {
		shares := map[string]int{}
		for i := range 600 {
			at := api.Address{Basin: "nova-default", Stream: fmt.Sprintf(pattern, i)}
			preferred := preferredStar(three, at)
			shares[preferred.name]++
			if preferred != three[2] && preferred != preferredStar(three[:2], at) {
				t.Errorf("%s moves when another star goes", at.Stream)
			}
		}
		for _, c := range three {
			c.server.Leads = shares[c.name]
		}
		for _, c := range three {
			if isUneven(three, c.server.Leads) {
				t.Errorf("%s: the shares are %v", pattern, shares)
			}
		}
	}
}
