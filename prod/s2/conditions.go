package s2

import (
	"net/http"
	"net/url"
	"slices"
	"strings"
)

// harmless are query parameters that ask nothing of a star, in lower case and without separators.
var harmless = []string{
	"t", "cb", "nocache", "cachebust", "cachebuster",
	"secret", "apikey", "signature", // for a proxy before the star
	"includedeleted", "ignorecommandrecords", // options of S2's TypeScript client, which it applies itself
}

var withoutSeparators = strings.NewReplacer("_", "", "-", "")

// isHarmless reports whether a parameter can be ignored. So can any that begins with an underscore.
func isHarmless(name string) bool {
	return strings.HasPrefix(name, "_") || slices.Contains(harmless, withoutSeparators.Replace(strings.ToLower(name)))
}

// CheckConditions refuses a request with a query parameter or a condition that its route would
// ignore. honoured names the query parameters and headers that the route reads. Cache busters pass,
// and so do unrelated headers, since proxies and newer clients add their own.
func CheckConditions(r *http.Request, honoured ...string) error {
	const where = "match_seq_num and fencing_token belong in the body of a JSON or protobuf batch"
	query, err := url.ParseQuery(r.URL.RawQuery)
	if err != nil {
		return Errorf(CodeBadQuery, "the query is malformed: join parameters with &, and write %% as %%25 and ; as %%3B")
	}
	for name := range query {
		if slices.Contains(honoured, name) || isHarmless(name) {
			continue
		}
		remedy := "leave it out"
		if len(honoured) > 0 {
			remedy = "it takes " + strings.Join(honoured, ", ")
		} else if strings.HasSuffix(r.URL.Path, "/records") {
			remedy = where
		}
		return Errorf(CodeBadQuery, "this request would ignore the parameter %.40q: %s (to have a parameter ignored, begin its name with _)", name, remedy)
	}
	if r.Method == http.MethodGet || r.Method == http.MethodHead { // Caches add conditions to these.
		return nil
	}
	for _, name := range []string{"If-Match", "If-None-Match", "If-Unmodified-Since", "S2-Match-Seq-Num", "S2-Fencing-Token", "Match-Seq-Num", "Fencing-Token"} {
		if r.Header.Get(name) != "" && !slices.Contains(honoured, name) {
			return Errorf(CodeBadHeader, "this request would ignore the header %s: leave it out (%s)", name, where)
		}
	}
	return nil
}
