package clientcmd

import (
	"fmt"
	"strings"
	"testing"

	"nova/prod/s2"
)

func TestAHandlerThatTakes150RecordsARunGetsThrough600(t *testing.T) {
	const handler = `awk 'NR > 150 { exit 1 } END { print $2 }'`
	withTailServer(t, 600, func(s *tailServer) {
		s.wantRun(1, "150", "records 0 to 599 of \"m/a\"\n--limit N", "--exec", handler)
		s.wantRun(1, "150", `records 0 to 150 of "m/a"`, "--exec", handler, "--limit", "151")
		s.wantRun(0, "149 299 449 599", "", "--exec", handler, "--limit", "150")
	})
}

func TestALimitOnlyLowersTheSizeOfABatch(t *testing.T) {
	for limit, want := range map[string]string{"0": "1000 400", "999": "999 401", "1001": "1000 400", "18446744073709551615": "1000 400"} {
		withTailServer(t, 700, func(s *tailServer) {
			s.streams["m/b"] = recordRange{0, 700}
			s.wantRun(2, "", "batches of --exec", "--limit", limit)
			s.wantRun(0, want, "", "--exec", "wc -l", "--limit", limit)
		})
	}
}

func TestAFailureNamesItsRecords(t *testing.T) {
	withTailServer(t, 5, func(s *tailServer) {
		s.wantRun(1, "", "The batch has record 3 of \"m/a\"\n", "--exec", "grep -qv 3", "--limit", "1")
	})
	fence := s2.Record{Headers: []s2.Header{{Value: []byte("fence")}}}
	records := []s2.SequencedRecord{{Position: s2.Position{SeqNum: 7}}, {Position: s2.Position{SeqNum: 8}, Record: fence}}
	for want, w := range map[string]*workerCommand{
		`record 7 of "\n9", and records of 2 more streams` + "\n--limit":                      {format: textLines},
		`records 7 to 8 of "\n9", and records of 2 more streams` + "\nIt has a trim or fence": {format: jsonLines, getsCommands: true},
	} {
		for i := range 12 {
			must(t, w.handle(s2.StreamTail{StreamInfo: s2.StreamInfo{Name: fmt.Sprint("\n", i)}}, records))
		}
		if got := w.summary.String(); !strings.Contains(got, want) {
			t.Errorf("the summary lacks %q: %s", want, got)
		}
	}
}

func TestAPipelineGetsOneWarning(t *testing.T) {
	withTailServer(t, 1500, func(s *tailServer) {
		p := s.start(s.Context(), nil, "--exec", `awk '$2 == 99 { exit 1 } 1' | cat`)
		if p.wantExit(0); strings.Count(p.errs.String(), "bash -o pipefail -c") != 1 {
			s.Errorf("the worker says: %s", &p.errs)
		}
	})
	for want, scripts := range map[bool][]string{
		true: {
			`a|b`, `a |& b`, "a |\n b", `a || b | c`, `a "it's" | b "it's"`, `a '\' | b ''`, `a \\| b`, `a \" | b \"`, `x=$(a | b)`,
			"a # it's\nb | c ''", `a $# | b`, `(a|b)`, `bash -o pipefail -c a | b`, `case x in x) a|b;; esac`,
			`bash -o pipefail job.sh | b`, `bash -o pipefail -ec "a" | b`, `set +o pipefail; a | b`, `a | b # set -o pipefail`,
		},
		false: {
			`a`, `a || b`, `a '|'`, `a "|"`, `a \| b`, `a "\"|"`, "a '\n|'", `a 'x'\''|'`, `a >| f`, `a # | b`, `a $((1 | 2))`,
			`case x in a|b) c;; d|e) f;; esac`, `bash -o pipefail -c "a | b"`, `set -euo pipefail; a | b`,
		},
	} {
		for _, script := range scripts {
			if hidesFailures(script) != want {
				t.Errorf("a warning for %q: want %t", script, want)
			}
		}
	}
}
