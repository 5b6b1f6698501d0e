package releases

import (
	"bufio"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net/http"
	"os/exec"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"nova/internal/child"
	"nova/internal/novabin"
	"nova/internal/pgtest"
	"nova/prod/daemon"
)

// The commits of the releases.
const (
	release0 = "22a9a43"
	release1 = novabin.Format1
	release2 = novabin.Format2
	release3 = novabin.Format3
	release4 = novabin.Postgres
	release5 = novabin.Directory
	release6 = novabin.Guard
)

func must(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

// eventually waits until check passes.
func eventually(t *testing.T, check func() error) {
	t.Helper()
	for deadline := time.Now().Add(3 * time.Minute); ; time.Sleep(time.Second) {
		if err := check(); err == nil || time.Now().After(deadline) {
			must(t, err)
			return
		}
	}
}

// command prepares a command that sees no settings of the user, and ends with the test.
func command(t *testing.T, nova novabin.Binary, args ...string) *exec.Cmd {
	ctx, cancel := context.WithTimeout(t.Context(), 8*time.Minute)
	t.Cleanup(cancel)
	c := exec.CommandContext(ctx, string(nova), args...)
	c.Env = []string{"AWS_ACCESS_KEY_ID=nova", "AWS_SECRET_ACCESS_KEY=nova-on-loopback", "AWS_EC2_METADATA_DISABLED=true"}
	return c
}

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
	t             *testing.T
	nova          novabin.Binary
	cmd           *exec.Cmd
	child         *child.Process
	url, etcd, s3 string
	cluster       []string       // how commands reach a nova serve, in place of etcd and s3
	postgres      *pgtest.Server // nil on etcd
	token         string         // sent with every request
}

func devCommand(t *testing.T, nova novabin.Binary, dir string, flags ...string) *exec.Cmd {
	return command(t, nova, append([]string{"dev", "--data", dir, "--listen", "127.0.0.1:0"}, flags...)...)
}

func startDev(t *testing.T, nova novabin.Binary, dir string, flags ...string) *dev {
	t.Helper()
	d := &dev{t: t, nova: nova, cmd: devCommand(t, nova, dir, flags...)}
	d.cmd.Stderr = t.Output()
	out, err := d.cmd.StdoutPipe()
	must(t, err)
	d.child, err = child.Start(d.cmd)
	must(t, err)
	t.Cleanup(d.child.Kill)
	addresses := map[string]*string{"server": &d.url, "etcd": &d.etcd, "s3": &d.s3}
	printed := regexp.MustCompile(`--(server|etcd|s3) (?:http://)?(\S+)`)
	for lines := bufio.NewScanner(out); d.s3 == "" && lines.Scan(); {
		if m := printed.FindStringSubmatch(lines.Text()); m != nil {
			*addresses[m[1]] = "http://" + m[2]
		}
	}
	if d.s3 == "" {
		t.Fatalf("nova dev has not started: %v", d.child.Wait())
	}
	return d
}

// stream prepares `nova stream` of a binary.
func (d *dev) stream(nova novabin.Binary, stdin string, args ...string) *exec.Cmd {
	c := command(d.t, nova, slices.Concat([]string{"stream", "--server", d.url}, args)...)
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
	if d.cluster != nil {
		return command(d.t, d.nova, append(args, d.cluster...)...)
	}
	return command(d.t, d.nova, append(args, "--local-dials", "--etcd", d.etcd, "--s3", d.s3)...)
}

// drain waits until the given queues are empty. Every invariant must hold meanwhile.
func (d *dev) drain(queues ...string) (last daemon.Standing) {
	d.t.Helper()
	eventually(d.t, func() error {
		var verdict struct{ Standing daemon.Standing }
		must(d.t, json.Unmarshal([]byte(output(d.t, d.operate("verify", "--json"))), &verdict))
		if last = verdict.Standing; slices.ContainsFunc(queues, func(q string) bool { return last.Markers[q] > 0 }) {
			return fmt.Errorf("markers remain: %v", last.Markers)
		}
		return nil
	})
	return last
}
