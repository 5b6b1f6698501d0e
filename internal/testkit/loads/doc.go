// Package loads draws what clients and operators do over hours or days, and holds the cost to bounds that
// apply to every load. Only tests use it.
//
// A test performs the Steps of a Load on its own cluster, each when it is due and the one before has ended. It
// tells a Judge of each step, lets it sample the stores at every poll, and ends with Judge.Report. No fault is
// injected, and the rates are far below those of an auditor. How often streams are rewritten is judged by Twins.
//
// # Drawn loads
//
// A bug that only wastes requests or space violates no invariant, and often shows only under a load that nobody
// foresaw. So a seed chooses the number of streams and stars, the sizes of records, and the retention. It also chooses
// when clients trim and delete streams, when processes restart, and when an operator pauses the duties. The bounds
// limit how many requests the cluster sends, how many bytes it fetches and copies, how long slots and dead objects
// stay, and how long a rewrite waits once it is due.
//
// Two tests are named TestDrawnLoads. That of cmd/internal/servercmd runs a whole nova serve, for up to two simulated
// hours and 50 MB. That of sim/internal/weeks runs only the machines, with a model of the auditor's cache, for up to
// two days and 20 GB on eight stars. Each lists a few seeds that are known to kill mutants, and make search and make
// soak add new ones. To run 20 others:
//
//	go test ./sim/internal/weeks -run TestDrawnLoads -v -loads.first 100 -loads.count 20
//
// A seed gives the same load until somebody changes Draw. If you change it, list new seeds in both tests, so that
// they still kill the mutants pace-*.
//
// # Twins
//
// One client must not make the streams of others expensive. To check that, a test runs a group of quiet streams
// twice: alone, and beside a neighbour. The neighbour is one other activity: bulk appends, a short burst, trims, a
// short retention, deletions, restarts or a reader. Beside it, the auditor may rewrite the quiet streams a tenth more
// often than alone. It may also rewrite them once more for each restart and, if the load sets an erasure delay, once
// for each delay during which streams are deleted.
//
// A third run lets records wait four times as long for their rewrite. The longer backlog must not noticeably raise the
// transactions, or the reads of refs, that each append costs the metastore.
//
// TestANeighbourLeavesQuietStreamsAlone in sim/internal/weeks runs the twins. A reader needs a whole server, so
// TestAReaderLeavesQuietStreamsAlone in cmd/internal/servercmd tests that neighbour.
//
// # Loads of one component
//
// TestDrawnBacklogs in prod/driver checks that the auditor's real cache fetches each byte of a slot only once, even
// with little memory or a failed replica. TestRoundsBeginWhenTheyAreDue in core/duty checks that the auditor rewrites
// a growing chain early if a trigger applies, and only then.
package loads
