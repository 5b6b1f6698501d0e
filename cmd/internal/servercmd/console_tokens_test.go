package servercmd

import (
	"io"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"testing"

	"nova/prod/api"
	"nova/prod/status"
)

// Where clients need tokens, only an administrator gets more of the console than its empty page.
func TestWhichTokensOpenTheConsole(t *testing.T) {
	all := []api.Operation{api.MayRead, api.MayAppend, api.MayManage}
	var file []byte
	wants := map[string]int{"": http.StatusUnauthorized, "nova_unknown": http.StatusUnauthorized}
	for _, c := range []struct {
		right api.Right
		want  int
	}{
		{api.Right{Basin: "*", May: all}, http.StatusOK},
		{api.Right{Basin: "*", May: all[:2]}, http.StatusForbidden},
		{api.Right{Basin: "*", May: all[1:]}, http.StatusForbidden},
		{api.Right{Basin: "*", Prefix: "acme/", May: all}, http.StatusForbidden},
		{api.Right{Basin: "nova-default", May: all}, http.StatusForbidden},
	} {
		token, line, err := api.NewToken(c.right)
		if err != nil {
			t.Fatal(err)
		}
		file, wants[token] = append(file, line...), c.want
	}
	path := filepath.Join(t.TempDir(), "tokens")
	if err := os.WriteFile(path, file, 0o600); err != nil {
		t.Fatal(err)
	}
	console := http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) { _, _ = io.WriteString(w, "names") })
	expect := func(file, part, token string, want int) {
		t.Helper()
		r, answer := httptest.NewRequest(http.MethodGet, status.ConsolePath+part, nil), httptest.NewRecorder()
		r.Header.Set("Authorization", "Bearer "+token)
		forAdministrators(console, file).ServeHTTP(answer, r)
		if served := answer.Body.String() == "names"; answer.Code != want || served != (want == http.StatusOK) {
			t.Errorf("%q with the file %q: %d, want %d: %s", part, file, answer.Code, want, answer.Body)
		}
	}
	for token, want := range wants {
		expect(path, "streams", token, want)
		expect(path, "", token, http.StatusOK)
		expect("", "streams", token, http.StatusOK)
		expect(path+".absent", "streams", token, http.StatusServiceUnavailable)
	}
}
