package usage

import (
	"context"
	"fmt"
	"log/slog"
	"net/http"
	"net/url"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"nova/core"
	"nova/core/format"
	"nova/core/keys"
	"nova/prod/meta"
)

const (
	maxPeers    = 256 // that are checked
	peerTimeout = 5 * time.Second
)

// Peers checks whether a star can forward requests to the other stars. Only a star can tell: an
// operator's machine has another network and other certificates. The zero value checks nothing.
type Peers struct {
	own      atomic.Pointer[peerRoute]
	stars    sync.Map             // the names of the process's own stars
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

// AddOwn notes that a star runs in this process.
func (p *Peers) AddOwn(star string) { p.stars.Store(star, true) }

// IsOwn reports whether a star runs in this process.
func (p *Peers) IsOwn(star string) bool {
	_, own := p.stars.Load(star)
	return own
}

// check describes one star that has failed two checks in a row, or returns "". One failure is no
// problem: a star stays registered for a moment after it has stopped.
func (p *Peers) check(ctx context.Context, db meta.Database, log *slog.Logger) (problem string) {
	if p == nil || p.own.Load() == nil {
		return ""
	}
	own := p.own.Load()
	from, end := keys.StarsRange()
	stars, _ := db.Rows(ctx, 0, from, end, maxPeers) // Without etcd there is no report either.
	errs := make([]error, len(stars.Rows))
	var all sync.WaitGroup
	for i, row := range stars.Rows {
		name, foreign := keys.ParseStar(row.Key)
		switch star, err := format.DecodeStar(row.Val); {
		case foreign != nil || err != nil || star.URL == "" || p.IsOwn(name):
		case star.URL == own.url:
			errs[i] = fmt.Errorf("server %q and another both have the URL %q: give each a --listen or --url at which the others reach it", name, own.url)
		default:
			all.Go(func() { errs[i] = own.reach(ctx, name, star.URL) })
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
			log.Warn("requests cannot be forwarded to another server", "err", errs[i])
		}
		if failures[row.Version] >= 2 {
			problem = errs[i].Error()
		}
	}
	p.failures = failures
	return problem
}

// reach succeeds on any answer but that the star is not there. Older releases do not say so.
func (r *peerRoute) reach(ctx context.Context, star, at string) error {
	ctx, cancel := context.WithTimeout(ctx, peerTimeout)
	defer cancel()
	req, err := http.NewRequestWithContext(ctx, http.MethodHead, strings.TrimSuffix(at, "/")+"/healthz?star="+url.QueryEscape(star), nil)
	var resp *http.Response
	if err == nil {
		resp, err = r.transport.RoundTrip(req)
	}
	if err != nil {
		return fmt.Errorf("the server at %q cannot reach the one at %q: check --url, --peer-ca and --peer-name: %.300q", r.url, at, err.Error())
	}
	if err = resp.Body.Close(); resp.StatusCode == http.StatusMisdirectedRequest {
		return fmt.Errorf("the server at %q finds another server than %q at %q: check that server's --listen and --url", r.url, star, at)
	}
	return err
}
