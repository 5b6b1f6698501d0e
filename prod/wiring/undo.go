package wiring

import (
	"context"
	"fmt"
	"net"
	"net/http"
	"sync"

	"nova/prod/client"
	"nova/prod/daemon"
	"nova/prod/front"
	"nova/prod/s2"
	"nova/prod/streams"
)

// tellUndo answers client.UndoHeader. It is called before the request has any effect.
func tellUndo(on *daemon.Cluster, answer http.ResponseWriter, request *http.Request) {
	if len(request.Header[client.UndoHeader]) > 0 && on.UndoWindow() > 0 {
		answer.Header().Set(client.UndoHeader, fmt.Sprint(int64(on.Now()-1), " ", int64(on.UndoWindow())))
	}
}

// checkCluster answers client.ClusterHeader, and reports whether the request is meant for this cluster.
func checkCluster(on *daemon.Cluster, api *front.Config, answer http.ResponseWriter, request *http.Request) bool {
	meant := request.Header.Get(client.ClusterHeader)
	if meant == "" {
		return true
	}
	is := client.Cluster{ID: on.Identity().ID, Name: on.Identity().Name}
	if meant != "?" && meant != is.ID {
		s2.Refuse(answer, request, s2.Errorf(s2.CodeBadHeader, "the request is for the cluster %q, and this server is of another: check its address", meant))
		return false
	}
	if meant != "?" {
		return true
	}
	if rights, err := api.Authenticate(request); err == nil {
		if rights.Check(client.DefaultBasin, "", s2.OpDeleteBasin) == nil {
			is.Flags = on.Where
		}
		is.Prefix, is.Room = &rights.AutoPrefix, on.DiskRoom()
		answer.Header().Set(client.ClusterHeader, is.Encode())
	} else if !s2.HasCode(err, s2.CodeAuthn) { // The handler refuses a wrong token.
		// Its own check may succeed, and an answer without the header says that the token has no prefix.
		s2.Refuse(answer, request, err)
		return false
	}
	return true
}

// ServePast serves a cluster's past by the API, and returns its client. No other can connect.
func ServePast(p *daemon.Past, options ...client.Option) (_ *client.Client, stop func()) {
	door := &pipes{conns: make(chan net.Conn), closed: make(chan struct{})}
	server := &http.Server{Handler: front.New(front.Config{Service: streams.OfPast(p)})}
	go func() { _ = server.Serve(door) }() // It ends only by Close.
	over := &http.Transport{DialContext: door.dial, DisableCompression: true, MaxIdleConnsPerHost: 64}
	c, _ := client.New("http://past", append(options, client.Over(over))...) // The address is sound.
	return c, func() {
		over.CloseIdleConnections()
		_ = server.Close() // Pipes close without an error.
	}
}

// pipes is a listener within the process.
type pipes struct {
	conns  chan net.Conn
	closed chan struct{}
	once   sync.Once
}

func (p *pipes) dial(context.Context, string, string) (net.Conn, error) {
	near, far := net.Pipe()
	select {
	case p.conns <- far:
		return near, nil
	case <-p.closed:
		return nil, net.ErrClosed
	}
}

func (p *pipes) Accept() (net.Conn, error) {
	select {
	case conn := <-p.conns:
		return conn, nil
	case <-p.closed:
		return nil, net.ErrClosed
	}
}

func (p *pipes) Close() error   { p.once.Do(func() { close(p.closed) }); return nil }
func (p *pipes) Addr() net.Addr { return &net.UnixAddr{Name: "past", Net: "pipe"} }
