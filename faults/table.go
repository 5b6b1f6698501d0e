package faults

import (
	"strings"

	"nova/core"
)

// Row is one row of the specification's crash table: a moment at which a process is cut, and
// why the cut does no harm.
type Row struct {
	Name     string     // "put-before-commit"
	Moment   string     // when the process crashes; the simulator prints it up to a semicolon
	Finds    string     // what it leaves for the next process; printed likewise
	Harmless string     // why no harm is done
	Cuts     []CutPlace // each of them cuts at this moment
}

// CutPlace is a place at which a cut belongs to a row: one side of a boundary, or a mark. A
// mark is a kind of note that machines count (core.Note): the process is cut after the turn
// that has counted it.
type CutPlace struct {
	Boundary string // its name (package boundaries); "": a mark
	Side     Side
	Role     string        // only processes with this role ("teardown"); "": all that pass the boundary
	Mark     core.NoteKind // if Boundary is ""
}

// Table is the crash table (specification, reclamation: Crash points).
//
// Some rows of the specification stand between two steps which Nova does in one transaction.
// Then a process cannot be cut between the two. Such a row has the cuts before and after the
// transaction, and its Moment says so.
var Table = [...]Row{
	{
		Name:     "intent-before-put",
		Moment:   "after writing the intent of a new object, but nothing of the object",
		Finds:    "only the intent",
		Harmless: "a retry takes over the intent and publishes; without a retry the orphan duty finds no object, and resolves the intent",
		Cuts: []CutPlace{
			{Boundary: "protocol.announceWriteIntent:txn", Side: Silent},
			{Boundary: "protocol.publishCreateObject:create", Side: Before},
			{Boundary: "protocol.publishBeginUpload:create-upload", Side: Before},
		},
	},
	{
		Name:     "put-before-commit",
		Moment:   "after writing a new object, before a ref names it",
		Finds:    "the intent and the object",
		Harmless: "a retry derives the same key, and commits the object that exists there; without a retry the orphan duty deletes the object after its grace",
		Cuts: []CutPlace{
			{Boundary: "protocol.publishCreateObject:create", Side: Silent},
			{Boundary: "protocol.publishCompleteUpload:complete", Side: Silent},
			{Boundary: "protocol.commitWriteEntry:txn", Side: Before},
		},
	},
	{
		Name:     "lost-race",
		Moment:   "after another process wrote the same key first",
		Finds:    "an object that may hold fewer records than this process wanted to move",
		Harmless: "the commit describes the object that exists, up to the end of a row; the other records stay in their slots for the next pass",
		Cuts:     []CutPlace{{Mark: core.NotePublishLostRace}},
	},
	{
		Name:     "commit-before-resolve",
		Moment:   "after a ref names the new object, before removing its intent",
		Finds:    "an intent for an object that is in use",
		Harmless: "the orphan duty finds the ref, and resolves only the intent",
		Cuts: []CutPlace{
			{Boundary: "protocol.commitWriteEntry:txn", Side: Silent},
			{Boundary: "protocol.rewriteResolveIntent:txn", Side: Before},
		},
	},
	{
		Name:     "commit-before-watcher",
		Moment:   "after a ref names the new object, before the replaced objects get their own marker",
		Finds:    "the rewrite's marker to watch them",
		Harmless: "the rewrite runs again: it finds nothing left to move, and arms the marker that watches the old objects",
		Cuts: []CutPlace{
			{Boundary: "duty.rewriteCloseMarker:txn", Side: Before},
			{Boundary: "duty.gcArmReap:txn", Side: Before},
		},
	},
	{
		Name:     "armed-before-resolve",
		Moment:   "after the transaction that replaces a marker with the next one; only its answer can be missing",
		Finds:    "only the next marker; or the next marker, armed once more",
		Harmless: "a marker's key follows from what it watches, so that arming it twice makes one marker; and a marker is resolved only as it was read",
		Cuts: []CutPlace{
			{Boundary: "duty.rewriteCloseMarker:txn", Side: Silent},
			{Boundary: "duty.gcArmReap:txn", Side: Silent},
			{Boundary: "duty.trimRaiseRewritten:txn", Side: Silent},
			{Boundary: "duty.retentionComeBack:txn", Side: Silent},
		},
	},
	{
		Name:     "armed-before-kill",
		Moment:   "before the transaction that drops a ref and schedules its reap-check, or during a premature check",
		Finds:    "the refs unchanged; or a reap-check of an object that is alive",
		Harmless: "the walk over the refs begins again; a probe that finds a live chunk deletes nothing",
		Cuts: []CutPlace{
			{Boundary: "protocol.walkRetireRefs:txn", Side: Before},
			{Boundary: "duty.retentionShedEntries:txn", Side: Before},
			{Mark: core.NoteProbeStand},
		},
	},
	{
		Name:     "unconfirmed-probe",
		Moment:   "after a first probe found an object dead, and scheduled the second",
		Finds:    "a confirmed marker that is due one read grace later",
		Harmless: "its duty probes the object again before it deletes anything",
		Cuts: []CutPlace{
			{Boundary: "duty.reapConfirm:txn", Side: Silent},
			{Mark: core.NoteReapConfirmArmed},
		},
	},
	{
		Name:     "delete-before-resolve",
		Moment:   "after deleting an object, before removing its marker",
		Finds:    "the marker of an object that is gone",
		Harmless: "the probe finds that the object is gone, and the marker is resolved",
		Cuts: []CutPlace{
			{Boundary: "duty.reapDelete:delete", Side: Silent},
			{Mark: core.NoteReapDeleted},
		},
	},
	{
		Name:     "rewritten-cursor",
		Moment:   "after raising the cursor up to which a chain's slots are rewritten",
		Finds:    "the raised cursor and the same batch markers",
		Harmless: "the number follows from the markers that exist; a process whose compare fails reads both again",
		Cuts: []CutPlace{
			{Boundary: "duty.trimRaiseRewritten:txn", Side: Silent},
			{Mark: core.NoteTrimAdvanced},
		},
	},
	{
		Name:     "teardown-mid-kill",
		Moment:   "after a teardown dropped some refs of its stream",
		Finds:    "the other refs, and a reap-check of each object that lost a ref",
		Harmless: "the walk goes on with the refs that exist; each transaction that dropped a ref has armed the reap-check",
		Cuts: []CutPlace{
			{Boundary: "protocol.walkRetireRefs:txn", Side: Silent, Role: "teardown"},
			{Boundary: "protocol.walkRetireRefs:txn", Side: After, Role: "teardown"},
		},
	},
	{
		Name:     "settle-member",
		Moment:   "after a settle rewrite moved some streams of its batch",
		Finds:    "the batch marker, and new objects for those streams",
		Harmless: "the next rewrite finds no ref of these streams to the batch, and moves only the others",
		Cuts:     []CutPlace{{Mark: core.NoteSettleOutput}},
	},
}

// Rows is how many rows the table has.
const Rows = len(Table)

// RowNamed returns the index of the row with a name. Blanks in the name count as hyphens.
func RowNamed(name string) (int, bool) {
	name = strings.Join(strings.Fields(name), "-")
	for i := range Table {
		if Table[i].Name == name {
			return i, true
		}
	}
	return 0, false
}
