package api

import (
	"net/http"
	"strings"

	"nova/prod/s2"
)

// route answers a request, or returns its refusal.
type route = func(http.ResponseWriter, *http.Request) error

var listParameters = []string{"prefix", "start_after", "limit"}

// honoured has the conditions and bounds that each route reads.
var honoured = map[string][]string{
	"GET /v1/basins":                   append([]string{"usage"}, listParameters...),
	"GET /v1/streams":                  append([]string{"tails", "usage", "require", "erasure", "deleted_at"}, listParameters...),
	"GET /v1/access-tokens":            listParameters,
	"GET /v1/streams/{stream}/records": {"seq_num", "timestamp", "tail_offset", "count", "bytes", "until", "wait", "clamp", "tags"},
	"DELETE /v1/streams/{stream}":      {"If-Match"},
}

// dispatch serves a request that the mux has matched to a pattern.
func dispatch(routes map[string]route, w http.ResponseWriter, r *http.Request) error {
	if r.Pattern == "/" {
		matchSlashName(routes, r)
	}
	if implemented := !strings.HasPrefix(r.Pattern, "/"); implemented {
		if err := s2.CheckConditions(r, honoured[r.Pattern]...); err != nil {
			return err
		}
	}
	return routes[r.Pattern](w, r)
}

// matchSlashName finds the route for a stream or token named "/", which http.ServeMux mistakes for
// a trailing slash.
func matchSlashName(routes map[string]route, r *http.Request) {
	path := strings.Replace(r.URL.EscapedPath(), "%2f", "%2F", 1)
	for _, wildcard := range []string{"stream", "id"} {
		if pattern := r.Method + " " + strings.Replace(path, "%2F", "{"+wildcard+"}", 1); routes[pattern] != nil {
			r.Pattern = pattern
			r.SetPathValue(wildcard, "/")
		}
	}
}
