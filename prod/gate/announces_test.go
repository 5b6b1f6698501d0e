package gate

import (
	"sync"
	"testing"
	"time"
)

func TestAnnouncesWaitForOthersWhileMoreCome(t *testing.T) {
	for name, c := range map[string]struct {
		announces     int
		apart, waited time.Duration // the latter by the first
	}{
		"a lone one":        {1, 0, 100 * time.Millisecond},
		"a few large ones":  {8, 10 * time.Millisecond, 170 * time.Millisecond},
		"a round":           {64, 10 * time.Millisecond, 470 * time.Millisecond},
		"a round that lags": {64, 50 * time.Millisecond, time.Second},
	} {
		withGate(t, nil, func(r *rig) {
			var all sync.WaitGroup
			for i := range c.announces {
				all.Go(func() {
					time.Sleep(time.Duration(i) * c.apart)
					began := time.Now()
					r.gatherAnnounces(r.Context())
					if waited := time.Since(began); i == 0 && waited != c.waited {
						r.Errorf("%s: the first waits for %v, want %v", name, waited, c.waited)
					}
				})
			}
			all.Wait()
		})
	}
}
