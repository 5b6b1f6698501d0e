package mutants

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"testing"
)

const (
	hostTest = "TestTheHostKeepsItsWord"
	// hostSearch is how many other seeds a mutant must survive, after those that its file names.
	hostSearch = 40
)

func hostFlags(seed uint64) []string {
	return []string{"-runs=1", fmt.Sprint("-first=", seed), "-no-guard"}
}

// hostSeed returns a seed of the host that fails under mutant i: a recorded one, or else one of their kinds.
func (c *checks) hostSeed(ctx context.Context, i int, recorded []uint64) (uint64, error) {
	asleep, err := c.testBinary(ctx, c.overlay, seededHost)
	if err != nil {
		return 0, err
	}
	withoutMutant := func(args ...string) ([]byte, error) {
		return Awake{Binary: asleep}.Command(ctx, testDir(c.root, seededHost), args...).Output()
	}
	kinds, err := withoutMutant("-test.v", "-test.run=^TestEveryKindOfSeedRecurs$")
	if err != nil {
		return 0, fmt.Errorf("list the kinds of host seeds: %w", err)
	}
	seeds := slices.Concat(recorded, similarHostSeeds(string(kinds), recorded))
	for n, seed := range seeds {
		err := c.test(ctx, i, seededHost, hostTest+"/seeds", hostFlags(seed)) // A failure before the seed runs is no kill.
		if errors.Is(err, errSurvives) {
			continue
		}
		if err != nil || n == 0 {
			return seed, err
		}
		if _, err := withoutMutant(append(hostFlags(seed), "-test.timeout=5m", "-test.run=^"+hostTest+"$")...); err != nil {
			return 0, fmt.Errorf("make host SEED=%d fails without the mutant too: %w", seed, err)
		}
		return seed, nil
	}
	return 0, fmt.Errorf("it survives the host seeds %v", seeds)
}

var seedsOfAKind = regexp.MustCompile(`seeds of \S+: \[(.*)\]`)

// similarHostSeeds returns other seeds of the kinds of the recorded ones. A run takes some of its settings from
// its seed's remainders, so those come first that have every remainder which the recorded ones share.
func similarHostSeeds(kinds string, recorded []uint64) (similar []uint64) {
	isRecorded := func(seed uint64) bool { return slices.Contains(recorded, seed) }
	for _, kind := range seedsOfAKind.FindAllStringSubmatch(kinds, -1) {
		if seeds, err := parseSeeds(strings.Fields(kind[1])); err == nil && slices.ContainsFunc(seeds, isRecorded) {
			similar = append(similar, slices.DeleteFunc(seeds, isRecorded)...)
		}
	}
	var stride uint64 // the greatest common divisor of the differences
	for _, seed := range recorded {
		for rest := seed - slices.Min(recorded); rest != 0; {
			stride, rest = rest, stride%rest
		}
	}
	rank := func(seed uint64) int {
		if stride == 0 || seed%stride == recorded[0]%stride {
			return 0
		}
		return 1
	}
	slices.SortFunc(similar, func(a, b uint64) int { return cmp.Or(rank(a)-rank(b), cmp.Compare(a, b)) })
	return similar[:min(len(similar), hostSearch)]
}

var hostHeader = regexp.MustCompile(`(?m)^killed-by: host .*$`)

// recordHostSeed puts a seed first in the header of a mutant's file that has the recorded ones. The list
// keeps its length.
func recordHostSeed(file string, recorded []uint64, seed uint64) error {
	text, err := os.ReadFile(file)
	if err != nil {
		return err
	}
	others := slices.DeleteFunc(slices.Clone(recorded), func(s uint64) bool { return s == seed })
	header := fmt.Sprint("killed-by: host ", seed)
	for _, other := range others[:min(len(others), len(recorded)-1)] {
		header += " " + strconv.FormatUint(other, 10)
	}
	changed := hostHeader.ReplaceAllStringFunc(string(text), func(old string) string {
		if seeds, err := parseSeeds(strings.Fields(old)[2:]); err != nil || !slices.Equal(seeds, recorded) {
			return old
		}
		return header
	})
	return os.WriteFile(file, []byte(changed), 0o666)
}

func TestAStaleHostSeedIsReplacedByOneOfItsKind(t *testing.T) {
	recorded := []uint64{7, 27}
	similar := similarHostSeeds("seeds of a: [2 7 8 27 47]\nseeds of b: [3 67]\n", recorded)
	if !slices.Equal(similar, []uint64{47, 2, 8}) {
		t.Errorf("the search tries %v", similar)
	}
	for seed, want := range map[uint64]string{27: "27 7", 47: "47 7"} {
		const form = "killed-by: host 3\nkilled-by: host %s\n--- core/x.go\n"
		file := filepath.Join(t.TempDir(), "mutant.txt")
		if err := errors.Join(os.WriteFile(file, fmt.Appendf(nil, form, "7 27"), 0o666), recordHostSeed(file, recorded, seed)); err != nil {
			t.Fatal(err)
		}
		if got, err := os.ReadFile(file); err != nil || string(got) != fmt.Sprintf(form, want) {
			t.Errorf("with seed %d the file is %q: %v", seed, got, err)
		}
	}
}
