package record

import (
	"fmt"
	"runtime"
	"strings"
)

// build is what a record says of the program that made it. Two programs with uncommitted changes or an overlay may
// have the same.
type build struct{ commit, goVersion string }

func thisBuild() build { return build{sourceCommit(), runtime.Version()} }

// Stamp notes that this build has made the record.
func (r *Record) Stamp() {
	b := thisBuild()
	r.Commit, r.Go = b.commit, b.goVersion
}

func (b build) String() string {
	const shown = 12
	commit, changed := strings.CutSuffix(b.commit, "+")
	source := "commit " + commit[:min(len(commit), shown)]
	switch {
	case commit == "":
		source = "an unknown commit"
	case changed:
		source += " with changes"
	}
	if b.goVersion == "" {
		return source
	}
	return source + ", " + b.goVersion
}

// BuildDifference says that another build has made the record, or returns "" if nothing shows that.
func (x *Replayed) BuildDifference() string {
	return buildDifference(x.madeBy, thisBuild(), x.Identical)
}

// buildDifference relies on the run where the commits say nothing: one build gives the same choices the same run.
func buildDifference(file, this build, isSameRun bool) string {
	otherCommit := file.commit != this.commit && file.commit != "" && this.commit != ""
	otherGo := file.goVersion != this.goVersion && file.goVersion != ""
	switch {
	case isSameRun && !otherCommit && !otherGo:
		return ""
	case file == this:
		return fmt.Sprintf("the build differs from the file's, because the same choices give another run: both are of %s, so look for an uncommitted change or an overlay, such as a mutant", this)
	}
	return fmt.Sprintf("the build differs from the file's: that was of %s, and this is of %s", file, this)
}
