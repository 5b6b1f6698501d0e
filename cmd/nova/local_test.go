//go:build !server

package main

import (
	"log/slog"
	"net/http"
	"testing"

	"nova/prod/overview"
)

// Where clients need tokens, the console is not among them: it has an address of its own, for this
// machine alone, with the guard before it.
//
// Spec A1.
func TestConsoleIsNotForClientsWithTokens(t *testing.T) {
	console := overview.NewConsole(overview.Config{})
	defer console.Close()
	w := newWeb(slog.New(slog.DiscardHandler))
	defer func() { _ = w.Run() }()
	const pattern = "GET " + overview.ConsolePath
	for _, tokens := range []string{"", "tokens.txt"} {
		c, beside := clientFlags{tokens: tokens}, map[string]http.Handler{}
		at, err := c.serveConsole(w, console, beside)
		if err != nil {
			t.Fatal(err)
		}
		if (beside[pattern] == nil) != (tokens != "") || (at == "") != (tokens == "") {
			t.Errorf("tokens %q: beside the clients %v, at %q", tokens, beside, at)
		}
		if at == "" {
			continue
		}
		for host, want := range map[string]int{"localhost": http.StatusOK, "evil.example": http.StatusForbidden} {
			r, _ := http.NewRequestWithContext(t.Context(), http.MethodGet, at+overview.ConsolePath, nil)
			r.Host = host
			resp, err := http.DefaultClient.Do(r)
			if err != nil {
				t.Fatal(err)
			}
			_ = resp.Body.Close()
			if resp.StatusCode != want {
				t.Errorf("the page for host %s: %s", host, resp.Status)
			}
		}
	}
}
