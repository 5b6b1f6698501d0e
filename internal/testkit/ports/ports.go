// Package ports gives tests the ports of servers that listen later, or again after a restart.
package ports

import (
	"fmt"
	"io"
	"math/rand/v2"
	"net"
	"testing"
)

// The range is below that from which the kernel assigns ports, so no outgoing connection takes one while its server is down.
const lowest, limit = 10_000, 32_000

// Reserve keeps n consecutive TCP ports of 127.0.0.1 until the test ends. It returns the first, which is a multiple of n.
func Reserve(tb testing.TB, n int) int {
	tb.Helper()
	var err error
	for range 1000 {
		first := (lowest + n + rand.IntN(limit-lowest-2*n)) / n * n
		var held []io.Closer
		if held, err = hold(first, n); err == nil {
			tb.Cleanup(func() { release(held) })
			return first
		}
	}
	tb.Fatalf("there are no %d free ports side by side: %v", n, err)
	return 0
}

// hold opens the UDP ports of the same numbers. That keeps other callers away, in any process.
func hold(first, n int) (held []io.Closer, err error) {
	for port := first; port < first+n; port++ {
		address := fmt.Sprint("127.0.0.1:", port)
		udp, err := net.ListenPacket("udp", address)
		if err == nil {
			held, err = append(held, udp), tryTCP(address)
		}
		if err != nil {
			release(held)
			return nil, err
		}
	}
	return held, nil
}

func tryTCP(address string) error {
	l, err := net.Listen("tcp", address)
	if err != nil {
		return err
	}
	return l.Close()
}

func release(held []io.Closer) {
	for _, socket := range held {
		_ = socket.Close() // It has sent nothing.
	}
}
