package remedy

import (
	"errors"
	"flag"
	"fmt"
	"maps"
	"os"
	"slices"
	"strings"
	"testing"
)

var rewrite = flag.Bool("rewrite", false, "write testdata/advice.txt again")

// cmd/nova checks the commands and flags that the recorded advice names.
func TestAdviceIsRecorded(t *testing.T) {
	all := map[string]Advice{
		"Defragment": Defragment, "CompactMore": CompactMore, "StartCompaction": StartCompaction, "RaiseQuota": RaiseQuota,
		"AllowStatus": AllowStatus, "KeepHistory": KeepHistory, "MakeRoom": MakeRoom, "MoreAuditors": MoreAuditors,
		"StartAuditor": StartAuditor, "StartStar": StartStar, "NameStars": NameStars, "FindEtcd": FindEtcd,
		"AgreeOnDials": AgreeOnDials, "FindMetastore": FindMetastore, "AwaitRestore": AwaitRestore, "MakeCluster": MakeCluster, "OtherMetastore": OtherMetastore,
		"AddBucket": AddBucket, "ShareBucket": ShareBucket, "Restore": Restore, "RestoreInPlace": RestoreInPlace, "RestoreAgain": RestoreAgain,
		"StopRunning": StopRunning, "LostBucket": LostBucket, "AfterRestore": AfterRestore,
	}
	if source, err := os.ReadFile("table.go"); err != nil || strings.Count(string(source), "= Advice{") != len(all) {
		t.Fatalf("this test does not list all advice of table.go (%v)", err)
	}
	var got strings.Builder
	for _, name := range slices.Sorted(maps.Keys(all)) {
		for setup, label := range []string{Fleet: "fleet", Directory: "serve --data", Postgres: "--postgres", ServePostgres: "serve --postgres"} {
			onlyEtcd := name == "Defragment" || name == "CompactMore" || name == "FindEtcd"
			if !onlyEtcd || Setup(setup) < Postgres {
				fmt.Fprintf(&got, "%s\t%s\t%s\n", name, label, all[name].For(Setup(setup)))
			}
		}
	}
	const golden = "testdata/advice.txt"
	if *rewrite {
		if err := os.WriteFile(golden, []byte(got.String()), 0o600); err != nil {
			t.Fatal(err)
		}
	}
	if want, err := os.ReadFile(golden); err != nil || got.String() != string(want) {
		t.Errorf("%s is out of date (%v): run this test with -rewrite, and read the difference", golden, err)
	}
}

func TestAdviceFollowsTheUnchangedCause(t *testing.T) {
	cause := Restore.Errorf("stream run more auditors on etcd")
	err := ServePostgres.Error(fmt.Errorf("open: %w", RestoreAgain.Errorf("%w", cause)))
	if !errors.Is(err, cause) || err.Error() != "open: stream run more auditors on etcd: start with --restore again" {
		t.Error(err)
	}
	if err := Fleet.Error(nil); err != nil {
		t.Error(err)
	}
}
