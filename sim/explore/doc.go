// Package explore searches small worlds exhaustively. In a small world, a handful of
// the real machines run over the model of the metastore and the stores. The search
// visits every order of their effects, with a bounded number of cuts, lost replies and
// late requests, and with time advancing at any point.
//
// # Laws
//
// Every content of the metastore and the stores that is reached is held to the laws
// that need no history. Every write is held to law 4 (deletions and readers) and law 5.
// The laws that need a longer history are left to the runs by seed (package sim): law 3,
// who asked that records go; law 6, an object stays what it was; law 7, widths; the part
// of law 8 about clocks and the quiesce; and what reads back in the end. Only the models
// of claims.go run whole stars. No model keeps backups.
//
// # Speed
//
// Machines and the model are pure. So a delivery is a function of process, effect, reply
// and time, and a landing is a function of the stored contents, operation and time. The
// search gives each process, content, operation and reply a number, and remembers the
// results of both functions by these numbers. A whole state takes 32 bytes, and machines,
// codec and laws run once for each distinct input.
//
// The search is finite for three reasons. Revisions are counted by key (world.Local), so
// that independent writes commute. Time advances only to instants at which something
// becomes due. Each small world bounds its faults.
//
// # Walks
//
// Three other strategies walk through the same states and take one path at a time:
// at random, with few preemptions (PCT), or steered to what is new.
//
// # Models of stars
//
// Four models race a star's claim and append, under a crash and a lost reply, while the clock does not
// move. Of invariant 3 they check the records that a model begins with, or that its stars acknowledge.
//
//   - claim-two races another star's. It fails if the claim does not compare the writer record.
//   - claim-create is the same for a stream that is claimed as it is created.
//   - claim-settle races the settlement of the stream's last chain. It fails if the claim does not wait
//     until that chain is swept.
//   - claim-empty races delete-on-empty. It fails if the deletion does not compare the writer record,
//     or ignores an open chain.
//
// In two more a star absorbs a long batch (decision 0180): long-settle races it with the settlement of
// its chain, and long-rewrite with its rewrite in two plans.
//
// Three merge two settled objects with a slot: merge-retry under faults, merge-first and merge-last
// beside a GC rewrite of one of the objects.
//
// counts.go has each model's number of states.
//
// # Reads whose order matters
//
// Most reads may come in any order, because the transaction that follows compares them, or one gives
// the key of the next. Three orders matter. Each has a bounded model, which fails under the mutant of
// the same name in faults/planted.
//
//   - order-trim reads the checkpoint, then the batch markers. Otherwise a slot absorbed in between is
//     deleted.
//   - order-rewrite reads the checkpoint, then the refs. Otherwise a marker is resolved before its refs
//     are rewritten.
//   - order-retire reads the star's newest epochs, then its chains. Otherwise a star is decommissioned
//     with an open chain.
package explore
