package directory

import (
	"os"
	"path/filepath"
	"testing"

	"nova/internal/testkit/tier"
)

func TestTheAdviceForAStrayFileEndsItsAlert(t *testing.T) {
	tier.Processes(t)
	const key, advice = "data/notes.txt", ": this file is not Nova's: move or delete it"
	l := newLeaky(t)
	l.put(savedObject{key, []byte("notes")})
	l.operate(false, key+advice, "verify", "--quick", "--report")
	l.awaitViolations("1", "move or delete it")
	l.operate(false, "KEPT local:"+key+advice, "reclaim")
	must(t, os.Remove(filepath.Join(l.objects, key)))
	l.operate(true, "every invariant holds", "verify", "--quick", "--report")
	l.awaitViolations("0", "")
}

func TestIncidentFilesNeedNoRunningServer(t *testing.T) {
	tier.Processes(t)
	l := newLeaky(t)
	l.operate(true, "there is no incident file", "incident", "ls")
	l.server.Kill()
	l.operate(true, "there is no incident file", "incident", "ls")
}
