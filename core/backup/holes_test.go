package backup

import (
	"slices"
	"testing"

	"nova/core/format"
	"nova/core/keys"
)

// Three flushes of one stamp overlap. A copy of the bucket has the objects of the first and the last.
func TestTheFirstFlushOfAStampReplacesTheOthers(t *testing.T) {
	first, second, last := keys.LogInTerm(1, 9, 0, 6), keys.LogInTerm(1, 9, 0, 5), keys.LogInTerm(1, 9, 0, 3)
	links := []Link{{From: last, To: format.LogName{Key: second}}}
	if got := Unlisted([]string{last, first}, links); len(got) > 0 {
		t.Errorf("beside the first object, %q are missed", got)
	}
	if got := Unlisted([]string{last, keys.LogInTerm(1, 10, 0, 1)}, links); !slices.Equal(got, []string{second}) {
		t.Errorf("without the first object, %q are missed, want %q", got, second)
	}
}
