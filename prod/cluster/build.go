package cluster

import (
	"cmp"
	"runtime/debug"
	"strings"
)

// Build says what program this is.
type Build struct {
	Version  string `json:"version"`
	Revision string `json:"revision"` // of the source; "": not known
	Time     string `json:"time"`     // of that revision
	Modified bool   `json:"modified"` // the source had changes beyond the revision
	Go       string `json:"go"`
}

// version is set by the linker, in `make install` and `make dist`.
var version string

// ThisBuild is the build of this process.
func ThisBuild() Build {
	b := Build{Version: "unknown"}
	info, ok := debug.ReadBuildInfo()
	if !ok {
		return b
	}
	b.Version, b.Go = cmp.Or(version, strings.Trim(info.Main.Version, "()"), b.Version), info.GoVersion
	for _, s := range info.Settings {
		switch s.Key {
		case "vcs.revision":
			b.Revision = s.Value
		case "vcs.time":
			b.Time = s.Value
		case "vcs.modified":
			b.Modified = s.Value == "true"
		}
	}
	return b
}

// String is the build for people.
func (b Build) String() string {
	text := "nova " + b.Version
	if b.Revision != "" {
		text += ", revision " + b.Revision + " of " + b.Time
	}
	if b.Modified {
		text += ", with changes"
	}
	return text + ", " + b.Go
}
