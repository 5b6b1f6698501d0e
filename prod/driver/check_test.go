package driver

import (
	"io"
	"strings"
	"testing"

	"nova/core"
)

// Records are given up on the answer to a check.
func TestACheckTellsADamagedAnswerFromADamagedObject(t *testing.T) {
	for wrong, want := range map[int]core.Outcome{core.DamagedReads - 1: core.OK, core.DamagedReads: core.Damaged} {
		f := newFixture(t, func(*Options) {})
		f.a.objects["source"] = []byte("right")
		f.a.reader = func(_ string, r io.Reader) io.Reader {
			if wrong--; wrong >= 0 {
				return strings.NewReader("wrong")
			}
			return r
		}
		f.do(t, core.Check(objA, 0, 5, checksum([]byte("right"))), want)
	}
}
