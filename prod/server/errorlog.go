package server

import (
	"log/slog"
	"regexp"
	"strings"
)

// ofConnection matches what net/http logs of a connection that ends before its first request. Every probe of a TLS
// port causes such a line. net/http gives only the text.
var ofConnection = regexp.MustCompile(`^http: TLS handshake error|^http2: server: error reading preface|^timeout waiting for SETTINGS`)

// errorLog takes the lines of http.Server.ErrorLog.
type errorLog struct{ *slog.Logger }

func (l errorLog) Write(line []byte) (int, error) {
	if text := strings.TrimSpace(string(line)); ofConnection.MatchString(text) {
		l.Debug(text)
	} else {
		l.Warn(text)
	}
	return len(line), nil
}
