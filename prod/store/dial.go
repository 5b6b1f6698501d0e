package store

import (
	"context"
	"io"
	"net"
	"sync"
	"time"
)

// dialTCP makes a connection that is reset when it is closed, or its process dies. Otherwise the
// kernel would go on delivering an abandoned write for minutes.
func dialTCP(ctx context.Context, network, address string) (net.Conn, error) {
	conn, err := (&net.Dialer{Timeout: 5 * time.Second, KeepAlive: 15 * time.Second}).DialContext(ctx, network, address)
	tcp, ok := conn.(*net.TCPConn)
	if !ok {
		return conn, err
	}
	_ = tcp.SetLinger(0) // It fails only on a broken connection.
	return uploadConn{tcp}, nil
}

// uploadConn sends long bodies in large writes. By itself, net/http makes a system call for every 32 KiB of a
// body without TLS, whatever its WriteBufferSize is.
type uploadConn struct{ net.Conn }

type uploadBuffer [256 << 10]byte

var uploadBuffers = sync.Pool{New: func() any { return new(uploadBuffer) }}

func (c uploadConn) ReadFrom(body io.Reader) (int64, error) {
	buffer := uploadBuffers.Get().(*uploadBuffer)
	defer uploadBuffers.Put(buffer)
	return io.CopyBuffer(struct{ io.Writer }{c.Conn}, body, buffer[:]) // The struct hides the connection's own ReadFrom.
}
