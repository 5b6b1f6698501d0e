package pgtest

import (
	"bytes"
	"context"
	"io"
	"net"
	"sync/atomic"
	"time"
)

// FillDisk has the tables of rows and history fail as they do when they cannot grow.
func (s *Server) FillDisk() (free func()) {
	s.tb.Helper()
	s.SQL(`LOCK nova.boot IN EXCLUSIVE MODE;
		CREATE FUNCTION public.no_space() RETURNS trigger LANGUAGE plpgsql AS
		$$ BEGIN RAISE 'could not extend file: No space left on device' USING ERRCODE = 'disk_full'; END $$;
		CREATE TRIGGER no_space BEFORE INSERT ON nova.kv FOR EACH ROW EXECUTE FUNCTION public.no_space();
		CREATE TRIGGER no_space BEFORE INSERT ON nova.past FOR EACH ROW EXECUTE FUNCTION public.no_space()`)
	return func() {
		s.SQL(`CREATE OR REPLACE FUNCTION public.no_space() RETURNS trigger LANGUAGE plpgsql AS 'BEGIN RETURN NEW; END'`)
	}
}

// Proxy relays connections to a server.
type Proxy struct {
	URL     string
	cutNext atomic.Bool
	delay   atomic.Int64
}

// Delay adds a time to each round trip.
func (p *Proxy) Delay(by time.Duration) { p.delay.Store(int64(by)) }

// CutNextWrite drops the message that commits the next write. The server's end of that connection stays
// open, whatever becomes of the client.
func (p *Proxy) CutNextWrite() { p.cutNext.Store(true) }

// Proxy starts a proxy.
func (s *Server) Proxy() *Proxy {
	s.tb.Helper()
	listener, err := net.Listen("tcp", "127.0.0.1:0")
	s.must(err)
	s.tb.Cleanup(func() { _ = listener.Close() })
	p := &Proxy{URL: urlOf(listener.Addr().String())}
	go func() {
		for client, err := listener.Accept(); err == nil; client, err = listener.Accept() {
			go p.relay(s.tb.Context(), client, s.Addr())
		}
	}()
	return p
}

func (p *Proxy) relay(ctx context.Context, client net.Conn, to string) {
	const syncMessage = "S\x00\x00\x00\x04"
	defer func() { _ = client.Close() }()
	server, err := net.Dial("tcp", to)
	if err != nil {
		return
	}
	defer func() { _ = server.Close() }()
	go func() { _, _ = io.Copy(client, server) }()
	for buffer := make([]byte, 1<<16); err == nil; {
		var n int
		n, err = client.Read(buffer)
		time.Sleep(time.Duration(p.delay.Load()))
		call, whole := bytes.CutSuffix(buffer[:n], []byte(syncMessage))
		if whole && bytes.Contains(call, []byte(".write(")) && p.cutNext.Swap(false) {
			_, _ = server.Write(call)
			<-ctx.Done()
			return
		}
		_, _ = server.Write(buffer[:n]) // The client notices a failure by its timeout.
	}
}
