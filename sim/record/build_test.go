package record

import (
	"strings"
	"testing"
)

func TestAReplaySaysThatTheBuildDiffers(t *testing.T) {
	this := build{"0123456789abcdef+", "go2"}
	for _, c := range []struct {
		file      build
		isSameRun bool
		want      string
	}{
		{this, true, ""},
		{build{}, true, ""},
		{this, false, "both are of commit 0123456789ab with changes, go2, so look for an uncommitted change or an overlay"},
		{build{}, false, "that was of an unknown commit, and this is of commit 0123456789ab with changes, go2"},
		{build{"0123456789abcdef", "go2"}, true, "that was of commit 0123456789ab, go2, and this is of"},
		{build{this.commit, "go1"}, true, "with changes, go1, and this is of"},
	} {
		got := buildDifference(c.file, this, c.isSameRun)
		if strings.HasPrefix(got, "the build differs") != (c.want != "") || !strings.Contains(got, c.want) {
			t.Errorf("a file of %s, with the same run: %t: it says %q, want %q", c.file, c.isSameRun, got, c.want)
		}
	}
}
