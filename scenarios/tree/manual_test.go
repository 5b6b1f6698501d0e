package tree

import (
	"io/fs"
	"os"
	"regexp"
	"strings"
	"testing"
)

var glossaryTerm = regexp.MustCompile(`\*\*[^*]+\*\*`)

func pageText(t *testing.T, page string) string {
	t.Helper()
	text, err := fs.ReadFile(os.DirFS("."), page)
	if err != nil {
		t.Fatal(err)
	}
	return string(text)
}

// The glossary prints each term in bold, once.
func TestATermHasOneMeaning(t *testing.T) {
	t.Chdir(root)
	terms := map[string]bool{}
	for _, term := range glossaryTerm.FindAllString(strings.ToLower(pageText(t, "docs/reference/words.md")), -1) {
		if terms[term] {
			t.Errorf("the glossary gives %s two meanings", term)
		}
		terms[term] = true
	}
	if len(terms) == 0 {
		t.Error("the glossary has no term in bold")
	}
}

// releasedPages are the pages of docs to which released programs and alert rules send their users.
const releasedPages = `
	access alerts/NovaBacklogGrowing alerts/NovaBackupStale alerts/NovaClientsWait alerts/NovaCopyDamaged
	alerts/NovaCredentials alerts/NovaDutyBehind alerts/NovaEtcdAway alerts/NovaEtcdFilling alerts/NovaEtcdFull
	alerts/NovaEtcdNotCompacted alerts/NovaFewReplicas alerts/NovaGuardObjects alerts/NovaInvariantViolated
	alerts/NovaMarkersParked alerts/NovaNoAuditor alerts/NovaRecordsMissing alerts/NovaStoreAway api backup
	decisions/0120-stragglers decisions/0160-damage decisions/0180-absorb-by-load decisions/0240-reclaiming
	decisions/0280-copies-of-the-objects losses metastores operate
	alerts/NovaBackupCopy alerts/NovaBucketUnsafe alerts/NovaRecoveryUnfinished
	operations/install operations/kubernetes operations/proxies serve servers stores`

func TestThePagesThatReleasesNameExist(t *testing.T) {
	t.Chdir(root)
	for name := range strings.FieldsSeq(releasedPages) {
		if page := "docs/" + name + ".md"; !exists(os.DirFS("."), page) {
			t.Errorf("a release names %s: keep the page, if only with a link to its successor", page)
		}
	}
}
