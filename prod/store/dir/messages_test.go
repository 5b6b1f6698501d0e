package dir

import (
	"errors"
	"fmt"
	"log/slog"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"nova/core/format"
	"nova/internal/vfs"
	"nova/prod/store"
)

func TestErrorsSpeakOfADirectory(t *testing.T) {
	o, cluster := unsynced(t), format.Cluster{ID: store.NewID(), Name: "test"}
	e, err := store.Connect(store.Config{Backend: o.Store})
	must(t, err)
	defer e.Close()
	s, err := e.Store(Name, store.Bucket{Name: Name})
	must(t, err)
	check := func(what string, definite bool) {
		t.Helper()
		err := s.BelongsTo(t.Context(), cluster)
		if errors.As(err, new(*store.WrongStore)) != definite || !strings.Contains(err.Error(), "directory "+o.dir) ||
			regexp.MustCompile(`S3|bucket local|status \d|NoSuchKey|no answer`).MatchString(err.Error()) {
			t.Errorf("%s: %v", what, err)
		}
	}
	check("a missing object", true)
	must(t, s.WriteCluster(t.Context(), cluster, format.Newest()))
	must(t, os.WriteFile(filepath.Join(o.root, cluster.ID, "nova", "cluster"), []byte("damaged"), 0o600))
	check("a damaged object", true)
	o.failed.Store(new(errors.New("a sync has failed")))
	check("a failed disk", false)
}

func TestAForeignFolderAmongTheTemporaryFilesStays(t *testing.T) {
	o := unsynced(t)
	foreign := filepath.Join(o.tmp, "@eaDir")
	must(t, os.Mkdir(foreign, 0o700))
	must(t, os.WriteFile(filepath.Join(o.tmp, "abandoned"), nil, 0o600))
	must(t, o.sweepTemporary())
	if n, err := o.Abandoned(); n != 0 || err != nil {
		t.Errorf("%d files are abandoned: %v", n, err)
	}
	says(t, fmt.Sprint(system{}.Unlink(foreign)), foreign)
	must(t, os.Remove(foreign))
}

func says(t *testing.T, text, want string) {
	t.Helper()
	if !strings.Contains(text, want) {
		t.Errorf("want %q in: %s", want, text)
	}
}

func logOf(o *Owner) *strings.Builder {
	var log strings.Builder
	o.config.Log = slog.New(slog.NewTextHandler(&log, nil))
	return &log
}

func TestADirectoryInMemoryIsWarnedOf(t *testing.T) {
	o := unsynced(t)
	log := logOf(o)
	disk, err := newOwner(Config{Dir: inMemory(t)}).measure()
	must(t, err)
	o.space.record(disk, o.needs)
	o.warnOfDisk()
	says(t, log.String(), "a reboot loses every record")
}

func TestABallastThatFreesNothingNamesSnapshots(t *testing.T) {
	for _, freed := range []int64{0, 192 << 20} {
		o := unsynced(t)
		log := logOf(o)
		must(t, os.Mkdir(o.ballast.dir, 0o700))
		o.fs.(*altered).measure = func() vfs.Usage {
			if _, err := os.Stat(o.ballast.dir); err != nil {
				return vfs.Usage{Bytes: 2 << 30, FreeBytes: freed}
			}
			return vfs.Usage{Bytes: 2 << 30}
		}
		for _, step := range []func(){func() { must(t, o.sample()) }, o.warnOfDisk} { // The second is also that of later starts.
			log.Reset()
			step()
			expect(t, "snapshots in "+log.String(), strings.Contains(log.String(), "snapshots"), freed == 0)
		}
	}
}

func TestARefusalSaysWhetherWaitingIsEnough(t *testing.T) {
	o := unsynced(t)
	o.space.count(slotKey(1), 456<<20)
	refusal := func(freeMiB int64) string {
		return fmt.Sprint(o.space.record(store.Disk{Bytes: 2 << 30, FreeBytes: freeMiB << 20}, o.needs).Admit())
	}
	says(t, refusal(900), "wait. Recent appends take 456 MiB")
	says(t, refusal(500), "delete streams")
}
