package tree

import (
	"io/fs"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
	"testing/fstest"

	"nova/internal/testkit/tier"
)

// The archive is made without its binaries.
func TestTheArchiveHasItsPagesAndLicences(t *testing.T) {
	tier.Tools(t)
	t.Chdir(root)
	dir := t.TempDir()
	const script = `printf '#!/bin/sh\ntest $1 = build || exec go "$@"' >"$0/go" && chmod +x "$0/go" &&
		GO="$0/go" deploy/dist.sh v "$0" linux/arm64 && tar -C "$0" -xzf "$0"/*.tar.gz`
	if out, err := exec.Command("sh", "-c", script, dir).CombinedOutput(); err != nil {
		t.Fatalf("%v: %s", err, out)
	}
	archive := os.DirFS(filepath.Join(dir, "nova-v-linux-arm64"))
	for _, name := range []string{
		"go/LICENSE", "github.com/jackc/pgx/v5/LICENSE", "github.com/versity/versitygw/LICENSE",
		"github.com/aws/aws-sdk-go-v2/NOTICE.txt", "github.com/aws/aws-sdk-go-v2/internal/sync/singleflight/LICENSE",
	} {
		if _, err := fs.Stat(archive, "licenses/"+name); err != nil {
			t.Error(err)
		}
	}
	for _, page := range pagesOf(t, archive) {
		if strings.HasPrefix(page, "licenses/") {
			continue
		}
		for _, target := range brokenLinks(archive, page, pageText(t, page)) {
			t.Errorf("%s links to %s, which the archive lacks", page, target)
		}
	}
}

func TestAModuleWithoutALicenceIsNotDistributed(t *testing.T) {
	tier.Tools(t)
	t.Chdir(root)
	dir := t.TempDir()
	if err := os.CopyFS(dir, fstest.MapFS{
		"go.mod":     {Data: []byte("module program\nrequire lib.test v0.0.0\nreplace lib.test => ./lib")},
		"main.go":    {Data: []byte("package main\nimport _ \"lib.test\"")},
		"lib/go.mod": {Data: []byte("module lib.test")},
		"lib/lib.go": {Data: []byte("package lib")},
		"lib/NOTICE": {},
	}); err != nil {
		t.Fatal(err)
	}
	out, err := exec.Command("sh", "-c", `root=$PWD && cd "$0" && "$root/deploy/licenses.sh" out .`, dir).CombinedOutput()
	if err == nil || !strings.Contains(string(out), "lib.test has no licence") {
		t.Errorf("%v: %s", err, out)
	}
}
