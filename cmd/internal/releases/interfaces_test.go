package releases

import (
	"encoding/json"
	"fmt"
	"net/http"
	"os/exec"
	"regexp"
	"slices"
	"strings"
	"testing"

	"nova/internal/novabin"
	"nova/internal/tier"
	"nova/prod/client"
)

// .ci/api compares the Go API.
func TestInterfacesRemain(t *testing.T) {
	tier.Tools(t)
	nova := novabin.Current(t)
	t.Run("flags", func(t *testing.T) {
		today := flags(t, nova)
		for release, atLeast := range map[string]int{release0: 300, release1: 600, release2: 600, release3: 600, release4: 600, release5: 600} {
			t.Run(release, func(t *testing.T) { must(t, missing(flags(t, novabin.Release(t, release)), today, atLeast)) })
		}
		output(t, command(t, nova, "demo", "--brisk", "--help")) // the one hidden flag
		for _, f := range inSource(t, release1, `fs\.\w+\((?:&[\w.]+, )?"([\w-]+)"`, "cmd/novasim") {
			if !slices.ContainsFunc(today, func(line string) bool { return strings.HasPrefix(line, "sim ") && strings.Contains(line, "-"+f[1]+" ") }) {
				t.Errorf("novasim has lost -%s", f[1])
			}
		}
	})
	for _, release := range []string{release1, release2, release3, release4, release5} {
		t.Run(release, func(t *testing.T) { compareServers(t, release, nova) })
	}
}

// compareServers compares the routes and metrics of a release's `nova dev` with today's.
func compareServers(t *testing.T, release string, nova novabin.Binary) {
	before, after := startDev(t, novabin.Release(t, release), t.TempDir()), startDev(t, nova, t.TempDir())
	t.Run("routes", func(t *testing.T) { must(t, missing(before.routes(release), after.routes(release), 20)) })
	t.Run("metrics", func(t *testing.T) {
		for _, d := range []*dev{before, after} { // Some metrics appear with their first sample.
			output(t, d.stream(d.nova, "", "create", "m"))
			output(t, d.stream(d.nova, "x", "append", "m"))
			eventually(t, func() error {
				return missing([]string{"nova_duty_duration_seconds histogram", "nova_queue_backlog gauge"}, d.metrics(), 0)
			})
		}
		old := before.metrics()
		eventually(t, func() error { return missing(old, after.metrics(), 50) })
	})
}

// missing names what a release had and today's nova lacks. A list shorter than atLeast means that
// the test has failed to find the release's interface.
func missing(released, today []string, atLeast int) error {
	if len(released) < atLeast {
		return fmt.Errorf("only %d items were found: %q", len(released), released)
	}
	if gone := slices.DeleteFunc(slices.Clone(released), func(s string) bool { return slices.Contains(today, s) }); len(gone) > 0 {
		return fmt.Errorf("gone or changed:\n%s", strings.Join(gone, "\n"))
	}
	return nil
}

// inSource returns the matches of a pattern in the product's source of a release.
func inSource(t *testing.T, release, pattern string, paths ...string) [][]string {
	c := exec.CommandContext(t.Context(), "git", slices.Concat([]string{"grep", "-h", "", release, "--", ":!*_test.go"}, paths)...)
	c.Dir = "../../.."
	found := regexp.MustCompile(pattern).FindAllStringSubmatch(output(t, c), -1)
	if found == nil {
		t.Fatalf("nothing in %s matches %s", paths, pattern)
	}
	return found
}

var flagLine = regexp.MustCompile(`(?m)^ +(?:(-\w), )?(--[\w-]+) (\w*)`)

// commandLine matches a subcommand and the start of its description, under any heading.
var commandLine = regexp.MustCompile(`(?m)^  ([a-z][a-z-]*) +[A-Z]`)

// flags lists the flags of a command and its subcommands, as "command flag type".
func flags(t *testing.T, nova novabin.Binary, path ...string) (all []string) {
	_, help, _ := strings.Cut(output(t, command(t, nova, slices.Concat(path, []string{"--help"})...)), "Usage:\n")
	for _, m := range flagLine.FindAllStringSubmatch(help, -1) {
		for _, name := range strings.Fields(m[1] + " " + m[2]) {
			flag := strings.Join(path, " ") + " " + name + " "
			if all = append(all, flag+m[3]); m[3] == "time" { // A time takes what these flags took under their earlier types.
				all = append(all, flag+"string", flag+"duration")
			}
		}
	}
	commands, _, _ := strings.Cut(help, "\nFlags:\n")
	for _, m := range commandLine.FindAllStringSubmatch(commands, -1) {
		all = append(all, flags(t, nova, slices.Concat(path, m[1:])...)...)
	}
	return all
}

// routes sends a request to each route of a release, and lists the status and error code of each answer.
func (d *dev) routes(release string) (all []string) {
	placeholders := strings.NewReplacer(`"+ConsolePath+"`, "/console/", "{$}", "", "{basin}", "some-basin", "{stream}", "s", "{id}", "some-token")
	for _, m := range inSource(d.t, release, `"(GET|PUT|POST|PATCH|DELETE) ((?:/|"\+ConsolePath\+")[^" ]*)"`, "cmd", "prod") {
		status, body := d.request(m[1], placeholders.Replace(m[2]), "{}", "S2-Basin", client.DefaultBasin, "Content-Type", "application/json")
		if status == http.StatusServiceUnavailable && m[2] == "/readyz" { // The process has only just started.
			status = http.StatusOK
		}
		var refusal struct{ Code string }
		_ = json.Unmarshal([]byte(body), &refusal) // Other answers have no code.
		all = append(all, fmt.Sprintln(m[1], m[2], status, refusal.Code))
	}
	return all
}

var labelName = regexp.MustCompile(`[{,](\w+)="`)

// metrics lists "name type" of each metric, and "name label" of each of its labels.
func (d *dev) metrics() (all []string) {
	_, page := d.request(http.MethodGet, "/metrics", "")
	for line := range strings.SplitSeq(page, "\n") {
		if typed, ok := strings.CutPrefix(line, "# TYPE "); ok {
			all = append(all, typed)
		} else if name, _, ok := strings.Cut(line, "{"); ok && strings.HasPrefix(name, "nova_") {
			for _, label := range labelName.FindAllStringSubmatch(line, -1) {
				all = append(all, name+" "+label[1])
			}
		}
	}
	slices.Sort(all)
	return slices.Compact(all)
}
