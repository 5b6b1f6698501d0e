package releases

import (
	"encoding/json"
	"fmt"
	"net/http"
	"os"
	"os/exec"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"nova/internal/testkit/novabin"
	"nova/internal/testkit/tier"
	"nova/prod/client"
)

// testdata has the flags, routes and metrics of the last release as text. That release passed this
// test, so they include those of the earlier ones. .ci/api compares the Go API.
func TestInterfacesRemain(t *testing.T) {
	tier.Processes(t)
	nova := novabin.Current(t)
	t.Run("flags", func(t *testing.T) {
		acceptsFlags(t, nova, released(t, "flags", 1900), flags(t, nova))
		output(t, nova.Command(t, "demo", "--brisk", "--help")) // a hidden flag
	})
	d := startDev(t, nova, t.TempDir())
	t.Run("routes", func(t *testing.T) {
		routes := released(t, "routes", 50)
		must(t, missing(routes, d.answers(routes)))
	})
	t.Run("metrics", func(t *testing.T) {
		d.sampleMetrics()
		eventually(t, func() error { return missing(released(t, "metrics", 100), d.metrics()) })
	})
}

// released returns the lines of a list in testdata. A short one was written by a search that failed.
func released(t *testing.T, list string, atLeast int) []string {
	text, err := testdata.ReadFile("testdata/" + list + ".txt")
	must(t, err)
	lines := strings.Split(strings.TrimSuffix(string(text), "\n"), "\n")
	if len(lines) < atLeast {
		t.Fatalf("there are only %d %s", len(lines), list)
	}
	return lines
}

// writeInterfaces writes the lists of the last release.
func writeInterfaces(t *testing.T) {
	write := func(list string, lines []string) {
		must(t, os.WriteFile("testdata/"+list+".txt", []byte(strings.Join(lines, "\n")+"\n"), 0o644))
	}
	d := startDev(t, novabin.Release(t, novabin.Latest), t.TempDir())
	listed := flags(t, d.nova)
	write("flags", append(listed, without(released(t, "flags", 0), listed)...)) // A hidden flag must remain too.
	source := output(t, exec.CommandContext(t.Context(), "git", "-C", "../../..", "grep", "-h", "", novabin.Latest, "--", ":!*_test.go", "cmd", "prod"))
	var routes []string
	for _, m := range regexp.MustCompile(`"((?:GET|PUT|POST|PATCH|DELETE) /[^" ]*)"`).FindAllStringSubmatch(strings.ReplaceAll(source, `"+ConsolePath+"`, "/console/"), -1) {
		routes = append(routes, m[1])
	}
	write("routes", d.answers(routes))
	d.sampleMetrics()
	for range 6 { // Some work is slow, and a scrape starts the measuring of basins.
		d.metrics()
		time.Sleep(10 * time.Second)
	}
	write("metrics", d.metrics())
}

// missing names what a release had and today's nova lacks.
func missing(released, today []string) error {
	if gone := without(released, today); len(gone) > 0 {
		return fmt.Errorf("gone or changed:\n%s", strings.Join(gone, "\n"))
	}
	return nil
}

func without(all, some []string) []string {
	return slices.DeleteFunc(slices.Clone(all), func(s string) bool { return slices.Contains(some, s) })
}

// acceptsFlags requires that each released flag is listed today, or else still takes a value of its type.
func acceptsFlags(t *testing.T, nova novabin.Binary, released, listed []string) {
	values := map[string]string{"": "", "int": "=1", "float": "=1.5", "duration": "=1h", "string": "=text", "strings": "=one,two"}
	hidden := map[string][]string{} // by command
	for _, line := range without(released, listed) {
		command, typed, _ := strings.Cut(" "+line, " -")
		name, kind, _ := strings.Cut(typed, " ")
		value, known := values[kind]
		if !known || !slices.Contains(listed, strings.TrimSpace(command+" --help")) {
			t.Errorf("gone or changed: %s", line)
		}
		if slices.Contains([]string{"-s3", "-cloud-endpoint", "-etcd", "-object-cache-instances"}, name) {
			value = "=http://unused.invalid:1" // Addresses are checked as they are parsed.
		}
		hidden[command] = append(hidden[command], "-"+name+value)
	}
	for command, flags := range hidden {
		output(t, nova.Command(t, slices.Concat(strings.Fields(command), []string{"--help"}, flags)...))
	}
}

var flagLine = regexp.MustCompile(`(?m)^ +(?:(-\w), )?(--[\w-]+) (\w*)`)

// commandLine matches a subcommand and the start of its description, under any heading.
var commandLine = regexp.MustCompile(`(?m)^  ([a-z][a-z-]*) +[A-Z]`)

// flags lists the flags of a command and its subcommands, as "command flag type".
func flags(t *testing.T, nova novabin.Binary, path ...string) (all []string) {
	_, help, _ := strings.Cut(output(t, nova.Command(t, slices.Concat([]string{"help"}, path)...)), "Usage:\n")
	for _, m := range flagLine.FindAllStringSubmatch(help, -1) {
		for _, name := range strings.Fields(m[1] + " " + m[2]) {
			all = append(all, strings.TrimSpace(strings.Join(path, " ")+" "+name+" "+m[3]))
		}
	}
	commands, _, _ := strings.Cut(help, "\nFlags:\n")
	for _, m := range commandLine.FindAllStringSubmatch(commands, -1) {
		all = append(all, flags(t, nova, slices.Concat(path, m[1:])...)...)
	}
	return all
}

// answers sends a request to each route in turn, and lists "method path status code". Routes may have that form.
func (d *dev) answers(routes []string) (all []string) {
	placeholders := strings.NewReplacer("{$}", "", "{basin}", "some-basin", "{stream}", "s", "{id}", "some-token")
	for _, route := range routes {
		method, path := strings.Fields(route)[0], strings.Fields(route)[1]
		status, body := d.request(method, placeholders.Replace(path), "{}", "S2-Basin", client.DefaultBasin, "Content-Type", "application/json")
		if status == http.StatusServiceUnavailable && path == "/readyz" { // The process has only just started.
			status = http.StatusOK
		}
		var refusal struct{ Code string }
		_ = json.Unmarshal([]byte(body), &refusal) // Other answers have no code.
		all = append(all, strings.TrimSpace(fmt.Sprintln(method, path, status, refusal.Code)))
	}
	return all
}

// sampleMetrics gives the server work, because some metrics appear with their first sample.
func (d *dev) sampleMetrics() {
	output(d.t, d.stream(d.nova, "", "create", "m"))
	output(d.t, d.stream(d.nova, "x", "append", "m"))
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
