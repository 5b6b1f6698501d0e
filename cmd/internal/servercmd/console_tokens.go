package servercmd

import (
	"cmp"
	"log/slog"
	"net/http"

	"nova/prod/api"
	"nova/prod/s2"
	"nova/prod/status"
)

// forAdministrators serves the parts of a console only to a token of the file that may read and manage every basin.
// The page itself names nothing, and asks for that token. Without a file, everybody gets everything.
//
// It reads the file for each request. So an auditor that cannot read it still starts, and its console opens as
// soon as the file is mended. Issued tokens do not count, because the console must work without the metastore.
func forAdministrators(console http.Handler, tokensFile string) http.Handler {
	if tokensFile == "" {
		return console
	}
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if r.URL.Path == status.ConsolePath {
			console.ServeHTTP(w, r)
			return
		}
		refuse := func(status int, why string) {
			w.Header().Set("WWW-Authenticate", "Bearer") // By this the page tells a refusal from an outage.
			http.Error(w, why, status)
		}
		tokens, err := api.ReadTokens(tokensFile, slog.New(slog.DiscardHandler))
		if err != nil { // It may quote the file.
			refuse(http.StatusServiceUnavailable, "This process cannot use its file of --tokens: check that the file is valid, and that the process's user may read it.")
			return
		}
		const needs = "The console needs a token of the tokens file that may read and manage every basin."
		switch err := cmp.Or(tokens.Check(r, api.MayRead, api.Address{}), tokens.Check(r, api.MayManage, api.Address{})); {
		case err == nil:
			console.ServeHTTP(w, r)
		case s2.HasCode(err, s2.CodePermissionDenied):
			refuse(http.StatusForbidden, needs)
		default:
			refuse(http.StatusUnauthorized, needs)
		}
	})
}
