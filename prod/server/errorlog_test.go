package server

import (
	"crypto/tls"
	"log/slog"
	"net/http"
	"strings"
	"testing"
	"testing/synctest"

	"nova/internal/testkit/memstores"
)

func TestAProbeOfATLSPortIsNoWarning(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var log strings.Builder
		listener := memstores.NewListener(nil)
		server := New(slog.New(slog.NewTextHandler(&log, &slog.HandlerOptions{Level: slog.LevelDebug}))).NewServer(listener, http.NotFoundHandler())
		go func() { _ = server.Serve(tls.NewListener(listener, &tls.Config{})) }() // It ends by Close.
		defer func() { _ = server.Close() }()
		probe, err := listener.Dial(t.Context(), nil)
		if err != nil {
			t.Fatal(err)
		}
		_ = probe.Close()
		synctest.Wait()
		server.ErrorLog.Print("http: panic serving")
		if text := log.String(); !strings.Contains(text, `DEBUG msg="http: TLS handshake`) || !strings.Contains(text, `WARN msg="http: panic`) {
			t.Error(text)
		}
	})
}
