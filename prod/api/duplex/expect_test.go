package duplex

import (
	"bufio"
	"io"
	"net"
	"net/http"
	"net/http/httptest"
	"testing"
	"time"
)

// Unblocked depends on a private field of net/http, which a release of Go may rename.
func TestAnAnswerBeginsWhileAnExpectedBodyIsAwaited(t *testing.T) {
	continued := make(chan struct{})
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		w = Unblocked(w, r)
		Enable(w, r)
		read := make(chan struct{})
		go func() { _, _ = io.Copy(io.Discard, r.Body); close(read) }()
		<-continued // The read has begun.
		w.WriteHeader(http.StatusAccepted)
		_ = http.NewResponseController(w).Flush() // The client notices a failure.
		<-read
	}))
	defer server.Close()
	conn, err := net.Dial("tcp", server.Listener.Addr().String())
	if err != nil {
		t.Fatal(err)
	}
	defer func() { _ = conn.Close() }()
	_ = conn.SetDeadline(time.Now().Add(time.Minute)) // It only ends a failing test.
	_, _ = io.WriteString(conn, "POST / HTTP/1.1\r\nHost: h\r\nExpect: 100-continue\r\nTransfer-Encoding: chunked\r\n\r\n")
	answers := bufio.NewReader(conn)
	first, err := http.ReadResponse(answers, nil)
	close(continued)
	if err != nil || first.StatusCode != http.StatusContinue {
		t.Fatalf("the first answer is %v: %v", first, err)
	}
	if final, err := http.ReadResponse(answers, nil); err != nil || final.StatusCode != http.StatusAccepted {
		t.Errorf("the final answer is %v: %v", final, err)
	}
}
