package servercmd

import (
	"fmt"
	"net"
	"net/http"
	"net/url"
	"strings"

	"nova/internal/human"
)

// originCheck refuses requests that pages of other sites make a browser send. Without --tokens,
// whoever reaches a server may trim and delete. And a browser reaches whatever its user
// reaches, loopback first of all.
//
//   - A request that changes something, and comes from another origin, is refused, unless
//     --allow-origin names that origin.
//   - On loopback, so is a request for a host that is not loopback's: a page can let
//     its own name lead to 127.0.0.1, and is then of the same origin (DNS rebinding).
//
// Programs other than browsers send neither. given is the address that the operator chose, and
// at the address at which the server listens. Requests for the host in given are taken, too.
func originCheck(h http.Handler, given string, at net.Addr) http.Handler {
	origins := http.NewCrossOriginProtection()
	api, _ := h.(crossOrigin) // Any other handler allows no origin.
	named, _, _ := net.SplitHostPort(given)
	tcp, ok := at.(*net.TCPAddr)
	local := ok && tcp.IP.IsLoopback()
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if !api.allows(r) && origins.Check(r) != nil {
			http.Error(w, otherSite, http.StatusForbidden)
			return
		}
		// Only a program leaves out the host, by HTTP/1.0: some health checks do.
		host := (&url.URL{Host: r.Host}).Hostname()
		if local && host != "" && !human.IsLoopback(host) && !strings.EqualFold(host, named) {
			http.Error(w, fmt.Sprintf("refused: a server on loopback takes no requests for %q: ask for localhost, and let a proxy before it do the same", host), http.StatusForbidden)
			return
		}
		h.ServeHTTP(w, r)
	})
}
