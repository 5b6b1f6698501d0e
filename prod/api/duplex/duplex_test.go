package duplex

import (
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"
)

// With HTTP/2 the answer depends on a private field of net/http, which a release of Go may rename.
func TestExpectsContinueSeesTheHeaderOverHTTP2(t *testing.T) {
	seen := make(chan bool, 1)
	server := httptest.NewUnstartedServer(http.HandlerFunc(func(_ http.ResponseWriter, r *http.Request) { seen <- ExpectsContinue(r) }))
	server.EnableHTTP2 = true
	server.StartTLS()
	defer server.Close()
	for _, expects := range []bool{true, false} {
		request, _ := http.NewRequestWithContext(t.Context(), http.MethodPost, server.URL, strings.NewReader("body"))
		if expects {
			request.Header.Set("Expect", "100-continue")
		}
		answer, err := server.Client().Do(request)
		if err != nil || answer.Body.Close() != nil {
			t.Fatal(err)
		}
		if got := <-seen; got != expects || answer.ProtoMajor != 2 {
			t.Errorf("over %s, a request that expects %t is taken for %t", answer.Proto, expects, got)
		}
	}
}
