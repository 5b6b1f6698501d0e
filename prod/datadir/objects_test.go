package datadir

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"
)

func TestANewClusterNeedsADirectoryOfItsOwn(t *testing.T) {
	for files, want := range map[string]string{
		"data/lost+found/x data/notes/nova/cluster/x etcd/x other/" + localMark: "<nil>",
		"data/etcd/x data/backup/" + localMark:                                  "<nil>",
		"data/data/" + localMark:                                                "give --data ROOT/data/data for that one",
		"data/var/lib/nova/serve.json data/var/lib/nova/etcd/x":                 "give --data ROOT/data/var/lib/nova for that one",
		"data/copy/objects/local/x":                                             "give --data ROOT/data/copy for that one",
		"data/local/id/nova/cluster":                                            "move ROOT/data/local/id into objects/local",
		localMark:                                                               "lies in the directory of another cluster",
	} {
		root := t.TempDir()
		for file := range strings.FieldsSeq(files) {
			file = filepath.Join(root, file)
			if os.MkdirAll(filepath.Dir(file), 0o700) != nil || os.WriteFile(file, nil, 0o600) != nil {
				t.Fatal("cannot write", file)
			}
		}
		if got := strings.ReplaceAll(fmt.Sprint(CheckNew(root+"/data")), root, "ROOT"); !strings.Contains(got, want) {
			t.Errorf("%s: %s, want %s", files, got, want)
		}
	}
}
