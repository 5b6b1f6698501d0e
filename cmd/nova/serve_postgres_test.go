package main

import (
	"net/http"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"sigs.k8s.io/yaml"

	"nova/internal/testkit/pgtest"
	"nova/internal/testkit/tier"
)

// One server has the manifest's command line and one Compose's, with other addresses and files. Each
// serves the same stream, so one forwards, with the client's token.
func TestPostgresShippedFilesRun(t *testing.T) {
	tier.Tools(t)
	url := strings.Replace(pgtest.Start(t).URL(), ":"+pgtest.Password, "", 1)
	var compose struct {
		Services map[string]struct{ Command []string }
	}
	if err := yaml.Unmarshal([]byte(deployFile(t, "compose-postgres.yaml")), &compose); err != nil {
		t.Fatal(err)
	}
	dir, stores, pod := t.TempDir(), emptyStores(t), containerOf(t, "serve-postgres")
	tokens, password := filepath.Join(dir, "tokens"), filepath.Join(dir, "password")
	if err := os.WriteFile(password, []byte(pgtest.Password+"\n"), 0o600); err != nil {
		t.Fatal(err)
	}
	_, token, _ := nova(t, "", "token", "app", "--file", tokens, "--may", "read,append,manage")
	t.Setenv("NOVA_TOKEN", strings.TrimSpace(token))
	local := []string{
		"--postgres", url, "--postgres-password-file", password, "--s3", stores[slices.Index(stores, "--s3")+1], "--bucket=nova-standard",
		"--listen=127.0.0.1:0", "--metrics-listen=127.0.0.1:0", "--tokens", tokens, "--staging-dir", dir,
	}
	for i, shipped := range [][]string{pod.Args, compose.Services["nova-2"].Command} {
		_, at := daemonOf(t, slices.Concat(shipped, local), `for=metrics address=(\S+)`, `msg=serving url=(\S+)`)
		for _, probe := range []httpProbe{pod.StartupProbe, pod.LivenessProbe, pod.ReadinessProbe} {
			awaitCondition(t, "the server answers "+probe.HTTPGet.Path, func() bool {
				answer, err := http.Get("http://" + at[0] + probe.HTTPGet.Path)
				return err == nil && answer.Body.Close() == nil && answer.StatusCode == http.StatusOK
			})
		}
		if i == 0 {
			succeed(t, "", "stream", "create", "shared", "--server", at[1])
		}
		succeed(t, "one\n", "stream", "append", "shared", "--server", at[1])
		if _, got, errs := nova(t, "", "stream", "read", "shared", "--server", at[1]); got != strings.Repeat("one\n", i+1) {
			t.Errorf("server %d reads %q: %s", i+1, got, errs)
		}
	}
}

// Kubernetes updates only a secret that is mounted whole, and would start no pod if a key that is named were absent.
func TestTheManifestReadsARotatedPassword(t *testing.T) {
	pod, folder := containerOf(t, "serve-postgres"), ""
	for _, variable := range pod.Env {
		if variable.Name == "PGPASSFILE" {
			folder = filepath.Dir(variable.Value)
		}
	}
	for _, mount := range pod.VolumeMounts {
		volume := "{name: " + mount.Name + ", secret: {secretName: nova-postgres}}"
		if mount.MountPath == folder && mount.SubPath == "" && strings.Contains(deployFile(t, "kubernetes/serve-postgres.yaml"), volume) {
			return
		}
	}
	t.Errorf("the secret is not mounted whole at %q: %+v", folder, pod.VolumeMounts)
}
