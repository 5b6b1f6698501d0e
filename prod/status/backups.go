package status

import (
	"cmp"
	"context"
	"fmt"
	"log/slog"
	"slices"

	"nova/core"
	"nova/core/backup"
	"nova/core/format"
	"nova/core/keys"
	corerestore "nova/core/restore"
	"nova/internal/human"
	"nova/internal/shipped"
	"nova/prod/auditlog"
	"nova/prod/cluster"
	"nova/prod/driver"
	"nova/prod/pressure/erasure"
	"nova/prod/restore"
)

// Backups is how well etcd is backed up.
type Backups struct {
	Known  bool    `json:"known"`     // a store has answered
	Newest core.Ms `json:"newest_ms"` // when it began; 0: there is none
	Floor  int64   `json:"floor"`     // rows up to this revision are in all kept backups

	UndoWindow core.Ms `json:"undo_window_ms"`
	Oldest     core.Ms `json:"oldest_ms"` // the earliest whole second that can be recovered; 0: none is known
}

// staleBackups is how many intervals old the newest backup may be, as for the alert NovaBackupStale.
const staleBackups = 12

// backups lists the backups in the stores that answer in time.
func (o *Overview) backups(ctx context.Context) (b Backups, all outlook, err error) {
	all.dials, err = o.auditorsDials(ctx)
	all.Outlook = erasure.Of(&all.dials, &backup.List{}, cluster.WallClock())
	b.UndoWindow = o.Dials.ReadGrace
	if err != nil {
		return b, all, err
	}
	generation, _, err := decoded(ctx, o, keys.GenerationKey, format.DecodeNumber)
	if err != nil || len(o.stores) == 0 {
		return b, all, err
	}
	options := driver.Options{Dials: shipped.Dials(), Stores: map[core.Store]driver.ObjectStore{}, Log: slog.New(slog.DiscardHandler), Tries: 1}
	options.Meta, err = o.Meta.Session(options.Dials.SessionTTL, options.Log)
	if err != nil {
		return b, all, err
	}
	m, _, err := o.ReadMembership(ctx) // A console outlives a retirement.
	if err != nil {
		return b, all, err
	}
	var inUse []core.Store
	for name, store := range o.stores {
		if options.Stores[name] = store; !m.IsRetired(name) {
			inUse = append(inUse, name)
		}
	}
	ctx, cancel := context.WithTimeout(ctx, storeWithin)
	defer cancel()
	var list backup.List
	if err := driver.Run(ctx, driver.StepFunc(func(t core.Turn) bool { return list.Run(t, inUse) }), options); err != nil && ctx.Err() == nil {
		return b, all, err
	}
	b.Known, b.Floor = list.Answered == len(inUse), list.FloorWithin(uint32(generation), o.Dials.ReadGrace)
	if own := list.Recoverable(uint32(generation), b.UndoWindow); len(own) > 0 {
		b.Known, b.Newest = true, own[0].Began
		var read backup.Read
		_ = driver.Run(ctx, driver.StepFunc(func(t core.Turn) bool { // Without the manifest, Oldest stays unknown.
			m, v := read.Manifest(t, inUse, own[len(own)-1])
			if v == core.Done {
				b.Oldest = (own[len(own)-1].Began + m.Took + 999) / 1000 * 1000
			}
			return v != core.Working
		}), options)
	}
	all.Outlook = erasure.Of(&all.dials, &list, all.Now)
	all.holds = restore.ReadHolds(&list, inUse, func(step driver.StepFunc) {
		_ = driver.Run(ctx, step, options) // A hold that is not read has no name.
	})
	return b, all, nil
}

func (s *Status) judgeBackups(d *core.Dials) {
	stale := max(staleBackups*cmp.Or(d.BackupEvery, core.DefaultBackupEvery), 60_000)
	if s.Backups.Known && s.At-s.Backups.Newest > stale {
		s.Reasons = append(s.Reasons, "backups of the metastore: "+s.backupLine()+". Garbage stays until there are new ones: "+
			s.spell.Command("nova backup now")+" takes one, or says why it cannot")
	}
}

