// Unreached fails if seeds have missed a branch of the core that deletes, skips or acknowledges. Crash
// points count effects, but not the decisions that lead to them.
//
// make sim runs it in the module's root, with the coverage profile of its seeds on standard input.
package main

import (
	"bufio"
	"bytes"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"regexp"
	"strings"
)

var (
	// machines matches the files whose branches count.
	machines = regexp.MustCompile(`^core/(admin|backup|duty|plan|protocol|reclaim|restore|serve)/`)
	// decides matches code that deletes, skips or acknowledges, or that goes to such a step.
	decides = regexp.MustCompile(`core\.(Del|DelRange|Delete|Abort)\(|\.Resolve\(|\b(continue|Acked)\b|\b[a-z]+(Delete|Drop|Abort|Resolve|Skip)`)

	comment  = regexp.MustCompile(`//.*`)
	function = regexp.MustCompile(`(?m)^func (?:\(.*?\) )?(\w+)`)
)

func main() {
	if err := check(os.Stdin, os.DirFS("."), exemptions); err != nil {
		fmt.Fprintf(os.Stderr, "\nFAIL: %v\n", err)
		os.Exit(1)
	}
}

// check returns an error that lists the unreached branches beyond those that are exempt.
func check(profile io.Reader, source fs.FS, exempt map[string]exemption) error {
	branches, err := readBranches(profile, source)
	if err != nil {
		return err
	}
	if len(branches) == 0 {
		return errors.New("the profile has no branch of the core: build with -cover -coverpkg=./core/...,./cmd/novasim")
	}
	missed := map[string]int{}
	for _, b := range branches {
		if !b.reached {
			missed[b.function]++
		}
	}
	var list strings.Builder
	for _, b := range branches {
		if !b.reached && missed[b.function] > exempt[b.function].branches {
			fmt.Fprintf(&list, "  %s, line %d\n", b.function, b.line)
		}
	}
	if list.Len() == 0 {
		return nil
	}
	return fmt.Errorf("no seed took these branches, which delete, skip or acknowledge:\n%s"+
		"Add a theme or a trial that does, or give a reason in sim/internal/unreached/exempt.go", &list)
}

// branch is a block of statements that deletes, skips or acknowledges.
type branch struct {
	function string // "core/duty/drain.go Step"
	line     int
	reached  bool
}

func readBranches(profile io.Reader, source fs.FS) (branches []branch, err error) {
	in := bufio.NewScanner(profile)
	for in.Scan() {
		file, block, _ := strings.Cut(strings.TrimPrefix(in.Text(), "nova/"), ":")
		if !machines.MatchString(file) {
			continue
		}
		var from, to position
		var statements, count int
		if _, err := fmt.Sscanf(block, "%d.%d,%d.%d %d %d", &from.line, &from.column, &to.line, &to.column, &statements, &count); err != nil {
			return nil, fmt.Errorf("%q is no line of a coverage profile: %w", in.Text(), err)
		}
		text, err := fs.ReadFile(source, file)
		if err != nil {
			return nil, fmt.Errorf("run it in the module's root: %w", err)
		}
		begin := from.offset(text)
		if !decides.Match(comment.ReplaceAll(text[begin:to.offset(text)], nil)) {
			continue
		}
		if before := function.FindAllSubmatch(text[:begin], -1); before != nil {
			file += " " + string(before[len(before)-1][1])
		}
		branches = append(branches, branch{file, from.line, count > 0})
	}
	return branches, in.Err()
}

// position counts from 1.
type position struct{ line, column int }

func (p position) offset(text []byte) (at int) {
	for range p.line - 1 {
		at += bytes.IndexByte(text[at:], '\n') + 1
	}
	return min(at+p.column-1, len(text))
}
