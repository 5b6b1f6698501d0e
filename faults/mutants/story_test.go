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

const damagedDescriptor = "era-a-damaged-descriptor-is-a-tombstone"

var (
	// A write is logged when it has landed, and so right after the violation that it caused.
	violatingWrite = regexp.MustCompile(`(?m)^ *\d+ +\d+ - +BREACH .*\n *\d+ +(\d+) (\S+) +(?:land|late) +\S+ ((?:txn|create|delete|complete|abort|upload-part|copy-part).*)`)
	storyKey       = regexp.MustCompile(`\S+/[^\s…]+`)
	// keyNumber matches what stories write in another way than the log.
	keyNumber = regexp.MustCompile(`\b(?:[0-9a-f]{24}/|[0-9a-f]+\b)`)
)

// checkStories checks that no story blames a correct job. Unless it is that of an objection or a trial, it
// must end with the write that the log has, after reads of the same process.
func checkStories(t *testing.T, builds *Builds, results []Result) {
	told, writes := 0, 0
	for i, r := range results {
		if r.Fate != Killed || !*allStories && i%16 != 0 && r.Bug.Name != damagedDescriptor {
			continue
		}
		told++
		log, story := replayWithStory(t, builds, i, r.Seed)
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
	t.Logf("%d of %d mutants violate an invariant by a write", writes, told)
}

const damagedRead = ` +(reads|meets a FAULT) +get stream/\w+ +damaged`

func showsGuiltyRead(story string) bool {
	guilty := regexp.MustCompile(`the guilty job is that of (\S+)`).FindStringSubmatch(story)
	return guilty != nil && regexp.MustCompile(guilty[1]+damagedRead).MatchString(story)
}

// replayWithStory returns the log and the story of a seed that kills mutant i.
func replayWithStory(t *testing.T, builds *Builds, i int, seed uint64) (log, story string) {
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
	out, _ := checkCause(t, builds, i, "-log", filepath.Join(dir, files[0].Name()))
	at := strings.LastIndex(string(out), "\n\ninvariant ")
	if at < 0 || slices.Contains(out, 0) {
		t.Fatalf("%s: no story, or a NUL byte", bug.Name)
	}
	return string(out[:at]), strings.TrimSpace(string(out[at:]))
}
