package mutants

import (
	"cmp"
	"flag"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"
)

var allStories = flag.Bool("stories", false, "check the story of every mutant, not of every sixteenth")

const (
	damagedDescriptor = "era-a-damaged-descriptor-is-a-tombstone"
	storyStart        = "\n\ninvariant "

	missesFile = "faults/story-misses.txt"
	missesHead = "# The mutants whose story, at the seed in kills.txt, shows no effect of the mutated machine.\n# Made by make regenerate.\n"
)

var (
	// A write is logged when it has landed, and so right after the violation that it caused. Only the loss of a
	// slot, which the simulator may inject at the same write, can come between them.
	violatingWrite = regexp.MustCompile(`(?m)^ *\d+ +\d+ - +BREACH .*\n(?: *\d+ +\d+ - +lose .*\n)* *\d+ +(\d+) (\S+) +(?:land|late) +\S+ ((?:txn|create|delete|complete|abort|upload-part|copy-part).*)`)
	storyKey       = regexp.MustCompile(`\S+/[^\s…]+`)
	// keyNumber matches what stories write in another way than the log.
	keyNumber = regexp.MustCompile(`\b(?:[0-9a-f]{24}/|[0-9a-f]+\b)`)
)

// checkStories checks that each story shows the mutated machine, but for the known misses, and that none blames a
// correct job. Unless it is that of an objection or a trial, it must end with the write that the log has,
// after reads of the same process.
func checkStories(t *testing.T, builds *Builds, results []Result) {
	told, writes, named, misses := 0, 0, 0, readMisses(t, builds.root)
	for i, r := range results {
		if r.Fate != Killed || !*allStories && i%16 != 0 && r.Bug.Name != damagedDescriptor {
			continue
		}
		told++
		log, story, isNamed := replayWithStory(t, builds, i, r.Seed)
		if isNamed {
			named++
		}
		switch {
		case isNamed != misses[r.Bug.Name]:
		case *rewrite:
			misses[r.Bug.Name] = !isNamed
			writeMisses(t, builds, misses)
		case !isNamed:
			t.Errorf("%s: the story shows no effect of the mutated machine. Mend it, or run make regenerate PARTS=stories:\n%s", r.Bug.Name, story)
		}
		isOfAnotherJob := strings.Contains(story, "\nthe guilty job") || strings.Contains(story, "\nit shows in the result")
		if isOfAnotherJob {
			if r.Bug.Name == damagedDescriptor && !showsGuiltyRead(story) {
				t.Errorf("%s: the story lacks the guilty job's read of the descriptor:\n%s", r.Bug.Name, story)
			}
			continue // The log's last write may be correct. checkCause has judged the story's.
		}
		write := violatingWrite.FindStringSubmatch(log[max(0, strings.Index(log, " BREACH ")-64):])
		if write == nil {
			if r.Bug.Name == damagedDescriptor || strings.Contains(story, "this write") {
				t.Errorf("%s: the log has no violating write:\n%s", r.Bug.Name, story)
			}
			continue
		}
		writes++
		story, _, _ = strings.Cut(story, "\nthe last transaction in full:")
		last := story[strings.LastIndexByte(story, '\n')+1:]
		key := cmp.Or(storyKey.FindString(last), strings.Fields(last)[3]) // A key may have no slash.
		key = keyNumber.ReplaceAllString(key, "")
		if !slices.Equal(strings.Fields(last)[:2], write[1:3]) || key == "" || !strings.Contains(keyNumber.ReplaceAllString(write[3], ""), key) {
			t.Errorf("%s: the story does not end with %s:\n%s", r.Bug.Name, write[1:], story)
		}
		read := write[2] + " +reads "
		if r.Bug.Name == damagedDescriptor {
			read = write[2] + damagedRead
			t.Log(story)
		}
		// A star registers before it has read anything.
		if !regexp.MustCompile(read).MatchString(story) && !strings.Contains(write[3], "put-leased(star/") {
			t.Errorf("%s: the story lacks %q:\n%s", r.Bug.Name, read, story)
		}
	}
	t.Logf("of %d mutants, %d violate an invariant by a write, and %d have a story that shows their machine", told, writes, named)
}

func readMisses(t *testing.T, root string) map[string]bool {
	text, err := os.ReadFile(filepath.Join(root, missesFile))
	if err != nil {
		t.Fatal(err)
	}
	misses := map[string]bool{}
	for name := range strings.FieldsSeq(strings.TrimPrefix(string(text), missesHead)) {
		misses[name] = true
	}
	return misses
}

func writeMisses(t *testing.T, builds *Builds, misses map[string]bool) {
	text := missesHead
	for _, bug := range builds.bugs {
		if misses[bug.Name] {
			text += bug.Name + "\n"
		}
	}
	if err := os.WriteFile(filepath.Join(builds.root, missesFile), []byte(text), 0o666); err != nil {
		t.Error(err)
	}
}

const damagedRead = ` +(reads|meets a FAULT) +get stream/\w+ +damaged`

func showsGuiltyRead(story string) bool {
	guilty := regexp.MustCompile(`the guilty job is that of (\S+)`).FindStringSubmatch(story)
	return guilty != nil && regexp.MustCompile(guilty[1]+damagedRead).MatchString(story)
}

// replayWithStory returns the log and the story of a seed that kills mutant i, and the verdict of checkCause.
func replayWithStory(t *testing.T, builds *Builds, i int, seed uint64) (log, story string, isNamed bool) {
	a, _, err := builds.Wake(t.Context(), i)
	if err != nil {
		t.Fatal(err)
	}
	bug, dir := &builds.bugs[i], t.TempDir()
	run := runSimulator(a.Command(t.Context(), builds.root, append(bug.args(seed, seed+1), "-record", dir)...))
	files, err := os.ReadDir(dir)
	if err != nil || len(files) != 1 {
		t.Fatalf("%s leaves no record: %v %s", bug.Name, err, run.why)
	}
	out, isNamed := checkCause(t, builds, i, "-log", filepath.Join(dir, files[0].Name()))
	at := strings.LastIndex(string(out), storyStart)
	if at < 0 || slices.Contains(out, 0) {
		t.Fatalf("%s: no story, or a NUL byte", bug.Name)
	}
	return string(out[:at]), strings.TrimSpace(string(out[at:])), isNamed
}
