package meta

import (
	"slices"
	"testing"
	"time"

	"nova/core"
	"nova/core/backup"
	"nova/core/format"
	"nova/core/keys"
	"nova/internal/testkit/machinetest"
)

func TestHowLongEachUseKeepsARevision(t *testing.T) {
	const revision, short, long = 7, time.Second, 2 * time.Hour
	type use func(*KeptRevisions, int64, time.Time)
	name, take := (*KeptRevisions).Name, (*KeptRevisions).Backup
	read := func(k *KeptRevisions, revision int64, now time.Time) { k.Read(revision, "stream/", now) }
	begin := func(k *KeptRevisions, revision int64, now time.Time) { k.Read(revision, backup.FirstKey, now) }
	for what, test := range map[string]struct {
		history, kept time.Duration
		uses          []use
	}{
		"a first page":                  {short, short, []use{name}},
		"a later page":                  {short, betweenPages, []use{name, read}},
		"a later page in long history":  {long, long, []use{name, read}},
		"a backup":                      {short, beforeFirstPage, []use{take}},
		"a backup and another's page":   {short, beforeFirstPage, []use{take, name}},
		"a backup that has begun":       {short, betweenPages, []use{take, begin}},
		"a backup and another's read":   {short, beforeFirstPage, []use{take, name, read}},
		"one of two backups has begun":  {short, beforeFirstPage, []use{take, take, begin, read}},
		"a long history, then a backup": {long, long, []use{name, take}},
	} {
		k, now := NewKeptRevisions(test.history), time.Unix(1_000_000, 0)
		for _, use := range test.uses {
			use(k, revision, now)
		}
		if dropped := k.Expire(now.Add(test.kept)); dropped != nil || !k.Has(revision) || k.Oldest(9) != revision {
			t.Errorf("%s: the revision goes early", what)
		}
		if dropped := k.Expire(now.Add(test.kept + 1)); !slices.Equal(dropped, []int64{revision}) || k.Has(revision) || k.Oldest(9) != 9 {
			t.Errorf("%s: the revision stays", what)
		}
	}
}

// The real machine runs, and its transactions are amended as by the gate.
func TestABackupsTransactionIsRecognised(t *testing.T) {
	for _, situation := range []string{"usual", "full", "restore"} {
		c := machinetest.New(t, core.SpecDials(), core.Stores{ByClass: [core.Classes][]core.Store{{"a"}, {"a"}}})
		c.Unchecked = true
		c.Meta.KeepHistory(9)
		var machine backup.Backup
		membership := format.Membership{Cluster: format.Cluster{ID: "cluster"}}.Encode()
		if situation == "restore" {
			machine.Cluster, machine.Claim = membership, c.PutRow("claim", "")
		} else {
			c.PutRow(keys.ClusterKey, membership)
		}
		c.Meta.SetNoSpace(situation == "full")
		var recognised []int64
		p, verdict := c.StartJob("backup", machine.Step)
		for !p.Over() {
			op := p.Pending[0].Op
			p.Answer(0)
			if txn, _ := backup.Amend(op.Txn); op.Kind == core.KTxn && BeginsBackup(txn) {
				recognised = append(recognised, c.Meta.Rev())
			}
		}
		if *verdict != core.Done || !slices.Equal(slices.Compact(recognised), []int64{machine.Name.Rev}) {
			t.Errorf("%s: the backup of revision %d ends with %v (%s); recognised are %v", situation, machine.Name.Rev, *verdict, machine.Why, recognised)
		}
	}
}

func TestOtherTransactionsBeginNoBackup(t *testing.T) {
	compare := core.IfMissing("k")
	for what, txn := range map[string][]core.Write{
		"a reap-check": core.ReadRevision().Txn,
		"a delete":     {compare, core.Del("k")},
		"two puts":     {compare, core.Put("k", ""), core.Put("l", "")},
		"a claim":      {compare, core.Put(keys.Writer(1), "")},
		"a change":     {compare, core.Del(keys.Basin("b"))},
	} {
		if amended, _ := backup.Amend(txn); BeginsBackup(amended) {
			t.Errorf("%s begins a backup", what)
		}
	}
}
