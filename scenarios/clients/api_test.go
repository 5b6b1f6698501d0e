package clients

import (
	"fmt"
	"net/http/httptest"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"nova/internal/testkit/memory"
	"nova/internal/testkit/tier"
	"nova/prod/api"
)

// example is a command of the page, and what it prints.
type example struct{ command, output string }

func examples(page string) []example {
	var all []example
	for _, block := range regexp.MustCompile("(?s)```console\n(.*?)```").FindAllStringSubmatch(page, -1) {
		for _, part := range strings.Split("\n"+block[1], "\n$ ")[1:] {
			command, output, _ := strings.Cut(part, "\n")
			all = append(all, example{command, strings.TrimSpace(output)})
		}
	}
	return all
}

// times are what differs from run to run.
var times = regexp.MustCompile(`\b\d{13}\b|\d{4}-\d\d-\d\dT[\d:.]+Z`)

// The examples of docs/api.md print what the page says. curl takes them as they are: its
// configuration leads to another port.
func TestExamplesOfTheInterface(t *testing.T) {
	tier.Long(t)
	if _, err := exec.LookPath("curl"); err != nil {
		t.Skip("there is no curl here")
	}
	page, err := os.ReadFile("../../docs/api.md")
	if err != nil {
		t.Fatal(err)
	}
	s := httptest.NewServer(api.New(api.Config{Service: memory.New("nova-default")}))
	t.Cleanup(s.Close)
	home := t.TempDir()
	rc := fmt.Sprintf("connect-to = \"127.0.0.1:7070:%s\"\n", s.Listener.Addr())
	if err := os.WriteFile(filepath.Join(home, ".curlrc"), []byte(rc), 0o600); err != nil {
		t.Fatal(err)
	}
	all := examples(string(page))
	if len(all) < 10 {
		t.Fatalf("the page has %d examples: they are not found", len(all))
	}
	for _, e := range all {
		c := exec.Command("sh", "-c", e.command)
		c.Env = append(os.Environ(), "HOME="+home, "CURL_HOME="+home, "XDG_CONFIG_HOME="+home)
		out, err := c.CombinedOutput()
		got, want := times.ReplaceAllString(strings.TrimSpace(string(out)), "T"), times.ReplaceAllString(e.output, "T")
		if err != nil || got != want {
			t.Errorf("$ %s\n%s\n%v; the page says\n%s", e.command, out, err, e.output)
		}
	}
}
