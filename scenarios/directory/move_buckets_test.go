package directory

import (
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"nova/internal/testkit/tier"
	"nova/prod/client"
	"nova/scenarios/internal/fleet"
)

func TestTheMoveBetweenBuckets(t *testing.T) {
	tier.Processes(t)
	testTheMoveBetweenBuckets(t, false)
}

func TestPostgresMovesBetweenBuckets(t *testing.T) {
	tier.Tools(t)
	testTheMoveBetweenBuckets(t, true)
}

// stepsOfAMove returns the commands of the manual's recipe, without the program and --data.
func stepsOfAMove(t *testing.T) (steps []string) {
	page, err := os.ReadFile("../../docs/moving.md")
	must(t, err)
	_, section, _ := strings.Cut(string(page), "## Moving between buckets")
	section, _, _ = strings.Cut(section, "\n## ")
	for _, found := range regexp.MustCompile("`nova (.*) --data data(.*)`").FindAllStringSubmatch(section, -1) {
		steps = append(steps, found[1]+found[2])
	}
	if len(steps) != 4 {
		t.Fatalf("the recipe has other commands than this test: %q", steps)
	}
	return steps
}

// The operator forgets the second copy at first. With the default dials, the metastore of a killed server
// does not know its last records.
func testTheMoveBetweenBuckets(t *testing.T, postgres bool) {
	t.Parallel()
	steps := stepsOfAMove(t)
	for name, end := range map[string]func(*fleet.Process){"stop": (*fleet.Process).Stop, "kill": (*fleet.Process).Kill} {
		t.Run(name, func(t *testing.T) {
			o, moved := newOperating(t, postgres, "--bucket", "old"), strings.Fields(steps[2])[1:]
			o.serve()
			o.fillStream(o.running, "s", texts(100)...)
			o.does("copied", steps[0])
			o.appendTo(110)
			end(o.running)

			before := o.checksums("new")
			o.refused(o.process(moved...), "stop all servers, repeat the nova backup copy")
			if o.checksums("new") != before {
				t.Error("the refusal has changed the copy")
			}
			o.does("the cluster was stopped", steps[1])
			o.flags = moved
			o.serve()
			o.reads(110)
			o.appendTo(111)
			o.does("every invariant holds", steps[3])

			end(o.running)
			o.refused(o.process("--bucket", "old"), "the cluster has moved")
			o.serve()
			o.reads(111)
		})
	}
}

func TestAServerMovesOnAfterItsMoveFromADirectory(t *testing.T) {
	tier.Processes(t)
	o := newOperating(t, false, localDials)
	o.running = o.start(o.server(o.dir, localDials))
	o.fillStream(o.running, "s", texts(3)...)
	for _, bucket := range []string{"s3://old", "s3://new"} {
		o.running.Stop()
		o.copyTo(bucket)
		o.serve("--bucket", "local="+bucket)
	}
	o.running.Restart(o.nova)
	o.reads(3)
}

func (o *operating) checksums(bucket string) string {
	return tool(o.t, "find", filepath.Join(o.stores.BucketsDir(), bucket), "-type", "f", "-exec", "cksum", "{}", "+")
}

// appendTo appends until the stream s has so many records.
func (o *operating) appendTo(records int) {
	tail, err := o.stream("s").Tail(o.t.Context())
	must(o.t, err)
	_, err = o.stream("s").Append(o.t.Context(), client.Batch{Records: texts(records)[tail.SeqNum:]})
	must(o.t, err)
}

func (o *operating) reads(records int) {
	o.t.Helper()
	read := 0
	for _, err := range o.stream("s").Read(o.t.Context(), client.From(0)) {
		must(o.t, err)
		read++
	}
	if read != records {
		o.t.Fatalf("%d of %d records are read", read, records)
	}
}
