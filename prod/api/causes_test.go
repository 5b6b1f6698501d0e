package api_test

import (
	"net/http/httptest"
	"strings"
	"testing"

	"nova/internal/testkit/memory"
	"nova/prod/api"
)

func TestAWrongAddressSaysWhereToGo(t *testing.T) {
	get := func(path, accept string) *httptest.ResponseRecorder {
		answer, r := httptest.NewRecorder(), httptest.NewRequest("GET", path, nil)
		r.Header.Set("Accept", accept)
		api.New(api.Config{Service: memory.New(basin)}).ServeHTTP(answer, r)
		return answer
	}
	for path, want := range map[string]string{
		"/": "/ui/", "/console": "--metrics-listen", "/console/": "--metrics-listen", "/metrics": "--metrics-listen",
		"/debug/pprof/": "--pprof", "/ping": "/healthz",
	} {
		if got := get(path, "*/*"); got.Code != 400 || !strings.Contains(got.Body.String(), want) {
			t.Errorf("%s: %d %s, want %s", path, got.Code, got.Body, want)
		}
	}
	if got := get("/", "text/html,*/*"); got.Code != 302 || got.Header().Get("Location") != "ui/" {
		t.Errorf("a browser gets %d %v", got.Code, got.Header())
	}
}

func TestAWrongTypeInATokensFileIsNamed(t *testing.T) {
	f := newFile(t, "tokens")
	for line, want := range map[string]string{
		`{"name":1}`: "name must be a string", `{"sha256":1}`: "sha256 must be a string", `{"basin":["a"]}`: "basin must be a string",
		`{"prefix":false}`: "prefix must be a string", `{"may":"read"}`: "may must be an array", `[]`: "must be an object",
	} {
		f.write(line)
		if _, err := api.ReadRights(f.path); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%s: %v, want %s", line, err, want)
		}
	}
}
