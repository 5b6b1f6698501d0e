package usage

import (
	"context"
	"fmt"
	"log/slog"
	"net/http"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"nova/core"
	"nova/core/format"
	"nova/core/keys"
	"nova/prod/exec"
)

const (
	maxPeers    = 256 // that are checked
	peerTimeout = 5 * time.Second
)

// Peers checks whether a star can forward requests to the other stars. Only a star can tell: an
// operator's machine has another network and other certificates. The zero value checks nothing.
type Peers struct {
	own      atomic.Pointer[peerRoute]
	failures map[core.Version]int // checks failed in a row, by the star's registration
}

type peerRoute struct {
	url       string
	transport http.RoundTripper
}

// Enable begins the checks, for the star at a URL that forwards by a transport.
func (p *Peers) Enable(url string, transport http.RoundTripper) {
	p.own.Store(&peerRoute{url, transport})
}

// check describes one star that has failed two checks in a row, or returns "". One failure is no
// problem: a star stays registered for a moment after it has stopped.
func (p *Peers) check(ctx context.Context, db exec.Database, log *slog.Logger) (problem string) {
	if p == nil || p.own.Load() == nil {
		return ""
	}
	own := p.own.Load()
	from, end := keys.StarsRange()
	stars, _ := db.Rows(ctx, 0, from, end, maxPeers) // Without etcd there is no report either.
	errs := make([]error, len(stars.Rows))
	var all sync.WaitGroup
	for i, row := range stars.Rows {
		if star, err := format.DecodeStar(row.Val); err == nil && star.URL != "" && star.URL != own.url {
			all.Go(func() { errs[i] = own.reach(ctx, star.URL) })
		}
	}
	all.Wait()
	failures := map[core.Version]int{}
	for i, row := range stars.Rows {
		if errs[i] == nil {
			continue
		}
		failures[row.Version] = p.failures[row.Version] + 1
		if failures[row.Version] == 2 {
			log.Warn("requests cannot be forwarded to another star", "err", errs[i])
		}
		if failures[row.Version] >= 2 {
			problem = errs[i].Error()
		}
	}
	p.failures = failures
	return problem
}

// reach succeeds on any answer.
func (r *peerRoute) reach(ctx context.Context, url string) error {
	ctx, cancel := context.WithTimeout(ctx, peerTimeout)
	defer cancel()
	req, err := http.NewRequestWithContext(ctx, http.MethodHead, strings.TrimSuffix(url, "/")+"/healthz", nil)
	if err == nil {
		var resp *http.Response
		if resp, err = r.transport.RoundTrip(req); err == nil {
			return resp.Body.Close()
		}
	}
	return fmt.Errorf("the star at %q cannot reach the one at %q: check --url, --peer-ca and --peer-name: %.300q", r.url, url, err.Error())
}
