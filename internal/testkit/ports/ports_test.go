package ports

import (
	"fmt"
	"net"
	"testing"
)

func TestAReservedPortIsFreeForItsServerAlone(t *testing.T) {
	first := Reserve(t, 10)
	if first%10 != 0 || first < lowest || first+10 > limit {
		t.Errorf("the ten ports begin at %d", first)
	}
	for port := first; port < first+10; port++ {
		if held, err := hold(port, 1); err == nil {
			release(held)
			t.Errorf("port %d can be reserved twice", port)
		}
		if err := tryTCP(fmt.Sprint("127.0.0.1:", port)); err != nil {
			t.Error(err)
		}
	}
}

func TestAPortWithAListenerIsNotReserved(t *testing.T) {
	l, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	defer func() { _ = l.Close() }()
	if held, err := hold(l.Addr().(*net.TCPAddr).Port, 1); err == nil {
		release(held)
		t.Error("the port is reserved")
	}
}
