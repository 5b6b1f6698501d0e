package tree

import (
	"fmt"
	"io/fs"
	"os"
	"path"
	"regexp"
	"slices"
	"strings"
	"testing"
	"testing/fstest"
)

var (
	codeBlock   = regexp.MustCompile("(?s)```.*?```")
	codeSpan    = regexp.MustCompile("(?s)```.*?```|`[^`\n]+`")
	link        = regexp.MustCompile(`\]\(([^)\s]+)\)`)
	pageHeading = regexp.MustCompile(`(?m)^#+ (.*)`)
	notInSlug   = regexp.MustCompile(`[^\pL\pN_ -]`)
	// treePath is a word of code that begins with a top-level folder.
	treePath = regexp.MustCompile("[\\s`](?:\\./)?((?:\\.ci|bench|cmd|core|deploy|docs|drawing|faults|internal|prod|scenarios|sim|testdata)/[\\w./*{},-]*)")
	// afterPath is what may follow a path in the same word: "/...", a Go name, or punctuation.
	afterPath    = regexp.MustCompile(`(\.[A-Z][\w.]*|[/.,]+)$`)
	alternatives = regexp.MustCompile(`^(.*?)\{(.*?)\}(.*)$`)
)

// brokenLinks returns the links and anchors of a page that lead nowhere.
func brokenLinks(tree fs.FS, page, text string) (broken []string) {
	for _, m := range link.FindAllStringSubmatch(codeSpan.ReplaceAllString(text, ""), -1) {
		file, anchor, _ := strings.Cut(m[1], "#")
		target := page
		if file != "" {
			target = path.Join(path.Dir(page), file)
		}
		if !strings.Contains(file, ":") && (!exists(tree, target) || anchor != "" && !hasAnchor(tree, target, anchor)) {
			broken = append(broken, m[1])
		}
	}
	return broken
}

// brokenReferences also returns the paths in code that lead nowhere.
func brokenReferences(tree fs.FS, page, text string) []string {
	broken := brokenLinks(tree, page, text)
	for _, m := range treePath.FindAllStringSubmatch(strings.Join(codeSpan.FindAllString(text, -1), " "), -1) {
		if !exists(tree, afterPath.ReplaceAllString(m[1], "")) {
			broken = append(broken, m[1])
		}
	}
	return broken
}

// exists reports whether a pattern matches a file, with each of its {a,b}.
func exists(tree fs.FS, pattern string) bool {
	if m := alternatives.FindStringSubmatch(pattern); m != nil {
		return !slices.ContainsFunc(strings.Split(m[2], ","), func(one string) bool { return !exists(tree, m[1]+one+m[3]) })
	}
	found, err := fs.Glob(tree, pattern)
	return err == nil && len(found) > 0
}

func hasAnchor(tree fs.FS, page, anchor string) bool {
	text, err := fs.ReadFile(tree, page)
	return err == nil && slices.ContainsFunc(pageHeading.FindAllStringSubmatch(codeBlock.ReplaceAllString(string(text), ""), -1), func(m []string) bool {
		return strings.ReplaceAll(notInSlug.ReplaceAllString(strings.ToLower(m[1]), ""), " ", "-") == anchor
	})
}

func pagesOf(t *testing.T, tree fs.FS) (pages []string) {
	err := fs.WalkDir(tree, ".", func(page string, d fs.DirEntry, err error) error {
		if err == nil && d.IsDir() && (page == "dist" || page != "." && page[0] == '.') {
			return fs.SkipDir
		}
		if path.Ext(page) == ".md" {
			pages = append(pages, page)
		}
		return err
	})
	if err != nil || len(pages) < 10 {
		t.Fatalf("%d pages were found: %v", len(pages), err)
	}
	return pages
}

func TestDocsNameWhatExists(t *testing.T) {
	t.Chdir(root)
	tree := os.DirFS(".")
	for _, page := range pagesOf(t, tree) {
		for _, reference := range brokenReferences(tree, page, pageText(t, page)) {
			t.Errorf("%s names %s, which does not exist", page, reference)
		}
	}
}

func TestBrokenReferencesAreFound(t *testing.T) {
	tree := fstest.MapFS{"docs/a.md": {Data: []byte("# The `first`, part\n")}, "core/a.go": {}}
	const good = "[x](a.md#the-first-part) [x](../core/) [x](https://example.com) `core/a.go:12` `go test ./core/...` `core/*.go` "
	const bad = "[x](b.md) [`x`](#second) `core/{a,b}.go`\n```\ngo test ./sim/gone\n```"
	if got, want := fmt.Sprint(brokenReferences(tree, "docs/a.md", good+bad)), "[b.md #second core/{a,b}.go sim/gone]"; got != want {
		t.Errorf("found %s, want %s", got, want)
	}
}

func TestTheIndexListsEveryPage(t *testing.T) {
	t.Chdir(root)
	index, err := os.ReadFile("docs/README.md")
	if err != nil {
		t.Fatal(err)
	}
	for _, page := range pagesOf(t, os.DirFS("docs")) {
		isListedElsewhere := path.Dir(page) == "alerts"
		if page != "README.md" && !isListedElsewhere && !strings.Contains(string(index), "]("+page+")") {
			t.Errorf("docs/README.md has no link to %s", page)
		}
	}
}
