package main

import (
	"fmt"
	"go/ast"
	"os"
	"regexp"
	"slices"
	"strconv"
	"strings"

	"nova/internal/testkit/tier"
)

// tableFile lists the jobs of a round that are more than one test with its defaults.
const tableFile = ".ci/soak"

// job is a shell command of a round.
type job struct {
	command  string
	computes bool // Its result does not depend on the machine's speed.
}

var (
	tableRow = regexp.MustCompile(`^(computes|waits) +([1-9]\d*) +(\S.*)`)
	// computingDir matches the packages whose soak tests start no real server.
	computingDir = regexp.MustCompile(`^\./(core|sim|faults|scenarios/script|cmd/internal/servercmd)\b`)
)

// seedsOfASlice is the distance between the first seeds of two slices.
const seedsOfASlice = 1000

// listJobs returns the table's jobs, and one for each other test that a push leaves out or shortens.
func listJobs(firstSeed uint64) ([]job, error) {
	table, err := readTable(firstSeed)
	if err != nil {
		return nil, err
	}
	var found []job
	err = walk(".", func(path string, file *ast.File) {
		for _, t := range testsOf(path, file) {
			selection := fmt.Sprintf("%s -run '^%s$'", t.dir, t.name)
			isListed := func(j job) bool { return strings.Contains(j.command, selection) }
			if (t.tier == "soak" || t.tier == "mutants" || t.hasLongForm) && !slices.ContainsFunc(table, isListed) {
				found = append(found, job{expandTest("{test} " + selection), computingDir.MatchString(t.dir)})
			}
		}
	})
	return append(table, found...), err
}

func expandTest(command string) string {
	return strings.ReplaceAll(command, "{test}", tier.Variable+"=all go test -count 1 -timeout 5h -v")
}

func readTable(firstSeed uint64) (jobs []job, err error) {
	text, err := os.ReadFile(tableFile)
	if err != nil {
		return nil, err
	}
	for line := range strings.Lines(string(text)) {
		if line = strings.TrimSpace(line); line == "" || line[0] == '#' {
			continue
		}
		row := tableRow.FindStringSubmatch(line)
		if row == nil {
			return nil, fmt.Errorf("%s: %q must have computes or waits, the number of slices, and a command", tableFile, line)
		}
		count, err := strconv.ParseUint(row[2], 10, 16)
		if err != nil {
			return nil, fmt.Errorf("%s: %w", tableFile, err)
		}
		for slice := range count {
			fill := strings.NewReplacer("{slice}", fmt.Sprint(slice), "{seed}", fmt.Sprint(firstSeed+slice*seedsOfASlice))
			j := job{fill.Replace(expandTest(row[3])), row[1] == "computes"}
			if slices.Contains(jobs, j) {
				return nil, fmt.Errorf("%s has %q twice: slices must differ by {slice} or {seed}", tableFile, j.command)
			}
			jobs = append(jobs, j)
		}
	}
	return jobs, nil
}
