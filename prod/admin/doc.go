// Package admin does what an operator orders on a cluster that exists: it verifies, scrubs, repairs, retires,
// decommissions and upgrades, and lists what is damaged or parked. The subfolder verify checks the invariants, and
// salvage rebuilds settled objects.
//
// # What nova verify reads
//
// Scrub reads each slot once for all its streams, so its first streams take longest. It sends two GETs for each
// copy of a slot or object, and more only for one that is damaged, is larger than 16 MiB, or is a slot of over 900
// appends. Without a limit on its rate, it looks up 32 streams at once. After a resumption, it reads again the slots
// that later streams need.
//
// Verify lists every bucket twice, and reads each object's footer. It reads the rows at one revision, so the limit
// on the rate does not slow that part, and a resumed check repeats it and the listings.
package admin
