package dir

import (
	"errors"
	"log/slog"
	"os"
	"path/filepath"
	"testing"
	"testing/synctest"
	"time"

	"nova/internal/testkit/memfs"
)

func TestTheReserveFollowsTheFileOrFolderOfTheMetastore(t *testing.T) {
	for name, c := range map[string]struct {
		metastore string
		files     map[string]int64
		want      int64
	}{
		"none yet":        {"/meta/pebble", nil, 0},
		"a file":          {"/meta/db", map[string]int64{"db": 1000, "other": 1}, 1000},
		"an empty folder": {"/meta", nil, 0},
		"a folder":        {"/meta", map[string]int64{"1.sst": 1000, "2.sst": 200, "3.log": 30}, 1230},
	} {
		synctest.Test(t, func(t *testing.T) {
			disk := memfs.New(4 << 30).Start(func(memfs.Call, string) error { return nil })
			must(t, disk.Mkdir("/meta"))
			o, err := Own(t.Context(), Config{Dir: "/objects", MetastoreFile: c.metastore, FS: disk, Log: slog.New(slog.DiscardHandler)})
			must(t, err)
			defer o.Close()
			reserved := func() int64 { time.Sleep(2 * sampleEvery); return o.Disk().ReserveBytes - reserveBytes }
			for file, size := range c.files {
				f, err := disk.OpenFile(filepath.Join("/meta", file), os.O_CREATE|os.O_WRONLY)
				must(t, err)
				_, err = f.WriteAt(make([]byte, size), 0)
				must(t, errors.Join(err, f.Close()))
			}
			expect(t, name, reserved(), c.want/2)
			if c.files["2.sst"] > 0 {
				must(t, disk.Unlink("/meta/2.sst"))
				expect(t, "after a compaction", reserved(), (c.want-200)/2)
			}
		})
	}
}
