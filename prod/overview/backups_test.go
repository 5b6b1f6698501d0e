package overview

import (
	"strings"
	"testing"

	"nova/core"
	"nova/core/format"
	"nova/core/keys"
)

func TestStatusTellsTheAgeOfBackups(t *testing.T) {
	b := newBench(t)
	s := StatusOf(b.ctx, b.config)
	if !strings.Contains(s.backupLine(), "ago") || s.Backups.Floor == 0 || strings.Contains(strings.Join(s.Reasons, ""), "backup") {
		t.Errorf("%+v: %q", s.Backups, s.Reasons)
	}
	s.At += 2 * behind
	s.judgeBackups(&b.config.Dials)
	reasonWith(t, &s, "nova backup now")
}

func TestWhyAnObjectWaitsForABackup(t *testing.T) {
	b := newBench(t)
	o, slot := b.open(), keys.Slot("star", 1, 0)
	b.put(core.Put(keys.ChainHead("star", 1), format.ChainHead{State: format.ChainOpen, Checkpoint: 1}.Encode()),
		core.Put(keys.ChainTrim("star", 1), format.ChainTrim{Rewritten: 1, RewrittenAt: 1}.Encode()))
	for _, want := range []string{"garbage: it waits for a backup", "garbage: it waits for a backup", "garbage: it goes"} {
		b.why(o, slot, want)
		_, err := b.cluster.BackUp(b.ctx)
		b.must(err)
	}
}
