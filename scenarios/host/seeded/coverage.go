package main

import (
	"cmp"
	"fmt"
	"io"
	"maps"
	"os"
	"path"
	"path/filepath"
	"slices"
	"strings"
	"sync"
)

// coveredPackages are the parts of the host that decide what clients are told.
var coveredPackages = []string{
	"./prod/gate", "./prod/star/ingest", "./prod/star/readahead",
	"./prod/api/...", "./prod/streams", "./prod/budget", "./prod/server", "./prod/roster", "./prod/mirror", "./prod/cluster", "./prod/transfer",
}

// block is a run of statements in a coverage profile.
type block struct {
	file                     string // from the module's root
	line, column, statements int
}

// coverage is the union of some profiles.
type coverage struct {
	mu      sync.Mutex
	entered map[block]bool
}

func (c *coverage) add(profile string) error {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.entered == nil {
		c.entered = map[block]bool{}
	}
	_, profile, _ = strings.Cut(profile, "\n") // The first line has the mode.
	for line := range strings.Lines(profile) {
		file, rest, _ := strings.Cut(line, ":")
		b := block{file: strings.TrimPrefix(file, "nova/")}
		var lastLine, lastColumn, count int
		_, err := fmt.Sscanf(rest, "%d.%d,%d.%d %d %d", &b.line, &b.column, &lastLine, &lastColumn, &b.statements, &count)
		if err != nil {
			return fmt.Errorf("line %q of a coverage profile: %w", line, err)
		}
		c.entered[b] = c.entered[b] || count > 0
	}
	return nil
}

// report lists the blocks that no seed has entered, each by its first line, and then the share of
// the statements of each file and package that were executed.
func (c *coverage) report(w io.Writer, root string) error {
	var out strings.Builder
	all, executed := map[string]int{}, map[string]int{}
	byPlace := func(a, b block) int { return cmp.Or(cmp.Compare(a.file, b.file), a.line-b.line, a.column-b.column) }
	for _, b := range slices.SortedFunc(maps.Keys(c.entered), byPlace) {
		for _, part := range []string{b.file, path.Dir(b.file), "all"} {
			all[part] += b.statements
			if c.entered[b] {
				executed[part] += b.statements
			}
		}
		if c.entered[b] {
			continue
		}
		source, err := os.ReadFile(filepath.Join(root, b.file))
		if err != nil {
			return err
		}
		line := strings.Split(string(source), "\n")[b.line-1]
		fmt.Fprintf(&out, "not entered: %s:%d: %.100s\n", b.file, b.line, strings.TrimSpace(line))
	}
	for _, part := range slices.Sorted(maps.Keys(all)) {
		fmt.Fprintf(&out, "%5.1f%% of %4d statements: %s\n", 100*float64(executed[part])/float64(all[part]), all[part], part)
	}
	_, err := io.WriteString(w, out.String())
	return err
}
