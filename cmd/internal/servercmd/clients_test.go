package servercmd

import (
	"errors"
	"net"
	"os"
	"testing"
)

func TestWhoIsLetIn(t *testing.T) {
	for _, c := range []struct {
		flags clientFlags
		want  bool
	}{
		{clientFlags{listen: "127.0.0.1:7070"}, true},
		{clientFlags{listen: "localhost:7070"}, true},
		{clientFlags{listen: "[::1]:7070"}, true},
		{clientFlags{listen: ":7070"}, false},
		{clientFlags{listen: "10.0.0.1:7070"}, false},
		{clientFlags{listen: "10.0.0.1:7070", insecure: true}, true},
		{clientFlags{listen: "10.0.0.1:7070", tokens: "file"}, true},
		{clientFlags{listen: "127.0.0.1:7070", cert: "file"}, false},
		{clientFlags{listen: "7070"}, false},
		{clientFlags{listen: "http://:7070"}, false},
		{clientFlags{listen: "http://:7070", tokens: "file"}, true},
		{clientFlags{listen: "http://:7070", tokens: "file", cert: "file", key: "file"}, false},
		{clientFlags{listen: "https://:7070", tokens: "file"}, false},
		{clientFlags{listen: "https://:7070", tokens: "file", cert: "file", key: "file"}, true},
		{clientFlags{listen: "tcp://:7070", tokens: "file"}, false},
	} {
		if err := c.flags.check(); (err == nil) != c.want {
			t.Errorf("%+v: %v", c.flags, err)
		}
	}
}

func TestAnInheritedSocketNeedsTLSOrAWrittenScheme(t *testing.T) {
	l, err := net.ListenTCP("tcp", &net.TCPAddr{})
	if err != nil {
		t.Fatal(err)
	}
	socket, err := l.File()
	if err != nil {
		t.Fatal(err)
	}
	defer func() { _, _ = l.Close(), socket.Close() }()
	for listen, exposed := range map[string]bool{"127.0.0.1:7070": true, ":7070": true, "http://:7070": false} {
		c := clientFlags{listen: listen, tokens: "file"}
		if err := errors.Join(c.check(), c.inherit([]*os.File{socket})); err != nil {
			t.Fatal(err)
		}
		if err := c.exposedTokens(); (err != nil) != exposed {
			t.Errorf("with --listen %s: %v", listen, err)
		}
	}
}
