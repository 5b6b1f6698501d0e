package server

import (
	"net"
	"net/http"
	"sync"
)

// unusedConnections are those of a server that have carried no request yet, as some in clients' pools have.
// During its shutdown net/http leaves them open, but drops a request that arrives on one. The client
// then cannot know that nothing was appended.
type unusedConnections struct {
	mu  sync.Mutex
	all map[net.Conn]struct{}
}

func (u *unusedConnections) track(c net.Conn, state http.ConnState) {
	if state == http.StateIdle { // It was active before.
		return
	}
	u.mu.Lock()
	defer u.mu.Unlock()
	if delete(u.all, c); state == http.StateNew {
		u.all[c] = struct{}{}
	}
}

func (u *unusedConnections) close() {
	u.mu.Lock()
	defer u.mu.Unlock()
	for c := range u.all {
		closeAtOnce(c)
	}
}
