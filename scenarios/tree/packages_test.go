package tree

import (
	"os/exec"
	"slices"
	"strings"
	"testing"
)

// public are the packages outside every internal folder. Other programs may import them, so each is a promise.
var public = strings.Fields(`
	cmd/nova cmd/nova/demo cmd/novasim drawing
	core core/admin core/backup core/duty core/format core/guard core/incident core/keys core/law core/mirror
	core/plain core/plan core/protocol core/reclaim core/restore core/serve core/transcript core/wire
	faults faults/boundaries faults/boundaries/gen faults/boundaries/source faults/mutants
	prod/budget prod/cache prod/client prod/daemon prod/dirstore prod/embedded prod/embedded/embeddedtest
	prod/etcdmeta prod/exec prod/format0/client prod/front prod/front/memory prod/journal prod/mirror
	prod/overview prod/pgmeta prod/s2 prod/s3store prod/streams prod/wiring
	scenarios scenarios/bench scenarios/clients scenarios/directory scenarios/golden scenarios/history
	scenarios/host scenarios/host/seeded scenarios/incident scenarios/script scenarios/soak scenarios/tree
	sim sim/checks sim/clients sim/coverage sim/explore sim/html sim/record sim/replay sim/shrink sim/story sim/world
`)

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

func TestThePublicPackagesAreFixed(t *testing.T) {
	t.Chdir(root)
	all := goList(t, "-find", "./...")
	for _, path := range all {
		if !strings.Contains(path+"/", "/internal/") && !slices.Contains(public, strings.TrimPrefix(path, module+"/")) {
			t.Errorf("%s is a new public package: put it under an internal folder", path)
		}
	}
	for _, pkg := range public {
		if !slices.Contains(all, module+"/"+pkg) {
			t.Errorf("the public package %s is gone", pkg)
		}
	}
}

// Linking and starting the servers costs more than these tests do on internal/testkit/memstores.
func TestTestsAboveTheAdaptersLinkNoServer(t *testing.T) {
	t.Chdir(root)
	mayLink := []string{"prod/embedded", "prod/embedded/embeddedtest", "prod/etcdmeta", "prod/s3store"}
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
