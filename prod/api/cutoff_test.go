package api_test

import (
	"bufio"
	"context"
	"fmt"
	"io"
	"net/http"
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
	})
}
