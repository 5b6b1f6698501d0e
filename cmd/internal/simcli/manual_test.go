package simcli

import (
	"flag"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"testing"

	"nova/faults"
	"nova/internal/testkit/tier"
	"nova/sim"
	"nova/sim/clients"
)

var rewrite = flag.Bool("rewrite", false, "write the simulator's output in the manual again")

// shownRun matches a command of the manual with its seed, and the lines that it prints.
var shownRun = regexp.MustCompile("(\\$ (?:bin/)?nova sim run --seeds )(\\d+)\n([^`]*)")

// shownTest matches the same run as a test.
var shownTest = regexp.MustCompile(`go test \./sim -seed \d+ -v`)

// isGoodExample reports whether a seed has records and loses none, and crashes at most rows of the crash table.
func isGoodExample(seed uint64) bool {
	r := sim.Run(sim.Config{Seed: seed, Scene: clients.Nova, Cover: true})
	acknowledged, lost := r.Count.Records()
	rows := slices.DeleteFunc(r.Count.TableRows[:], func(crashes int64) bool { return crashes == 0 })
	return r.Breach == nil && acknowledged >= 50 && lost == 0 && 3*len(rows) >= 2*faults.Rows
}

func TestReferenceOutputOfTheManual(t *testing.T) {
	const guide = "../../../docs/internals/simulator.md"
	text, err := os.ReadFile(guide)
	runs := shownRun.FindAllStringSubmatch(string(text), -1)
	if err != nil || len(runs) == 0 || len(runs) != strings.Count(string(text), "```text") {
		t.Fatalf("%s must show a run in each block of text: %v", guide, err)
	}
	seed, _ := strconv.ParseUint(runs[0][2], 10, 64)
	for last := seed + 1000; !isGoodExample(seed); seed++ {
		if !*rewrite || seed == last {
			t.Fatalf("%s: seed %d is no good example: run make regenerate PARTS=pages", guide, seed)
		}
	}
	number := strconv.FormatUint(seed, 10)
	_, out, _ := nova(t, "", "sim", "run", "--seeds", number)
	for _, page := range []string{"../../../README.md", guide} {
		text, err := os.ReadFile(page)
		if err != nil {
			t.Fatal(err)
		}
		want := shownTest.ReplaceAllString(string(text), "go test ./sim -seed "+number+" -v")
		for _, run := range runs {
			want = strings.Replace(want, run[0], run[1]+number+"\n"+excerpt(out, run[3]), 1)
		}
		if want != string(text) && !*rewrite {
			t.Errorf("%s is stale: run make regenerate PARTS=pages. The run prints:\n%s", page, out)
		} else if want != string(text) {
			if err := os.WriteFile(page, []byte(want), 0o666); err != nil {
				t.Error(err)
			}
		}
	}
}

// README's commands catch a planted bug, and print the lines that it shows, in their order.
func TestTheReadmeCatchesABug(t *testing.T) {
	tier.Computing(t)
	text, err := os.ReadFile("../../../README.md")
	block := regexp.MustCompile("(?s)```diff(\n.*?)```").FindSubmatch(text)
	if block == nil {
		t.Fatalf("README shows no planted bug: %v", err)
	}
	t.Chdir(folderInTheTree(t))
	for _, example := range strings.Split(string(block[1]), "\n$ bin/nova ")[1:] {
		line, shown, _ := strings.Cut(example, "\n")
		code, out, errs := nova(t, "", strings.Fields(line)...)
		if code != 0 || !patternOf(shown).MatchString(out) || strings.Contains(out, "not in the replay file:") {
			t.Fatalf("nova %s exits with %d, and must print what README shows:\n%s%s", line, code, out, errs)
		}
		if _, advised, ok := strings.Cut(out, "without the bug: "); ok && !strings.Contains(string(block[1]), "$ bin/"+advised) {
			t.Errorf("README does not show the advised command: %s", advised)
		}
	}
}

// folderInTheTree returns a temporary folder from which commands find the source.
func folderInTheTree(t *testing.T) string {
	ignored, err := filepath.Abs("../../../.nova")
	if err != nil || os.MkdirAll(ignored, 0o777) != nil {
		t.Fatalf("cannot create %s: %v", ignored, err)
	}
	dir, err := os.MkdirTemp(ignored, "readme")
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = os.RemoveAll(dir) })
	return dir
}

// patternOf matches an output that has the shown lines. Times, processes and keys may differ, since seeds shift.
func patternOf(shown string) *regexp.Regexp {
	var lines []string
	for line := range strings.Lines(shown) {
		words := strings.Fields(strings.ReplaceAll(line, "…", ""))
		for i, word := range words {
			words[i] = regexp.QuoteMeta(word)
			if len(word) > 1 && strings.ContainsAny(word, "0123456789") {
				words[i] = `\S+`
			}
		}
		lines = append(lines, strings.Join(words, " +"))
	}
	return regexp.MustCompile(strings.Join(lines, `(?s:.*)\n *`))
}

// README's picture is what its seed draws today, and shows the whole life of both objects.
func TestReferencePictureOfTheManual(t *testing.T) {
	const file, stale = "../../../docs/life.svg", "docs/life.svg is stale: run make regenerate PARTS=pages"
	shown, err := os.ReadFile(file)
	caption := regexp.MustCompile(`Seed (\d+) of`).FindSubmatch(shown)
	if caption == nil {
		t.Fatalf("%s names no seed: %v", file, err)
	}
	wholeLife := regexp.MustCompile(`(?s)its star dies.*rewrite it.*when it is rewritten.*its intent.*when it is dead.*At every moment`)
	first, _ := strconv.Atoi(string(caption[1]))
	for seed := first; seed < first+100; seed++ {
		path := filepath.Join(t.TempDir(), "life.svg")
		_, _, stderr := nova(t, "", "sim", "replay", strconv.Itoa(seed), "--picture", path)
		drawn, err := os.ReadFile(path)
		switch isWhole := wholeLife.Match(drawn); {
		case err != nil:
			t.Fatal(err, stderr)
		case isWhole && slices.Equal(drawn, shown):
			return
		case !*rewrite:
			t.Fatal(stale)
		case isWhole:
			if err := os.WriteFile(file, drawn, 0o666); err != nil {
				t.Error(err)
			}
			return
		}
	}
	t.Error("no seed shows the whole life of a slot and its settled object")
}

// excerpt returns the lines of an output that begin with the same word as a shown one, and "…" for the others.
func excerpt(out, shown string) string {
	firstWord := func(line string) string { return append(strings.Fields(line), "")[0] }
	isShown := map[string]bool{}
	for line := range strings.Lines(shown) {
		isShown[firstWord(line)] = true
	}
	const gap = "…\n"
	var lines []string
	for line := range strings.Lines(out) {
		if word := firstWord(line); !isShown[word] || word == "" && len(lines) > 0 && lines[len(lines)-1] == gap {
			line = gap
		}
		lines = append(lines, line)
	}
	return strings.Join(slices.Compact(lines), "")
}
