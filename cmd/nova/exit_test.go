package main

import (
	"strings"
	"testing"

	"nova/prod/daemon"
)

func TestACommandThatDoesNothingFails(t *testing.T) {
	for line, says := range map[string]string{"backup": "no backup was taken", "sim explore": "nothing was searched"} {
		if code, out, errs := nova(t, "", strings.Fields(line)...); code != 2 || !strings.Contains(errs, says) {
			t.Errorf("nova %s: %d, %s%s", line, code, out, errs)
		}
	}
}

func TestARebuildThatLeavesRecordsFails(t *testing.T) {
	rebuild := daemon.RepairOptions{Rebuild: true}
	for i, c := range []struct {
		daemon.BucketLoss
		daemon.RepairOptions
		fails bool
	}{
		{daemon.BucketLoss{Rebuilt: 5}, rebuild, false},
		{daemon.BucketLoss{Rebuilt: 5, Records: 1}, rebuild, true},
		{daemon.BucketLoss{Passed: 1}, rebuild, true},
		{daemon.BucketLoss{Records: 1}, daemon.RepairOptions{AcceptLoss: true}, false},
	} {
		if leavesWork(&daemon.Repaired{Loss: c.BucketLoss}, c.RepairOptions) != c.fails {
			t.Errorf("case %d: want %v", i, c.fails)
		}
	}
}
