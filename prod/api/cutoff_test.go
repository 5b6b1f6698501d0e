package api_test

import (
	"bufio"
	"context"
	"fmt"
	"io"
	"net/http"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"nova/internal/testkit/memstores"
	"nova/prod/api"
)

// After a read has timed out, net/http cancels every later request of the connection.
func TestAConnectionEndsAfterAnAppendThatWasCutOff(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const body = `{"records":[{"body":"x"}]}`
		ending, cancel := context.WithTimeout(t.Context(), time.Second)
		defer cancel()
		listener := memstores.NewListener(nil)
		go memstores.Serve(t.Context(), listener, api.New(api.Config{Service: serviceWith(t, "s"), Ending: ending}))
		conn, err := listener.Dial(t.Context(), nil)
		if err != nil {
			t.Fatal(err)
		}
		const head = "POST /v1/streams/s/records HTTP/1.1\r\nHost: a\r\nContent-Type: application/json\r\n"
		if _, err := fmt.Fprintf(conn, head+"S2-Basin: %s\r\nContent-Length: %d\r\n\r\n", basin, len(body)); err != nil {
			t.Fatal(err)
		}
		time.Sleep(time.Second + 2*api.LastWords)
		_, _ = io.WriteString(conn, body) // The server may have closed.
		answer, err := http.ReadResponse(bufio.NewReader(conn), nil)
		if err != nil || answer.StatusCode != http.StatusBadGateway || !answer.Close {
			t.Errorf("the answer is %+v: %v", answer, err)
		}
		time.Sleep(time.Second) // The server lingers before it closes a connection with unread bytes.
	})
}

// A connection that ends with unread bytes is reset, and a client whose write fails may never read its answer.
func TestAClientThatStillSendsItsLinesGetsTheirRefusal(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const parts, partBytes = 8, 256 << 10
		listener := memstores.NewListener(nil)
		go memstores.Serve(t.Context(), listener, api.New(api.Config{Service: serviceWith(t, "s")}))
		conn, err := listener.Dial(t.Context(), nil)
		if err != nil {
			t.Fatal(err)
		}
		const head = "POST /v1/streams/s/records HTTP/1.1\r\nHost: a\r\nContent-Type: application/x-ndjson\r\n"
		_, err = fmt.Fprintf(conn, head+"S2-Basin: %s\r\nContent-Length: %d\r\n\r\n", basin, parts*partBytes)
		for part := 0; part < parts && err == nil; part++ {
			_, err = io.WriteString(conn, strings.Repeat("no JSON\n", partBytes/8))
			time.Sleep(api.LastWords / (parts + 1))
		}
		if err != nil {
			t.Fatalf("the lines cannot be sent: %v", err)
		}
		answer, err := http.ReadResponse(bufio.NewReader(conn), nil)
		if err != nil || answer.StatusCode != http.StatusBadRequest {
			t.Errorf("the answer is %+v: %v", answer, err)
		}
	})
}
