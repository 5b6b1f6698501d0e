package tree

import (
	"io/fs"
	"os"
	"regexp"
	"strings"
	"testing"
)

var (
	tableRow     = regexp.MustCompile(`(?m)^ *\|.*`)
	glossaryTerm = regexp.MustCompile(`\*\*[^*]+\*\*`)
)

// countWords counts as wc -w does.
func countWords(text string) int { return len(strings.Fields(text)) }

func pageText(t *testing.T, page string) string {
	t.Helper()
	text, err := fs.ReadFile(os.DirFS("."), page)
	if err != nil {
		t.Fatal(err)
	}
	return string(text)
}

func TestTheReadmeIsShort(t *testing.T) {
	const maxWords = 1200
	if words := countWords(pageText(t, "README.md")); words > maxWords {
		t.Errorf("README.md has %d words, and may have %d: move a topic to the manual", words, maxWords)
	}
}

func TestAllPagesTogetherAreShort(t *testing.T) {
	const maxWords = 91_817
	words := 0
	for _, page := range pagesOf(t, os.DirFS(".")) {
		words += countWords(pageText(t, page))
	}
	if words > maxWords {
		t.Errorf("all pages together have %d words, and may have %d: merge what overlaps", words, maxWords)
	}
}

// Generated pages are for looking things up, and do not count. The share of tables is
// that of the words outside code blocks.
func TestTheManualExplainsInSentences(t *testing.T) {
	const maxTablePercent = 15
	pages, err := fs.Glob(os.DirFS("."), "docs/*.md")
	if err != nil {
		t.Fatal(err)
	}
	var outsideCode, inTables int
	for _, page := range pages {
		text := pageText(t, page)
		if strings.HasPrefix(text, "<!-- Generated") {
			continue
		}
		text = codeBlock.ReplaceAllString(text, "")
		outsideCode += countWords(text)
		inTables += countWords(strings.Join(tableRow.FindAllString(text, -1), " "))
	}
	if 100*inTables > maxTablePercent*outsideCode {
		t.Errorf("tables hold %d of %d words, and may hold %d%%: explain in sentences, or generate the reference",
			inTables, outsideCode, maxTablePercent)
	}
}

// The glossary prints each term in bold, once.
func TestTheGlossaryIsShort(t *testing.T) {
	const maxTerms = 60
	terms := map[string]bool{}
	for _, term := range glossaryTerm.FindAllString(strings.ToLower(pageText(t, "docs/words.md")), -1) {
		if terms[term] {
			t.Errorf("the glossary gives %s two meanings", term)
		}
		terms[term] = true
	}
	if len(terms) == 0 || len(terms) > maxTerms {
		t.Errorf("the glossary has %d terms, and may have %d: use the field's word", len(terms), maxTerms)
	}
}

// releasedPages are the pages of docs to which released programs and alert rules send their users.
const releasedPages = `
	access alerts/NovaBacklogGrowing alerts/NovaBackupStale alerts/NovaClientsWait alerts/NovaCopyDamaged
	alerts/NovaCredentials alerts/NovaDutyBehind alerts/NovaEtcdAway alerts/NovaEtcdFilling alerts/NovaEtcdFull
	alerts/NovaEtcdNotCompacted alerts/NovaFewReplicas alerts/NovaGuardObjects alerts/NovaInvariantViolated
	alerts/NovaMarkersParked alerts/NovaNoAuditor alerts/NovaRecordsMissing alerts/NovaStoreAway api backup
	decisions/0120-stragglers decisions/0160-damage decisions/0180-absorb-by-load decisions/0240-reclaiming
	decisions/0280-copies-of-the-objects figures findings laws losses metastores operate protocols reproduce
	serve servers stores testing words`

func TestThePagesThatReleasesNameExist(t *testing.T) {
	for name := range strings.FieldsSeq(releasedPages) {
		if page := "docs/" + name + ".md"; !exists(os.DirFS("."), page) {
			t.Errorf("a release names %s: keep the page, if only with a link to its successor", page)
		}
	}
}
