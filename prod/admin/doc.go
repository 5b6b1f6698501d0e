// Package admin does what an operator orders on a cluster that exists: it verifies, scrubs, repairs, retires,
// decommissions and upgrades, and lists what is damaged or parked. The subfolder verify checks the invariants, and
// salvage rebuilds settled objects.
package admin
