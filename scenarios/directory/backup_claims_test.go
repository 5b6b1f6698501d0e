package directory

import (
	"io/fs"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"nova/internal/testkit/tier"
	"nova/prod/client"
)

// scatter puts a file into each folder of a directory.
func (r *rig) scatter(dir, name string) (files []string) {
	must(r.t, filepath.WalkDir(r.path(dir), func(folder string, entry fs.DirEntry, err error) error {
		if err != nil || !entry.IsDir() || entry.Name() == ".tmp" { // Each run empties that.
			return err
		}
		files = append(files, filepath.Join(folder, name))
		return os.WriteFile(files[len(files)-1], []byte("of another program"), 0o600)
	}))
	return files
}

func TestOnlyWrongOrMissingBytesSpoilACopy(t *testing.T) {
	tier.Processes(t)
	r := newRig(t)
	_, load := r.stoppedWithRecords()
	verify := []string{"verify", "--data", r.path("copy")}
	r.run(false, "give the directory's path", "backup", "copy", "--data", r.path("data"), "--to", "file://"+r.path("copy"))
	must(t, os.MkdirAll(r.path("copy/photos"), 0o700))
	r.run(true, "has other files", r.copyArgs("data", "copy")...)

	// An auditor's output that has failed its check gets no ref.
	settled := r.files("data/objects/local/*/data/*/*/*/*")[0]
	unnamed := settled[:len(settled)-4] + "ffff"
	must(t, os.WriteFile(unnamed, []byte("damaged"), 0o600))
	r.run(true, "the copy's index does not name it", r.copyArgs("data", "copy")...)
	must(t, os.Remove(unnamed))

	foreign := append(r.scatter("copy", "Thumbs.db"), r.scatter("data/objects", "desktop.ini")...)
	r.run(true, "all are intact", verify...)
	r.run(true, "all intact", "backup", "verify", "--data", r.path("copy"))
	r.run(true, "copied 1 object (0 B), and removed 1", r.copyArgs("data", "copy")...) // That of the run itself.
	for _, file := range foreign {
		_, err := os.Stat(file)
		must(t, err)
	}
	if slot := r.files("copy/objects/local/*/chain/*/*/0*")[0]; os.Geteuid() != 0 {
		must(t, os.Chmod(slot, 0))
		r.run(false, "permission denied", verify...)
		must(t, os.Chmod(slot, 0o600))
	}
	r.readBack(load, r.start(r.server("copy", localDials, "--restore")))
}

func TestACopyNamesASlotThatItsSourceLacks(t *testing.T) {
	tier.Processes(t)
	r := newRig(t)
	server := r.start(r.server("data"))
	r.run(true, "stays on the server's own disk", "backup", "now", "--data", r.path("data"))
	for _, name := range []string{"a", "b", "c"} {
		must(t, of(texts(1)).make(t.Context(), r.client(server).Stream(client.DefaultBasin, name)))
	}
	slots := r.files("data/objects/local/*/chain/*standard/*/*")
	lost := slots[len(slots)-2]
	must(t, os.Remove(lost))
	for _, to := range []string{"before-a-backup", "after-a-backup"} {
		out := r.run(false, lost[strings.Index(lost, "chain/"):], r.copyArgs("data", to)...)
		if strings.Contains(out, "has everything") || strings.Contains(out, "earlier copy") ||
			len(r.files(to+"/objects/local/*/chain/*standard/*/*")) < len(slots)-1 {
			t.Errorf("the rest is not copied, or too much is claimed: %s", out)
		}
		r.run(true, "", "backup", "now", "--data", r.path("data"))
	}
}
