package main

import (
	"io"
	"net"
	"net/http"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"syscall"
	"testing"

	"nova/internal/testkit/certtest"
	"nova/internal/testkit/novabin"
	"nova/internal/testkit/tier"
)

// tokenIn adds a token to a file, and returns it.
func tokenIn(t *testing.T, file, flags string) string {
	t.Helper()
	code, token, errs := nova(t, "", append([]string{"token", "--file", file}, strings.Fields(flags)...)...)
	if code != 0 {
		t.Fatalf("nova token %s: %s", flags, errs)
	}
	return strings.TrimSpace(token)
}

const asAdministrator = "admin --basin * --may read,append,manage"

// consoleOfDev finds the server of the console in the output of nova dev.
const consoleOfDev = `console +(\S+)/console/`

// onLoopback returns where a test reaches a server that listens on all addresses.
func onLoopback(t *testing.T, address string) string {
	_, port, err := net.SplitHostPort(address)
	noError(t, err)
	return "127.0.0.1:" + port
}

// The servers listen on all addresses, and the test connects to them on loopback.
func TestANewClusterTakesNoTokensInTheClearUnasked(t *testing.T) {
	tier.Processes(t)
	tokens, cert := filepath.Join(t.TempDir(), "tokens"), filepath.Join(t.TempDir(), "cert.pem")
	t.Setenv("NOVA_TOKEN", tokenIn(t, tokens, asAdministrator))
	certtest.Write(t, cert, certtest.Life)
	line := func(verb, dir string, flags ...string) []string {
		if !slices.Contains(flags, "--listen=http://:0") {
			flags = append(flags, "--listen=:0")
		}
		return append([]string{verb, "--data", dir, "--tokens", tokens, "--log-level=info"}, flags...)
	}
	refused := func(args []string) {
		t.Helper()
		out, err := command(t, args...).CombinedOutput()
		if err == nil || !strings.Contains(string(out), "--tls-cert") || !strings.Contains(string(out), "--listen http://:0") {
			t.Fatalf("nova %s: %v\n%s", args, err, out)
		}
	}
	serves := func(args []string, scheme string) {
		t.Helper()
		p := novabin.Start(t, command(t, args...))
		server := scheme + onLoopback(t, p.Await(`for=clients address=(\S+)\s`))
		awaitCondition(t, "the server lists streams", func() bool {
			code, _, _ := nova(t, "", "stream", "ls", "--server", server, "--ca-file", cert)
			return code == 0
		})
		noError(t, p.End(syscall.SIGTERM))
	}
	for _, verb := range []string{"serve", "dev"} {
		dir := t.TempDir()
		refused(line(verb, dir))
		refused(line(verb, dir, "--insecure")) // The first refusal has made no cluster either.
		serves(line(verb, dir, "--listen=http://:0"), "http://")
		serves(line(verb, dir), "http://")
	}
	serves(line("serve", t.TempDir(), "--tls-cert", cert, "--tls-key", cert), "https://")

	stores := emptyStores(t)
	takesOver := []string{"--take-over", "--bucket=nova-standard", "--s3", stores[slices.Index(stores, "--s3")+1]}
	refused(line("serve", t.TempDir(), takesOver...))
	serves(line("serve", t.TempDir(), append(takesOver, "--listen=http://:0")...), "http://")
	serves(line("serve", t.TempDir(), takesOver...), "http://") // Its directory is empty, and its cluster exists.
}

// answerTo returns the status and the body of a page.
func answerTo(t *testing.T, url, token string) (int, string) {
	t.Helper()
	r, err := http.NewRequestWithContext(t.Context(), http.MethodGet, url, nil)
	noError(t, err)
	if token != "" {
		r.Header.Set("Authorization", "Bearer "+token)
	}
	answer, err := http.DefaultClient.Do(r)
	noError(t, err)
	defer func() { _ = answer.Body.Close() }()
	body, err := io.ReadAll(answer.Body)
	noError(t, err)
	return answer.StatusCode, string(body)
}

func TestTheConsoleNamesStreamsOnlyToAnAdministrator(t *testing.T) {
	tier.Processes(t)
	tokens := filepath.Join(t.TempDir(), "tokens")
	admin, reader := tokenIn(t, tokens, asAdministrator), tokenIn(t, tokens, "reader --basin * --may read")
	t.Setenv("NOVA_TOKEN", admin)
	const metrics = `for=metrics address=(\S+)\s`
	_, serve := daemonOf(t, []string{"serve", "--data", t.TempDir(), "--tokens", tokens, "--listen=127.0.0.1:0", "--metrics-listen=127.0.0.1:0"},
		metrics, `for=clients address=(\S+)\s`)
	p, console := daemonOf(t, []string{"dev", "--data", t.TempDir(), "--tokens", tokens, "--listen=127.0.0.1:0"}, consoleOfDev)
	dev, cluster := p.Dev()
	for _, server := range []string{serve[1], dev} {
		awaitDefaultBasin(t, server)
		succeed(t, "", "stream", "create", "acme-payroll", "--server", server)
	}
	// The units of release 0.13 give an auditor a tokens file that its user cannot read.
	late := filepath.Join(t.TempDir(), "tokens")
	_, auditor := daemonOf(t, append([]string{"auditor", "--tokens", late, "--metrics-listen=127.0.0.1:0"}, cluster...), metrics)
	if status, body := answerTo(t, "http://"+auditor[0]+"/console/streams", admin); status != http.StatusServiceUnavailable {
		t.Errorf("without its tokens file, the auditor answers %d: %s", status, body)
	}
	noError(t, os.Symlink(tokens, late))

	for at, probes := range map[string]string{"http://" + serve[0]: "http://" + serve[0], "http://" + auditor[0]: "http://" + auditor[0], console[0]: dev} {
		for _, url := range []string{probes + "/metrics", probes + "/healthz", probes + "/readyz", at + "/console/"} {
			awaitCondition(t, url+" is open", func() bool {
				status, body := answerTo(t, url, "")
				return status == http.StatusOK && !strings.Contains(body, "acme-payroll")
			})
		}
		for _, part := range []string{"status", "basins", "streams", "why?what=acme-payroll"} {
			for token, want := range map[string]int{"": 401, "wrong": 401, reader: 403, admin: 200} {
				if status, body := answerTo(t, at+"/console/"+part, token); status != want {
					t.Errorf("%s/console/%s: %d, want %d: %s", at, part, status, want, body)
				}
			}
		}
		if _, body := answerTo(t, at+"/console/streams", admin); !strings.Contains(body, "acme-payroll") {
			t.Errorf("%s lists %s", at, body)
		}
	}
}
