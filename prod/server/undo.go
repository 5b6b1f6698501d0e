package server

import (
	"context"
	"fmt"
	"net"
	"net/http"
	"sync"
	"time"

	"golang.org/x/time/rate"

	"nova/prod/access/tenant"
	"nova/prod/api"
	"nova/prod/client"
	"nova/prod/cluster"
	"nova/prod/restore"
	"nova/prod/s2"
	"nova/prod/streams"
	"nova/prod/usage"
)

// tellUndo answers client.UndoHeader. It is called before the request has any effect.
func tellUndo(on *cluster.Cluster, answer http.ResponseWriter, request *http.Request) {
	if len(request.Header[client.UndoHeader]) > 0 {
		answer.Header().Set(client.UndoHeader, fmt.Sprint(int64(on.Now()-1), " ", int64(on.UndoWindow())))
	}
}

// checkCluster answers client.ClusterHeader, and reports whether the request is meant for this cluster.
func checkCluster(on *cluster.Cluster, api *api.Config, left *quotas, answer http.ResponseWriter, request *http.Request) bool {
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
		if rights.Tenant != nil && request.Header.Get(s2.RecoveryHeader) != "" {
			is.Quota = left.of(request.Context(), on, *rights.Tenant)
		}
		answer.Header().Set(client.ClusterHeader, is.Encode())
	} else if !s2.HasCode(err, s2.CodeAuthn) { // The handler refuses a wrong token.
		// Its own check may succeed, and an answer without the header says that the token has no prefix.
		s2.Refuse(answer, request, err)
		return false
	}
	return true
}

// quotas tells recoveries how many more bytes their tenants may store. It measures anew, because a tenant's
// account still counts a stream that was just deleted.
type quotas struct {
	storedBytes  int64 // the limit; 0: none
	measurements *rate.Limiter
}

// measureWithin bounds a measurement, and is the time in which one more is allowed.
const measureWithin = 10 * time.Second

func newQuotas(storedBytes int64) *quotas {
	return &quotas{storedBytes, rate.NewLimiter(rate.Every(measureWithin), 5)}
}

// of returns nil if there is no limit, or no measurement. The limit itself still holds then.
func (q *quotas) of(ctx context.Context, on *cluster.Cluster, id tenant.ID) *int64 {
	if q.storedBytes == 0 || !q.measurements.Allow() {
		return nil
	}
	ctx, cancel := context.WithTimeout(ctx, measureWithin)
	defer cancel()
	stored, err := usage.MeasureTenant(ctx, on, id)
	if err != nil {
		return nil
	}
	return new(q.storedBytes - stored)
}

// ServePast serves a cluster's past by the API, and returns its client. No other can connect.
func ServePast(p *restore.Past, options ...client.Option) (_ *client.Client, stop func()) {
	door := &pipes{conns: make(chan net.Conn), closed: make(chan struct{})}
	server := &http.Server{Handler: api.New(api.Config{Service: streams.OfPast(p)})}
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
