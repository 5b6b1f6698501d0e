package s2

import (
	"net/http"
	"net/url"
	"slices"
	"strings"
)

// selectors are query parameters that select records or make a request conditional, here or in the
// commands. They are in lower case and without separators, so that misspellings match too.
var selectors = strings.Fields("seqnum timestamp tailoffset count bytes until wait clamp prefix startafter limit " +
	"matchseqnum fencingtoken match from before since last follow offset dryrun")

var withoutSeparators = strings.NewReplacer("_", "", "-", "")

// CheckConditions refuses a request with a condition or bound that its route would ignore. honoured
// names the query parameters and headers that the route reads. Unrelated ones pass, since proxies
// and newer clients add their own.
func CheckConditions(r *http.Request, honoured ...string) error {
	const where = "match_seq_num and fencing_token belong in the body of a JSON or protobuf batch"
	query, err := url.ParseQuery(r.URL.RawQuery)
	if err != nil {
		return Errorf(CodeBadQuery, "the query is malformed: join parameters with &, and write %% as %%25 and ; as %%3B")
	}
	for name := range query {
		if slices.Contains(honoured, name) || !slices.Contains(selectors, withoutSeparators.Replace(strings.ToLower(name))) {
			continue
		}
		remedy := "leave it out"
		if len(honoured) > 0 {
			remedy = "it takes " + strings.Join(honoured, ", ")
		} else if strings.HasSuffix(r.URL.Path, "/records") {
			remedy = where
		}
		return Errorf(CodeBadQuery, "this request would ignore the parameter %.40q: %s", name, remedy)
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