// failsFor is how long a task of the backups may fail before somebody should look.
const failsFor = core.Ms(60_000)

// judgeTasks reports the failing background tasks of the auditors that run.
func (s *Status) judgeTasks(works []auditlog.Work) {
	for _, w := range works {
		runs := slices.ContainsFunc(s.Auditors, func(a Auditor) bool { return a.Name == w.Process })
		if runs {
			s.judgeObjections(&w)
		}
		for _, f := range w.Failures {
			if runs && s.At-f.Since >= failsFor {
				s.Reasons = append(s.Reasons, fmt.Sprintf("%s: %s. This began %s, and the log of auditor %s has the cause", f.What, f.Why, ago(f.Since, s.At), w.Process))
			}
		}
	}
}

func (s *Status) backupLine() string {
	switch {
	case !s.Backups.Known:
		return "unknown without the stores"
	case s.Backups.Newest == 0:
		return "none: " + s.metastoreName() + " is not protected"
	}
	return fmt.Sprintf("the newest began %s", ago(s.Backups.Newest, s.At))
}

// undoLine is windowLine, and then a row for each thing that delays deletion.
func (s *Status) undoLine() string {
	line := s.windowLine()
	for i, delay := range s.Delays {
		line += "\n" + head(i, "delays") + "\t" + human.EscapeLine(delay)
	}
	return line
}

// windowLine says how far back nova stream recover can go.
func (s *Status) windowLine() string {
	if s.Backups.Oldest == 0 {
		return fmt.Sprintf("the window is %s", human.Rounded(s.Backups.UndoWindow))
	}
	return fmt.Sprintf("the window is %s; at present a recovery can go back to %s", human.Rounded(s.Backups.UndoWindow), human.Moment(s.Backups.Oldest))
}

// tellFloor says so if a deletion that is due at a time rests on a row that the backups lack.
func (o *Overview) tellFloor(ctx context.Context, e *Explanation, key string, due core.Ms) {
	row, _, err := o.value(ctx, key)
	if err != nil {
		return
	}
	if b, _, err := o.backups(ctx); err != nil || !b.Known || row.Rev <= b.Floor {
		return
	}
	if due <= cluster.WallClock() {
		e.is("garbage: it waits for a backup of the metastore")
	}
	e.tell(0, "Nova keeps an object while a backup of the undo window could need it, and one still could: see %s",
		o.Spell.Command("nova backup ls"))
}

// tellSweep reports whether the sweep of a restore watches an object.
func (o *Overview) tellSweep(ctx context.Context, e *Explanation, k *keys.Settled) (watched bool, err error) {
	from, end := keys.RestoredRange()
	var rows []core.Row
	if _, err = o.Rows(ctx, 0, from, end, func(r core.Row) error { rows = append(rows, r); return nil }); err != nil {
		return false, err
	}
	for i, r := range rows {
		generation, badKey := keys.ParseRestored(r.Key)
		restored, badValue := format.DecodeRestored(r.Val)
		if badKey != nil || badValue != nil || !k.HasInc || !corerestore.Orphaned(generation, restored, k.Inc) || k.Key() <= restored.Swept {
			continue
		}
		e.tell(restored.At, "the metastore was restored from a backup that is older than the object. Its records are read from where they were then")
		e.watched("marker", r.Key, restored.At, 0)
		if i < corerestore.Held(rows) {
			e.is("left over from before a restore: it may hold lost records, and stays until you delete it")
			e.tell(0, "%s has it deleted if other compacted objects have all its records", o.Spell.Command("nova reclaim"))
			return true, nil
		}
		_, all, err := o.backups(ctx)
		if err != nil {
			return false, err
		}
		// The sweep waits until the backups from before the restore have left the undo window.
		at := max(restored.At+o.Dials.OrphanGrace, all.Gone(restored.At+o.Dials.ReadGrace, 0).At)
		e.is("left over from before a restore: it goes %s, unless it is the only copy of live records", When(at, cluster.WallClock()))
		e.goes(at)
		return true, nil
	}
	return false, nil
}
