package main

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"
)

// fakeSeed stands for the test binary. Every seed uses an excuse, and those up to some number skip a check.
const fakeSeed = `#!/bin/sh
for arg; do case $arg in -first=*) seed=${arg#*=};; -exemptions=*) file=${arg#*=};; esac; done
echo '[{"What":"an error","Uses":5},{"What":"backups","SkipsCheck":true,"Uses":'$((seed <= %d ? 3 : 0))'}]' >"$file"
`

func TestASearchFailsIfMostSeedsSkipACheck(t *testing.T) {
	for _, c := range []struct {
		seeds, skipping uint64
		fails           bool
	}{{1, 1, false}, {40, 20, false}, {40, 21, true}} {
		dir := t.TempDir()
		s := search{options: &options{first: 1, seeds: c.seeds, parallel: 2}, root: "../../..", scratch: dir}
		s.binary = filepath.Join(dir, "seed")
		if err := os.WriteFile(s.binary, fmt.Appendf(nil, fakeSeed, c.skipping), 0o700); err != nil {
			t.Fatal(err)
		}
		if err := s.runSeeds(t.Context()); (err != nil) != c.fails || c.fails && !strings.HasSuffix(err.Error(), "backups") {
			t.Errorf("%+v: %v", c, err)
		}
		var out strings.Builder
		_ = s.exemptions.report(&out) // The search has returned this.
		want := fmt.Sprintf("%5d of %[1]d seeds accept: an error\n%5[2]d of %[1]d seeds skip: backups\n", c.seeds, c.skipping)
		if out.String() != want {
			t.Errorf("%+v: it prints\n%s", c, &out)
		}
	}
}
