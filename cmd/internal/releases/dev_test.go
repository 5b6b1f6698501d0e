package releases

import (
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net/http"
	"os/exec"
	"slices"
	"strings"
	"testing"
	"time"

	"nova/internal/testkit/novabin"
	"nova/internal/testkit/pgtest"
	"nova/internal/testkit/poll"
	"nova/prod/admin/verify"
)

// The commits of the releases.
const (
	release0  = "22a9a43"
	release1  = novabin.Format1
	release2  = novabin.Format2
	release3  = novabin.Format3
	release4  = novabin.Postgres
	release6  = novabin.Guard
	release7  = novabin.Undo
	release11 = novabin.OwnBucket
	release12 = novabin.Pebble
)

// The releases whose fixtures are of nova serve, and those with a fixture on PostgreSQL.
var (
	servedReleases   = []string{release3, release4, release6, release7, release11, release12}
	postgresReleases = []string{release4, release12}
)

// suffixed returns the names of one kind of fixture of the releases.
func suffixed(releases []string, kind string) []string {
	var names []string
	for _, release := range releases {
		names = append(names, release+kind)
	}
	return names
}

func must(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

var eventually = poll.Within(3 * time.Minute).Check

// output runs a command that must succeed, and returns its standard output.
func output(t *testing.T, c *exec.Cmd) string {
	t.Helper()
	var errs strings.Builder
	c.Stderr = &errs
	out, err := c.Output()
	if err != nil {
		t.Fatalf("%s: %v\n%s%s", c, err, out, errs.String())
	}
	return string(out)
}

// refused runs a command that must fail with a text.
func refused(t *testing.T, c *exec.Cmd, text string) {
	t.Helper()
	if out, err := c.CombinedOutput(); err == nil || !strings.Contains(string(out), text) {
		t.Errorf("%s: %v, want a failure with %q:\n%s", c, err, text, out)
	}
}

// dev is a running `nova dev` or `nova serve`.
type dev struct {
	t        *testing.T
	nova     novabin.Binary
	child    *novabin.Process
	url      string
	args     []string       // of a nova serve
	cluster  []string       // the flags with which commands reach it
	postgres *pgtest.Server // nil on etcd
	token    string         // sent with every request
}

func devCommand(t *testing.T, nova novabin.Binary, dir string, flags ...string) *exec.Cmd {
	return nova.Command(t, append([]string{"dev", "--data", dir, "--listen", "127.0.0.1:0"}, flags...)...)
}

func startDev(t *testing.T, nova novabin.Binary, dir string, flags ...string) *dev {
	t.Helper()
	d := &dev{t: t, nova: nova, child: novabin.Start(t, devCommand(t, nova, dir, flags...))}
	d.url, d.cluster = d.child.Dev()
	return d
}

// stream prepares `nova stream` of a binary.
func (d *dev) stream(nova novabin.Binary, stdin string, args ...string) *exec.Cmd {
	c := nova.Command(d.t, slices.Concat([]string{"stream", "--server", d.url}, args)...)
	c.Env, c.Stdin = append(c.Env, "NOVA_TOKEN="+d.token), strings.NewReader(stdin)
	return c
}

// request sends a request. header has names and values in turn.
func (d *dev) request(method, path, body string, header ...string) (status int, answer string) {
	d.t.Helper()
	r, err := http.NewRequestWithContext(d.t.Context(), method, d.url+path, strings.NewReader(body))
	must(d.t, err)
	r.Header.Set("Authorization", "Bearer "+d.token)
	for field := range slices.Chunk(header, 2) {
		r.Header.Set(field[0], field[1])
	}
	response, err := http.DefaultClient.Do(r)
	must(d.t, err)
	text, err := io.ReadAll(response.Body)
	must(d.t, errors.Join(err, response.Body.Close()))
	return response.StatusCode, string(text)
}

// operate prepares a command of an operator.
func (d *dev) operate(args ...string) *exec.Cmd {
	return d.nova.Command(d.t, append(args, d.cluster...)...)
}

// drain waits until the given queues are empty. Every invariant must hold meanwhile.
func (d *dev) drain(queues ...string) (last verify.Standing) {
	d.t.Helper()
	eventually(d.t, func() error {
		var verdict struct{ Standing verify.Standing }
		must(d.t, json.Unmarshal([]byte(output(d.t, d.operate("verify", "--json"))), &verdict))
		if last = verdict.Standing; slices.ContainsFunc(queues, func(q string) bool { return last.Markers[q] > 0 }) {
			return fmt.Errorf("markers remain: %v", last.Markers)
		}
		return nil
	})
	return last
}
