// Package scrub looks for missing, damaged and unwatched objects, continuously (decision 0320).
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
//
// # How it judges
//
//   - Objects sort by basin, but refs sort by stream id. So a part gathers a window of objects from
//     the refs, sorts it, and compares it with listings.
//   - An object is unwatched only if no row watches it at one revision of the metastore, and it exists
//     before and after that revision. Reading the watchers' rows one after the other would miss a marker
//     that moves from a row that is not read yet to one that is.
//   - An object is unreadable only if its stores answer other requests. So an outage delays a pass, and
//     is not reported as damage.
//   - A rest is a multiple of the time that the last step took, so a loaded store slows the scrub down.
//     The multiple falls as the pass gets older.
//   - Backups include the parts' rows, so after a takeover the pass goes on from its position.
//
// # Cost
//
// A pass lists every settled object, and reads the bytes of only some. Over a million objects it sends
// about 17,000 LISTs and 63,000 GETs. If each stream has a basin of its own, the number of LISTs grows
// with the square of the number of objects.
//
// A HEAD for each object would cost more than the listings. Running nova verify in an auditor would
// need a temporary file that grows with the cluster, and seeds could not run it.
//
// # Limits
//
// The scrub leaves to nova verify whatever needs all rows at once, and whatever a listing of the home's
// settled objects cannot show: rows that do not decode, leaked slots and uploads, and foreign files. It
// also misses a manifest, or a log object that no other names, that was gone before the pass began.
package scrub
