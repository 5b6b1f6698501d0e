package faults

import (
	"strings"

	"nova/core"
)

// Row is one row of the specification's crash table: a moment at which a process is cut, and
// why the cut does no harm.
type Row struct {
	Name     string     // "put-before-commit"
	Moment   string     // what has been done when the process is cut, and what has not
	Finds    string     // what the next process finds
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
		Moment:   "the intent of a new object is written, and nothing of the object",
		Finds:    "an intent, and no object at its key",
		Harmless: "a retry takes over the intent and publishes; without a retry the orphan duty finds no object, and resolves the intent",
		Cuts: []CutPlace{
			{Boundary: "protocol.announceWriteIntent:txn", Side: Silent},
			{Boundary: "protocol.publishCreateObject:create", Side: Before},
			{Boundary: "protocol.publishBeginUpload:create-upload", Side: Before},
		},
	},
	{
		Name:     "put-before-commit",
		Moment:   "the new object is written, and no ref names it",
		Finds:    "an intent, and an object at its key",
		Harmless: "a retry derives the same key, and commits the object that exists there; without a retry the orphan duty deletes the object after its grace",
		Cuts: []CutPlace{
			{Boundary: "protocol.publishCreateObject:create", Side: Silent},
			{Boundary: "protocol.publishCompleteUpload:complete", Side: Silent},
			{Boundary: "protocol.commitWriteEntry:txn", Side: Before},
		},
	},
	{
		Name:     "lost-race",
		Moment:   "another process has written its object at the same key first",
		Finds:    "an object that may hold fewer records than this process wanted to move",
		Harmless: "the commit describes the object that exists, up to the end of a row; the other records stay in their slots for the next pass",
		Cuts:     []CutPlace{{Mark: core.NotePublishLostRace}},
	},
	{
		Name:     "commit-before-resolve",
		Moment:   "a ref names the new object, and its intent still exists",
		Finds:    "an intent, and an object that a ref names",
		Harmless: "the orphan duty finds the ref, and resolves only the intent",
		Cuts: []CutPlace{
			{Boundary: "protocol.commitWriteEntry:txn", Side: Silent},
			{Boundary: "protocol.rewriteResolveIntent:txn", Side: Before},
		},
	},
	{
		Name:     "commit-before-watcher",
		Moment:   "a ref names the new object, and no marker of their own watches the objects that it replaces",
		Finds:    "the marker of the rewrite, which still watches the old objects",
		Harmless: "the rewrite runs again: it finds nothing left to move, and arms the marker that watches the old objects",
		Cuts: []CutPlace{
			{Boundary: "duty.rewriteCloseMarker:txn", Side: Before},
			{Boundary: "duty.gcArmReap:txn", Side: Before},
		},
	},
	{
		Name:     "armed-before-resolve",
		Moment:   "the next marker is armed; the same transaction resolves the old one, so that only its answer can be missing",
		Finds:    "the next marker alone; or the next marker, armed once more",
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
		Moment:   "one transaction arms a reap-check and drops the ref: the process is cut before the transaction, or as a probe finds that a reap-check was armed too early",
		Finds:    "the refs as they were; or a reap-check of an object that is alive",
		Harmless: "the walk over the refs begins again; a probe that finds a live chunk deletes nothing",
		Cuts: []CutPlace{
			{Boundary: "protocol.walkRetireRefs:txn", Side: Before},
			{Boundary: "duty.retentionShedEntries:txn", Side: Before},
			{Mark: core.NoteProbeStand},
		},
	},
	{
		Name:     "unconfirmed-probe",
		Moment:   "a first probe has found every chunk dead, and has armed a confirmed marker",
		Finds:    "a confirmed marker, ripe one read grace later",
		Harmless: "its duty probes the object again before it deletes anything",
		Cuts: []CutPlace{
			{Boundary: "duty.reapConfirm:txn", Side: Silent},
			{Mark: core.NoteReapConfirmArmed},
		},
	},
	{
		Name:     "delete-before-resolve",
		Moment:   "the object is deleted, and its marker exists",
		Finds:    "the marker of an object that is gone",
		Harmless: "the probe finds that the object is gone, and the marker is resolved",
		Cuts: []CutPlace{
			{Boundary: "duty.reapDelete:delete", Side: Silent},
			{Mark: core.NoteReapDeleted},
		},
	},
	{
		Name:     "rewritten-cursor",
		Moment:   "the number of a chain up to which slots are rewritten has been raised",
		Finds:    "the same batch markers, and the raised number",
		Harmless: "the number follows from the markers that exist; a process whose compare fails reads both again",
		Cuts: []CutPlace{
			{Boundary: "duty.trimRaiseRewritten:txn", Side: Silent},
			{Mark: core.NoteTrimAdvanced},
		},
	},
	{
		Name:     "teardown-mid-kill",
		Moment:   "a teardown has dropped some refs of its stream",
		Finds:    "the other refs, and a reap-check of every object that has lost a ref",
		Harmless: "the walk goes on with the refs that exist; each transaction that dropped a ref has armed the reap-check",
		Cuts: []CutPlace{
			{Boundary: "protocol.walkRetireRefs:txn", Side: Silent, Role: "teardown"},
			{Boundary: "protocol.walkRetireRefs:txn", Side: After, Role: "teardown"},
		},
	},
	{
		Name:     "settle-member",
		Moment:   "a settle rewrite has moved some of the streams of its batch",
		Finds:    "the batch marker, and new objects of the streams that were moved",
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
