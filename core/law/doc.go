// Package law holds the laws: what must be true at every instant of metastore rows,
// objects and unfinished uploads. The simulator holds a run to them after every
// effect, nova verify a live cluster.
//
// The laws share no decision with the machines that they judge: they read keys and
// bytes on a code path of their own. Only some waits of markers come from package plan.
//
//	0  every row and object decodes, and stands under a key that the keyspace knows
//	1  no bytes without a watcher; no watcher where no duty looks for it
//	2  no ref without bytes that match it
//	3  every acknowledged record is in a ref or in a committed slot, until a client
//	   asks for its removal or it is older than the age policy
//	4  no deletion sooner than one read grace after the last death
//	5  cursors and watermarks only rise, and not above what is absorbed; record times
//	   never fall within a stream
//	6  one catalog entry names an object, in standard storage
//	7  rows, batches and outputs are no larger than the dials say
//	8  when everything has drained, nothing is left and nothing moves but clocks;
//	   and at every instant: one clock ticks for one thing, no row that served a
//	   stream outlives it, and its final walk comes a quiesce after the first; no work
//	   comes before its time, or for nothing
//
// The hosts judge the rest of law 7, what processes have in flight, and law 9: faults struck,
// and every law was evaluated. Report has the counts for law 9.
//
// A Judge follows changes, and judges only what they can affect. Functions judge a whole
// snapshot; a test checks that both find the same breaches. Some laws need more than a
// snapshot: the time, for law 4 and the times of law 8; what clients asked for, to judge
// who trims and deletes; each transaction whole, with the clock of its sender, to judge the
// dates of markers. Others judge a world at rest.
//
// A row that cannot be decoded breaks law 0. Whatever it may have named counts as named,
// and must not be deleted.
//
// # Further clauses
//
// Beyond the list in docs/internals/simulator.md, this package and sim/checks require:
//
//   - Of 3: an acknowledged record without a ref is in a committed slot at or above the checkpoint of
//     an unsettled chain. No catalog entry marks a record above the watermark as dead, or any record as
//     lost without an operator's acceptance. Delete-on-empty deletes a stream only after its minimum
//     age, and only if every committed record is trimmed. An append committed after the tombstone is
//     not acknowledged.
//   - Of 4: a reader may use a plan for its time to live, and then a cached footer for its life. A plan
//     is valid for exactly the configured TTL, counted from before its rows were read, and reaches as
//     far as the rows did. It has no record older than its age policy plus 5% and a second. A
//     reap-check is dated one grace ahead by the arming process's clock, and a confirmed one never
//     moves earlier.
//   - Of 5: an output holds no chunk below the watermark that its writer had read. Record times fall by
//     no more than the run's clock skew. A tombstone is never revived, and keeps its time.
//   - Of 7: probes, members, parts, fetches, deletes, drains and lanes each have their own limit. So
//     have the chunks and bytes of an output, the spans, entries and bytes of a row, the slots of a
//     batch, and the rows of a page.
//   - Of 8: at rest no object lies wholly below a trim command's watermark, and no empty stream has
//     delete-on-empty. The only writes are recurring markers, each replaced when due by one a full
//     period later. At all times a live chain head and a stream's policy each have one such marker, and
//     teardown markers keep the deletion time.
//
// Premature or needless work loses no data, but invariant 8 forbids it:
//
//   - A process waits before it repeats work that has failed.
//   - A marker that is armed or re-armed is due neither in the past nor further ahead than its duty's
//     dial.
//   - A walk of a teardown retires no row while a batch marker stands at or below the last slot that
//     the stream's rows name.
//   - A batch marker that was ripened to unblock other work is rewritten whole, and is not put back to
//     its age cap.
//   - The settle duty does not end the newest epoch of a star that was alive when it checked. Only a
//     requested open or decommission may do so.
//   - An intent is condemned after the orphan grace, and a marker is parked after Dials.ParkAfter
//     definite failures.
//   - A GC marker is armed only for an object whose dead share reaches the threshold, and at rest no
//     such object remains.
//
// Stragglers. In half of the runs a write may land up to 17 request lifetimes late, with or without an
// answer. For such writes alone, the rows that lead the late sweep (decision 0120) to them count as
// watchers, and a deleted output's key may get other bytes. Invariant 8 requires that they go.
//
// The erasure time. At rest it has passed every deletion. A violation counts as one of invariant 1.
//
// # Restores
//
// A run that loses the metastore also requires the following:
//
//   - Each retained backup can be restored.
//   - The sweep after a restore deletes nothing that a retained backup may name, and no only copy is deleted.
//   - A restore keeps each cut that its backup or the change log has.
//   - A restore reports each loss and each wrong date that the buckets prove. It names a lost object of the change
//     log if a later object or a slot has followed it.
//   - An old snapshot of the metastore is either refused or violates nothing.
//   - If a restore does not wait for all old writes, the old cluster deletes nothing that the restored backup needs,
//     and no old star answers a request for a tail once the new servers have started.
package law
