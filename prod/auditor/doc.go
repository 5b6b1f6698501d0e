// Package auditor runs the eight duties under their guard, and takes the backups of the metastore. It also
// pauses the duties, and counts their backlog.
//
// # The staging file
//
// A round of rewrites takes the streams one by one, and each stream's small chunks lie in hundreds of slots. The
// auditor therefore keeps the chunks below plan.SmallChunk in a temporary file (driver.Staging), and fetches each
// slot once. If the file is too small or cannot be written, slots are fetched repeatedly.
//
// A round begins when a chain's slots fill about 4/7 of the file. Quiet streams have 7/8 of it, shipped.StagedBytes
// plans with 7/8 of that, and plan.ChooseRounds begins at 3/4 of the result. The rest is for the slots that arrive
// during the round.
//
// A star in the same process puts a local copy of its small chunks into the file as soon as the bucket has them.
// Readers and rewrites look there first. The copy is only a cache: it ends with the process, and whatever it lacks or
// has damaged is fetched. An erasure must cover the copy too, so the process overwrites a dead slot's chunks with
// zeros before any auditor deletes the slot. For a file of 16 GiB, that needs a disk that writes 30 MB a second.
//
// # How far rewrites scale
//
// An auditor rewrites several chains, but shares none with another auditor. So the rate of one chain is the unit of
// every limit. docs/reference/figures.md has the measured rates, and these limits follow from them:
//
//   - Chains are hashed into 16 shards (core.Dials.Shards), so at most 16 auditors rewrite. The hash spreads a few
//     chains unevenly, so eight auditors are about four times as fast as one.
//   - A shard is rewritten oldest first, a page at a time. A chain waits while other chains of its shard have 512 or
//     more older batches ripe.
//   - A chain is rewritten faster than its star accepts bulk appends, so the stars set that limit: 1 GB a second
//     needs about seven busy chains. Rewrites then fetch and write as many bytes again.
//   - 100 million streams that are each active daily would need 1,160 rewrites a second, or at least five chains.
//     The metastore ends sooner. A backup reads every row, and near 14 million streams it takes longer than the five
//     minutes between two backups.
//
// No star slows down for a backlog of rewrites. Appends are refused only once the metastore or the disk is full.
package auditor
