package tree

import (
	"os/exec"
	"slices"
	"strings"
	"testing"
)

func goList(t *testing.T, args ...string) []string {
	t.Helper()
	var problems strings.Builder
	list := exec.Command("go", append([]string{"list", "-buildvcs=false"}, args...)...)
	list.Stderr = &problems
	out, err := list.Output()
	if err != nil {
		t.Fatalf("go list: %v\n%s", err, &problems)
	}
	return strings.Split(strings.TrimSpace(string(out)), "\n")
}

// Linking and starting the servers costs more than these tests do on internal/testkit/memstores.
func TestTestsAboveTheAdaptersLinkNoServer(t *testing.T) {
	t.Chdir(root)
	mayLink := []string{"prod/embedded", "prod/conformance", "prod/datadir", "prod/restore/upload", "prod/meta/etcd", "prod/store"}
	args := []string{"-test", "-f", `{{.ImportPath}}{{range .Deps}},{{.}}{{end}}`}
	for _, path := range goList(t, "-find", "./prod/...") {
		if !slices.Contains(mayLink, strings.TrimPrefix(path, module+"/")) {
			args = append(args, path)
		}
	}
	for _, line := range goList(t, args...) {
		pkg, deps, _ := strings.Cut(line, ",")
		if strings.Contains(deps, "go.etcd.io/etcd/server/") || strings.Contains(deps, "versitygw") {
			t.Errorf("%s links etcd's server or Versity: use internal/testkit/memstores, or scenarios/internal/realstores", pkg)
		}
	}
}
