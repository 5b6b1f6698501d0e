package dir

import (
	"fmt"
	"path/filepath"
	"runtime"
	"strings"

	"nova/internal/vfs"
)

// omitting is a file system on which the syncs of one place do nothing.
type omitting struct {
	vfs.FS
	run *run
}

type omittingFile struct {
	vfs.File
	run *run
}

func (o omitting) OpenFile(path string, flag int) (vfs.File, error) {
	return o.opened(o.FS.OpenFile(path, flag))
}

func (o omitting) CreateTemp(dir string) (vfs.File, error) { return o.opened(o.FS.CreateTemp(dir)) }

func (o omitting) opened(f vfs.File, err error) (vfs.File, error) {
	if err != nil {
		return nil, err
	}
	return omittingFile{f, o.run}, nil
}

func (f omittingFile) Sync() error    { return f.run.unlessOmitted(f.File.Sync) }
func (f omittingFile) SyncAll() error { return f.run.unlessOmitted(f.File.SyncAll) }

// unlessOmitted notes the place of a sync: the stack from the call up to the first function that is no
// helper for syncs.
func (r *run) unlessOmitted(sync func() error) error {
	var place, previous string
	for depth := 2; ; depth++ {
		pc, file, line, _ := runtime.Caller(depth)
		_, name, _ := strings.Cut(runtime.FuncForPC(pc).Name(), ").")
		place += fmt.Sprint(" ", filepath.Base(file), ":", line)
		if !strings.HasPrefix(name, "sync") || name == previous {
			break
		}
		previous = name
	}
	if r.locked(func() { r.places[place] = true }); place == r.omitted {
		return nil
	}
	return sync()
}
