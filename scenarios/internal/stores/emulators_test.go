package stores

import (
	"bytes"
	"cmp"
	"fmt"
	"maps"
	"net"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/Azure/azure-sdk-for-go/sdk/azcore/policy"
	"github.com/Azure/azure-sdk-for-go/sdk/storage/azblob"

	"nova/internal/child"
	"nova/internal/testkit/ports"
	"nova/internal/testkit/tier"
	"nova/prod/store"
	"nova/prod/store/azure"
	"nova/prod/store/gcs"
)

const azureAccount, azureKey = "nova", "bm90IGEgc2VjcmV0"

func TestEmulators(t *testing.T) {
	tier.Soak(t)
	t.Setenv("AZURE_STORAGE_ACCOUNT", azureAccount)
	t.Setenv("AZURE_STORAGE_KEY", azureKey)
	t.Setenv("GOOGLE_APPLICATION_CREDENTIALS", "")
	for name, start := range map[string]func(*testing.T) server{"Google": startFakeGCS, "Azure": startAzurite} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			exercise(t, start(t))
		})
	}
}

func startFakeGCS(t *testing.T) server {
	port := freePort(t)
	url := "http://127.0.0.1:" + port
	launch(t, exec.Command(installed(t, "fake-gcs-server/fake-gcs-server"),
		"-scheme", "http", "-host", "127.0.0.1", "-port", port, "-backend", "memory", "-log-level", "error"))
	awaitPort(t, port)
	answer, err := http.Post(url+"/storage/v1/b", "application/json", strings.NewReader(`{"name": "`+bucket+`"}`))
	must(t, err)
	must(t, answer.Body.Close())
	cloud, err := gcs.Connect(t.Context(), url, nil)
	must(t, err)
	return server{scheme: "gs", flags: []string{"--cloud-endpoint", url}, config: store.Config{Cloud: cloud}, logs: "has run on an emulator only"}
}

func startAzurite(t *testing.T) server {
	port := freePort(t)
	url := "http://127.0.0.1:" + port + "/" + azureAccount
	azurite := exec.Command(installed(t, "azurite/env/bin/node"), installed(t, "azurite/node_modules/.bin/azurite-blob"),
		"--blobHost", "127.0.0.1", "--blobPort", port, "--inMemoryPersistence", "--silent", "--disableTelemetry")
	azurite.Env = append(os.Environ(), "AZURITE_ACCOUNTS="+azureAccount+":"+azureKey)
	launch(t, azurite)
	awaitPort(t, port)
	key, err := azblob.NewSharedKeyCredential(azureAccount, azureKey)
	must(t, err)
	admin, err := azblob.NewClientWithSharedKeyCredential(url, key, &azblob.ClientOptions{PerCallPolicies: []policy.Policy{knownVersion{}}})
	must(t, err)
	_, err = admin.CreateContainer(t.Context(), bucket, nil)
	must(t, err)
	cloud, err := azure.Connect(t.Context(), "", url, nil)
	must(t, err)
	return server{scheme: "az", flags: []string{"--cloud-endpoint", url}, config: store.Config{Cloud: cloud}, logs: "has run on an emulator only"}
}

// knownVersion replaces the SDK's version of the API, which is often too new for Azurite. Azurite's option
// to accept any version would also stop it from checking the version that Nova sends.
type knownVersion struct{}

func (knownVersion) Do(r *policy.Request) (*http.Response, error) {
	maps.Copy(r.Raw().Header, map[string][]string{"x-ms-version": {"2026-06-06"}}) // The SDK writes this name in lower case.
	return r.Next()
}

// installed returns a path in the folder of .ci/emulators.
func installed(t *testing.T, name string) string {
	home, err := os.UserHomeDir()
	must(t, err)
	path := filepath.Join(cmp.Or(os.Getenv("XDG_CACHE_HOME"), filepath.Join(home, ".cache")), "nova", name)
	if _, err := os.Stat(path); err != nil {
		t.Fatalf("install it with .ci/emulators: %v", err)
	}
	return path
}

// launch runs a server until the test ends.
func launch(t *testing.T, cmd *exec.Cmd) {
	var out bytes.Buffer
	cmd.Stdout, cmd.Stderr, cmd.Dir = &out, &out, t.TempDir()
	p, err := child.Start(cmd)
	must(t, err)
	t.Cleanup(func() {
		if p.Kill(); t.Failed() {
			t.Logf("%s has written:\n%.4000s", cmd.Path, out.String())
		}
	})
}

func freePort(t *testing.T) string { return fmt.Sprint(ports.Reserve(t, 1)) }

func awaitPort(t *testing.T, port string) {
	await(t, "the server listens", func() bool {
		conn, err := net.DialTimeout("tcp", "127.0.0.1:"+port, time.Second)
		return err == nil && conn.Close() == nil
	})
}
