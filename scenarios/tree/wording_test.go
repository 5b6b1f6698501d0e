package tree

import (
	"os"
	"regexp"
	"strings"
	"testing"
)

var (
	// specificationWord matches the nouns for which users have other words (ARCHITECTURE.md, "The users' words").
	specificationWord = regexp.MustCompile(`(?i)(?:^|[^\w/-])(stars?|slots?|settled|settlement|refs?|markers?|watchers?|dut(?:y|ies)|` +
		`chains?|epochs?|(?:un)?absorb\w*|shards?|stragglers?|read grace|age cap)(?:$|[^\w/-])`)
	// notProse matches names, the targets of links, words in quotes, and the terms of PostgreSQL and S3.
	notProse = regexp.MustCompile("`[^`\n]*`" + `|\]\([^)]*\)|"\w+"|replication slot|delete marker`)
)

// README's part on the auditor, and the pages for contributors, keep the specification's nouns.
func TestTheManualUsesTheUsersWords(t *testing.T) {
	t.Chdir(root)
	pages := []string{"ALTERNATIVES.md", "CHANGELOG.md"}
	for _, page := range pagesOf(t, os.DirFS("docs")) {
		if !strings.HasPrefix(page, "internals/") {
			pages = append(pages, "docs/"+page)
		}
	}
	for _, page := range pages {
		prose := notProse.ReplaceAllString(codeBlock.ReplaceAllString(pageText(t, page), ""), "")
		for _, found := range specificationWord.FindAllStringSubmatch(prose, -1) {
			t.Errorf("%s says %q: ARCHITECTURE.md has the users' word for that", page, found[1])
		}
	}
}
