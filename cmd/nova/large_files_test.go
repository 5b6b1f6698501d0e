//go:build unix

package main

import (
	"errors"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"strings"
	"testing"
)

func TestEveryCommandRefusesAHugeFile(t *testing.T) {
	dir := t.TempDir()
	huge := func(name, start string) string {
		path := filepath.Join(dir, name)
		if err := errors.Join(os.MkdirAll(filepath.Dir(path), 0o700), os.WriteFile(path, []byte(start), 0o600), os.Truncate(path, 3<<30)); err != nil {
			t.Fatal(err)
		}
		return path
	}
	nobody := httptest.NewServer(http.NotFoundHandler())
	defer nobody.Close()
	words := strings.NewReplacer(
		"FILE", huge("file", ""), "INCIDENT", huge("incident", "nova-incident 1\n"), "JOURNAL", filepath.Dir(huge("journal/00000001.nvj", "")),
		"SERVE", "serve --listen 127.0.0.1:0 --data "+filepath.Join(dir, "data"), "NOBODY", nobody.URL,
		"ETCD", "--etcd unix://"+filepath.Join(dir, "etcd"), "POSTGRES", "--s3 "+nobody.URL+" --bucket my-streams --postgres postgres://nova@/nova?host="+dir)
	t.Setenv("AWS_ACCESS_KEY_ID", "a")
	t.Setenv("AWS_SECRET_ACCESS_KEY", "s")
	for line, limit := range map[string]string{
		"SERVE --tokens FILE":                                           "a file of tokens is 64 MiB",
		"SERVE --tokens /dev/zero":                                      "a file of tokens is 64 MiB",
		"SERVE --init-file FILE":                                        "a file of basins and streams is 64 MiB",
		"SERVE --tls-cert FILE --tls-key FILE":                          "credentials is 16 MiB",
		"sim replay FILE":                                               "a replay or incident file is 64 MiB",
		"sim replay INCIDENT":                                           "a replay or incident file is 64 MiB",
		"sim replay JOURNAL":                                            "a segment of a journal is 256 MiB",
		"stream read s --server NOBODY --ca-file FILE":                  "credentials is 16 MiB",
		"stream read s --server NOBODY --encryption-key-file /dev/zero": "an encryption key is 1 MiB",
		"status ETCD --etcd-user u --etcd-password-file FILE":           "an encryption key is 1 MiB",
		"status --etcd https://" + nobody.Listener.Addr().String() + " --etcd-cert FILE --etcd-key FILE": "credentials is 16 MiB",
		"status POSTGRES --postgres-password-file FILE":                                                  "an encryption key is 1 MiB",
		"status POSTGRES&sslrootcert=FILE":                                                               "credentials is 16 MiB",
	} {
		code, out, errs := nova(t, "", strings.Fields(words.Replace(line))...)
		errs += out // A status has its problems there.
		if code == 0 || !strings.Contains(errs, "the file is too large") || !strings.Contains(errs, limit+": ") {
			t.Errorf("nova %s exits with %d: %s", line, code, errs)
		}
	}
}
