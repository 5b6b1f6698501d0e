package clients

import (
	"bufio"
	"errors"
	"fmt"
	"io"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strconv"
	"strings"
	"testing"
	"time"

	"nova/internal/testkit/novabin"
	"nova/internal/testkit/tier"
	"nova/prod/client"
	"nova/prod/s2"
	"nova/scenarios/internal/fleet"
)

func must(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

// inManual returns the first group of a pattern's match in a file of docs.
func inManual(t *testing.T, page, pattern string) string {
	text, err := os.ReadFile("../../docs/" + page)
	must(t, err)
	found := regexp.MustCompile(pattern).FindSubmatch(text)
	if found == nil {
		t.Fatalf("%s has no %s", page, pattern)
	}
	return string(found[1])
}

// script is one of this folder, which run.sh runs.
type script struct {
	t      *testing.T
	name   string
	cmd    *exec.Cmd
	input  io.WriteCloser
	output *bufio.Reader
}

func startScript(t *testing.T, name string, args ...string) *script {
	cmd := exec.CommandContext(t.Context(), "./run.sh", append([]string{name}, args...)...)
	cmd.Stderr = os.Stderr
	input, noInput := cmd.StdinPipe()
	output, noOutput := cmd.StdoutPipe()
	must(t, errors.Join(noInput, noOutput, cmd.Start()))
	t.Cleanup(func() { _ = input.Close() }) // The test may have closed it.
	return &script{t, name, cmd, input, bufio.NewReader(output)}
}

// await requires that the script's next line has a text.
func (s *script) await(text string) (line string) {
	s.t.Helper()
	line, err := s.output.ReadString('\n')
	if !strings.Contains(line, text) {
		s.t.Fatalf("%s prints %q (%v), want %q", s.name, line, err, text)
	}
	return line
}

// shipper returns curl with the URL and headers of the manual's log shipper, which posts numbered lines.
func shipper(t *testing.T, server, token string, lines int) *exec.Cmd {
	config := strings.NewReplacer("http://127.0.0.1:7070", server, "TOKEN", token).Replace(inManual(t, "api.md", "(?s)```syslog-ng\n(.*?)```"))
	args := []string{"-sS", "--fail", "--retry", "4", "--data-binary", "@-", regexp.MustCompile(`url\("(.*?)"`).FindStringSubmatch(config)[1]}
	for _, header := range regexp.MustCompile(`"([\w-]+: .*?)"`).FindAllStringSubmatch(config, -1) {
		args = append(args, "-H", header[1])
	}
	var text strings.Builder
	for n := range lines {
		fmt.Fprintf(&text, "%0999d\n", n)
	}
	curl := exec.CommandContext(t.Context(), "curl", args...)
	curl.Stdin = strings.NewReader(text.String())
	return curl
}

// One tenant has two producers, a log shipper and a chat. Another has a publisher, and more viewers than places.
func TestTheRecipesWorkTogetherUnderTheExampleLimits(t *testing.T) {
	tier.Soak(t)
	dir, err := os.MkdirTemp("", "recipes") // The path of a socket is bounded.
	must(t, err)
	t.Cleanup(func() { must(t, os.RemoveAll(dir)) })
	f, nova, data := fleet.WithoutStores(t), novabin.Current(t), filepath.Join(dir, "data")
	server := f.OnDirectory("server", data, "--tenant-limits", inManual(t, "access.md", `(?m)^--tenant-limits (\S+)`))
	must(t, server.Start(nova))
	admin := f.Client(time.Minute, server)
	issue := func(id string, streams s2.ResourceSet, ops ...s2.Op) string {
		scope := s2.Scope{Basins: &s2.ResourceSet{Exact: new(client.DefaultBasin)}, Streams: &streams, Ops: ops}
		token, err := admin.IssueToken(t.Context(), s2.TokenInfo{ID: id, Scope: scope, AutoPrefixStreams: streams.Prefix != nil})
		must(t, err)
		return token
	}
	for _, name := range []string{"news", "acme/logs"} {
		must(t, admin.Stream(client.DefaultBasin, name).Create(t.Context(), s2.StreamConfig{}))
	}
	acme, news := issue("acme", s2.ResourceSet{Prefix: new("acme/")}, s2.OpCreateStream, s2.OpAppend), s2.ResourceSet{Exact: new("news")}
	page := []string{strings.ReplaceAll(inManual(t, "examples/follow.html", `(?s)<script type="module">(.*?)</script>`), "http://127.0.0.1:7070", server.URL)}
	for i := range int(server.Metric("nova_tenant_limit", "open-requests")) + 1 {
		page = append(page, issue(fmt.Sprint("viewer", i), news, s2.OpRead))
	}

	viewers, typescript, python := startScript(t, "viewers.mjs", page...), startScript(t, "upload.mjs", server.URL, acme), startScript(t, "upload.py", server.URL, acme)
	for _, s := range []*script{viewers, typescript, python} {
		s.await("started")
	}
	began := time.Now()
	for _, s := range []*script{typescript, python} {
		_, err := io.WriteString(s.input, "begin\n")
		must(t, err)
	}
	if out, err := shipper(t, server.URL, acme, 3000).CombinedOutput(); err != nil {
		t.Errorf("curl: %v: %s", err, out)
	}
	t.Log("the lines took", time.Since(began))
	publisher, err := client.New(server.URL, client.Token(issue("publisher", news, s2.OpAppend)))
	must(t, err)
	_, err = publisher.Stream(client.DefaultBasin, "news").Append(t.Context(), client.Batch{Records: []client.Record{client.Text("done")}})
	must(t, err)
	viewers.await("shown")
	typescript.await("uploaded")
	python.await("uploaded")
	took := time.Since(began)
	must(t, typescript.input.Close())
	chat := typescript.await("words")
	must(t, errors.Join(viewers.cmd.Wait(), typescript.cmd.Wait(), python.cmd.Wait()))
	t.Logf("all took %v, with %v refusals; the chat had %s", took, server.Metric("nova_tenant_refusals_total", "bytes-per-second"), chat)

	words, err := strconv.Atoi(strings.Fields(chat)[0])
	must(t, err)
	for name, want := range map[string]int{"typescript": 20_000, "python": 20_000, "logs": 3000, "chat": words} {
		stored := 0
		for record, err := range admin.Stream(client.DefaultBasin, "acme/"+name).Read(t.Context(), client.From(0)) {
			must(t, err)
			if n, err := strconv.Atoi(string(record.Body)); err != nil || n != stored {
				t.Fatalf("record %d of %s is number %d (%v)", stored, name, n, err)
			}
			stored++
		}
		if stored != want {
			t.Errorf("%s has %d records, want %d", name, stored, want)
		}
	}
	if allowed := server.Metric("nova_tenant_limit", "bytes-per-second") * (took.Seconds() + 3); allowed < 43e6 {
		t.Errorf("43 MB have passed in %v", took)
	}
	status, _ := f.Run(nova, "status", "--data", data) // A busy machine may be unhealthy.
	log, err := os.ReadFile(server.LogFile())
	must(t, err)
	for _, want := range []string{"tenant limits", "open-requests=50: ", "refused by bytes-per-second", "each tenant is limited", "nova-default/news limit=open-requests"} {
		if !strings.Contains(status+string(log), want) {
			t.Errorf("neither the status nor the log has %q:\n%s\n%s", want, status, log)
		}
	}
	server.Stop()
}
