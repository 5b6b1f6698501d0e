package cluster

import (
	"context"
	"log/slog"

	"nova/core"
	"nova/internal/remedy"
)

// loggedNotes are the notes that are logged as well as counted: what was deleted though nobody
// had asked for it, and what an operator has to look at.
var loggedNotes = map[core.NoteKind]struct {
	level slog.Level
	text  string
}{
	core.NoteOrphanReclaimed:     {slog.LevelInfo, "reclaim: orphan reclaimed"},
	core.NoteOrphanUploadAborted: {slog.LevelInfo, "reclaim: unfinished uploads aborted"},
	core.NotePublishMidRow:       {slog.LevelError, "a compaction was refused: the object that already has its key ends in the middle of an index entry"},
	core.NoteMissing:             {slog.LevelError, "objects are missing or damaged: no store has them intact. Auditors keep looking"},
	core.NoteHeld:                {slog.LevelWarn, "work waits for missing objects"},
	core.NoteLost:                {slog.LevelError, "records are lost, as an operator has accepted: reads of them say so"},
	core.NoteRebuilt:             {slog.LevelWarn, "a missing or damaged compacted object was rebuilt from other copies of its records: none is lost"},
	core.NoteDutyParked:          {slog.LevelWarn, "a task failed for good and is parked"},
	core.NoteFarAhead:            {slog.LevelWarn, "a task is due too far ahead, and is rescheduled: the undo window or another wait was shortened, or a clock was wrong"},
	core.NoteStarGone:            {slog.LevelInfo, "a server is decommissioned"},
	core.NoteStarRefused:         {slog.LevelWarn, "a decommissioned server wants to serve under its old name, and is refused"},
}

var explainedBy = map[core.NoteKind]remedy.Command{
	core.NoteMissing: "nova lost ls", core.NoteHeld: "nova lost ls", core.NoteDutyParked: "nova parked ls",
}

// slotDropped is logged for a NoteGarbageSwept with a key.
const slotDropped = "an intact shared object lies past the end of a server's write-ahead log, and is dropped: its records were never acknowledged, " +
	"unless a bucket has lost an earlier object of that log. It is kept for a day after the log has ended"

// countAndLog counts a note, and logs it if it is one to be said.
func countAndLog(t *Counters, log *slog.Logger) func(core.Note) {
	return func(n core.Note) {
		if n.Kind == core.NoteLost && n.Key == "" { // A reader has met a loss that was reported before.
			return
		}
		t.AddNote(n)
		if n.Kind == core.NoteGarbageSwept && n.Key != "" {
			log.Warn(slotDropped, "of", n.Key, "see", remedy.Command("nova lost ls --dropped"))
		}
		if s, ok := loggedNotes[n.Kind]; ok {
			var see slog.Attr // An empty one is left out.
			if command, ok := explainedBy[n.Kind]; ok {
				see = slog.Any("see", command)
			}
			log.Log(context.Background(), s.level, s.text, "of", n.Key, "count", n.N, see)
		}
	}
}
