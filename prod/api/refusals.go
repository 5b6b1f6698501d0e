package api

import (
	"context"
	"net/http"
	"runtime"
	"time"

	"golang.org/x/time/rate"

	"nova/prod/api/forward"
)

const (
	// refusalsPerCore is how many answers with status 429 a core sends in a second. They take a tenth
	// to a fifth of its time.
	refusalsPerCore = 1000
	// burstSeconds of refusals go out at once, so that a short stall of a store delays none.
	burstSeconds = 5
	// longestRefusal is well below the timeouts of S2's clients, after which an append is undecided.
	longestRefusal = 2 * time.Second
)

func newRefusalLimiter() *rate.Limiter {
	perSecond := refusalsPerCore * runtime.GOMAXPROCS(0)
	return rate.NewLimiter(rate.Limit(perSecond), burstSeconds*perSecond)
}

// delayRefusal delays an answer with status 429 during a lasting overload. Clients that send their
// next request at once would otherwise keep the processor busy with refusals, and the appends that
// were admitted would not finish.
func (h *handler) delayRefusal(r *http.Request) {
	if forward.IsForwarded(r) { // The other star holds the batch in its memory meanwhile.
		return
	}
	ctx, cancel := context.WithTimeout(h.Ending, longestRefusal)
	defer cancel()
	_ = h.refusals.Wait(ctx) // It returns at once if the delay would be longer.
}
