package scenarios_test

import (
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"nova/faults"
	"nova/faults/mutants"
)

// What only a host can get wrong, or only a long load shows, has planted bugs too. TestTheHostsBugsAreSeen
// plants each of the folder planted under the tests that must see it.
//
// Spec G12.
func TestTheHostsBugsAreSeen(t *testing.T) {
	if testing.Short() {
		t.Skip("it takes a build")
	}
	root, err := faults.ModuleRoot(".")
	if err != nil {
		t.Fatal(err)
	}
	bugs, err := mutants.Load("planted")
	if err != nil {
		t.Fatal(err)
	}
	tests := map[string][]string{ // by bug: test, package, and flags
		"spans-wait-for-the-age-cap":                  {"TestSteadyLoadBoundsSpanRows", "./sim/clients"},
		"gap12-a-second-put-may-win":                  {"TestProbeRefuses", "./prod/s3store"},
		"host-a-put-without-an-answer-is-done":        {"TestARecordWithoutAnAnswerMayBeIn", "./scenarios/host"},
		"host-what-is-unsure-is-not-in":               {"TestARecordWithoutAnAnswerMayBeIn", "./scenarios/host"},
		"host-a-slot-is-read-for-ever":                {"TestAHangingBucketHoldsUpNoDeleteAtAnother", "./scenarios/host"},
		"host-an-unlogged-deletion-is-told":           {"TestAnUnloggedDeletionIsNotTold", "./scenarios/host"},
		"host-a-new-connection-is-trusted":            {"TestTheHostOutlivesItsMetastore", "./scenarios/host", "-first", "3", "-runs", "1"},
		"host-a-change-ignores-the-cluster":           {"TestNoChangeLandsInAnEmptiedPrefix", "./scenarios/host"},
		"sweep-goes-on-after-a-loss":                  {"TestTheSweepKeepsWhatWasRewrittenBeforeALoss", "./core/restore"},
		"log-an-emptied-prefix-is-logged":             {"TestAnEmptiedPrefixIsNotTakenForLogged", "./core/restore"},
		"host-a-tail-from-memory":                     {"TestATailIsNotFromMemory", "./scenarios/host"},
		"host-a-read-leaves-out-what-is-not-absorbed": {"TestAReadLeavesNothingOut", "./scenarios/host"},
		"log-a-mint-is-not-held":                      {"TestTheGateHoldsWhatARestoreCouldUndo", "./core/backup"},
		"log-a-read-cut-is-not-held":                  {"TestTheGateHoldsWhatARestoreCouldUndo", "./core/backup"},
		"log-a-read-intent-is-not-held":               {"TestTheGateHoldsWhatARestoreCouldUndo", "./core/backup"},
		"gate-writes-outlive-the-confirmation":        {"TestAWriteExpiresWithTheConfirmation", "./core/backup"},
		"restore-chooses-before-the-wait":             {"TestABackupIsChosenAfterTheWait", "./core/restore"},
		"straggler-sweep-ignores-the-floor":           {"TestLateSlots", "./core/duty"},
		"host-a-store-has-no-guard":                   {"TestNoRequestReachesAWrongStore", "./prod/s3store"},
	}
	if len(bugs) != len(tests) {
		t.Errorf("%d bugs, and %d of them with a test", len(bugs), len(tests))
	}
	for i := range bugs {
		must := tests[bugs[i].Name]
		overlay, err := mutants.Overlay(root, t.TempDir(), &bugs[i])
		if err != nil {
			t.Fatal(err)
		}
		args := append([]string{"test", "-vet=off", "-overlay", filepath.Clean(overlay), "-run", must[0] + "$"}, must[1:]...)
		cmd := exec.CommandContext(t.Context(), "go", args...)
		cmd.Dir = root
		out, err := cmd.CombinedOutput()
		if err == nil || !strings.Contains(string(out), "--- FAIL: "+must[0]) {
			t.Errorf("%s: %s does not see it: %v\n%s", bugs[i].Name, must[0], err, out)
		}
	}
}
