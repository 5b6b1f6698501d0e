// Package scrub looks for missing, damaged and unwatched objects, continuously (docs/decisions/0320-the-scrub.md).
// It is an addition to the specification, and no invariant depends on it: it deletes no object, and it changes
// no ref.
//
// The scrub has five parts (keys.ScrubPart). The auditors share them out, and each part keeps its position in
// a row. A part works in small steps, and rests after each (pace.go).
//
//	part.go      the loop of a part: who runs it, when a pass begins, and what is saved
//	catalog.go   the walk through the refs, for the parts refs and bytes
//	slots.go     the walk through the batch markers
//	window.go    the comparison of a bounded number of objects with listings
//	strays.go    the listing of the settled objects, and the search for their watchers
//	backups.go   the walk through the backups and the change log
//	check.go     the check of one object
//	findings.go  the findings in a part's row, and their later checks
//	summary.go   what status and metrics show
//
// Invariant: a walk only suspects. Objects come and go while it runs, so nothing is reported until a check has
// read the object and the rows that need it. Damage goes into the rows of damage/, through the checks that
// readers and duties use. Any other finding goes into the part's row.
package scrub
