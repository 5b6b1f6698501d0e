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
	"nova/sim"
	"nova/sim/clients"
)

var rewrite = flag.Bool("rewrite", false, "write the simulator's output in the manual again")

// shownRun matches a command of the manual with its seed, and the lines that it prints.
var shownRun = regexp.MustCompile("(\\$ (?:bin/)?nova sim run --seeds )(\\d+)\n([^`]*)")

// isGoodExample reports whether a seed has records and loses none, and crashes at most rows of the crash table.
func isGoodExample(seed uint64) bool {
	r := sim.Run(sim.Config{Seed: seed, Scene: clients.Nova, Cover: true})
	acknowledged, lost := r.Count.Records()
	rows := slices.DeleteFunc(r.Count.TableRows[:], func(crashes int64) bool { return crashes == 0 })
	return r.Breach == nil && acknowledged >= 50 && lost == 0 && 3*len(rows) >= 2*faults.Rows
}

func TestReferenceOutputOfTheManual(t *testing.T) {
	for _, page := range []string{"../../../README.md", "../../../docs/internals/simulator.md"} {
		text, err := os.ReadFile(page)
		runs := shownRun.FindAllStringSubmatch(string(text), -1)
		if err != nil || len(runs) == 0 || len(runs) != strings.Count(string(text), "```text") {
			t.Fatalf("%s must show a run in each block of text: %v", page, err)
		}
		seed, _ := strconv.ParseUint(runs[0][2], 10, 64)
		for last := seed + 1000; !isGoodExample(seed); seed++ {
			if !*rewrite || seed == last {
				t.Fatalf("%s: seed %d is no good example: run make regenerate PARTS=pages", page, seed)
			}
		}
		number := strconv.FormatUint(seed, 10)
		_, out, _ := nova(t, "", "sim", "run", "--seeds", number)
		want := string(text)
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
