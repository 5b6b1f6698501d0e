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

// The glossaries of the users and of the contributors together print each term in bold, once.
func TestATermHasOneMeaning(t *testing.T) {
	t.Chdir(root)
	definedIn := map[string]string{}
	for _, page := range []string{"docs/concepts.md", "ARCHITECTURE.md"} {
		_, glossary, _ := strings.Cut(pageText(t, page), "\n## Glossary\n")
		glossary, _, _ = strings.Cut(glossary, "\n## ")
		terms := glossaryTerm.FindAllString(strings.ToLower(glossary), -1)
		if len(terms) == 0 {
			t.Errorf("%s has no glossary with terms in bold", page)
		}
		for _, term := range terms {
			if other, isDefined := definedIn[term]; isDefined {
				t.Errorf("%s defines %s, which %s has already defined", page, term, other)
			}
			definedIn[term] = page
		}
	}
}

// releasedPages are the pages of docs that the messages, help, deployment files and alert rules of release 0.13 name.
const releasedPages = `
	alerts/NovaBacklogGrowing alerts/NovaBackupCopy alerts/NovaBackupStale alerts/NovaBucketUnsafe
	alerts/NovaClientsWait alerts/NovaCopyDamaged alerts/NovaCredentials alerts/NovaDutyBehind alerts/NovaEtcdAway
	alerts/NovaEtcdFilling alerts/NovaEtcdFull alerts/NovaEtcdNotCompacted alerts/NovaFewReplicas
	alerts/NovaGuardObjects alerts/NovaInvariantViolated alerts/NovaMarkersParked alerts/NovaNoAuditor
	alerts/NovaRecordsMissing alerts/NovaRecoveryUnfinished alerts/NovaStoreAway alerts/NovaVacuumBlocked
	deleting operations/install operations/kubernetes stores`

func TestThePagesThatReleasesNameExist(t *testing.T) {
	t.Chdir(root)
	for name := range strings.FieldsSeq(releasedPages) {
		if page := "docs/" + name + ".md"; !exists(os.DirFS("."), page) {
			t.Errorf("a release names %s: keep the page, if only with a link to its successor", page)
		}
	}
}
