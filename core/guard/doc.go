// Package guard judges each mutation of an auditor before it is sent, by what the same job has
// read. It sees only effects, replies and the time. It imports only keys and encodings, so it shares
// no decision with the machines that it judges.
//
// # Jobs
//
// A job is one lane of a drain: the effects whose paths begin with the same queue and lane. It ends
// with the turn that leaves it nothing in flight. Its evidence is the replies that it got, and the
// page of markers that its drain has read. The auditor's loops without a queue begin a job with
// each page or listing.
//
// # Rules
//
//  1. A row is replaced only as it was read, and only if it is one that auditors write.
//  2. An object that loses its ref gets a reap-check in the same transaction.
//  3. Records lose their ref only below the watermark, or after a person has accepted their loss.
//     The watermark passes only records that were seen expired.
//  4. A new entry names an object whose bytes were checked, and which has the chunks that it
//     replaces. If the old object is recorded as damaged and has no footer, the footers of its sources
//     must have the new chunks. A new span names a slot that a batch marker lists.
//  5. An object is written under its intent, and a fence under the job's claim, both recently read.
//  6. A settled object is deleted only if it was seen dead, under a ripe marker that says that an
//     earlier job saw it dead, and that the backups cover. An object from before a restore also needs
//     an intact copy of each live chunk.
//  7. A marker says what the job saw, and grants a whole grace.
//  8. A marker goes only with a successor, or when its work was seen done.
//  9. A slot is deleted below rewritten, after the grace and once the backups cover it, or if the
//     deletion of its range has begun; or above the cut.
//  10. A cursor passes only slots that were seen deleted, rewritten or listed, and the cut is a fence.
//  11. A commit asks for a check of its object. The sources of that object are deleted only after the check,
//     and only if no recorded damage holds them. Their rows go after them.
//
// A mutation needs evidence. Whatever the guard does not know or has forgotten leads to an
// objection, and so does a panic of the guard itself.
//
// # What is trusted
//
// One job cannot show that a stored marker or cursor is true: rules 7 and 10 judge the jobs that
// write them. The clock, the floor and the release of a hold are trusted, as the machines trust
// them. Stars and operators' commands are not judged.
//
// # Memory
//
// A job keeps the last page of refs that it has read of a stream, or in a settle rewrite the refs of
// one output. Earlier pages are folded into ranges. A settle rewrite also keeps about 200 bytes for each
// stream of its batches.
//
// # Why it works this way
//
// These reasons belong to decision 0260.
//
//   - A change of a protocol must be written twice, in the duty and here. That is the price of a
//     second opinion.
//   - The guard refuses a mutation, and does not park the marker. Duties try again later after a
//     refusal, so a race ends by itself, and so does a bug once it is fixed. A parked marker would
//     need an operator after the fix.
//   - It lets nothing pass unjudged. If it expects a transaction's compare to fail, it answers with
//     a conflict and sends nothing, because its expectation could be wrong.
//   - In the simulator it refuses nothing, and its objection fails a run only if no invariant does.
//     A seed is then the same run with and without the guard, and neither can hide a gap in the other.
//   - Incident files are in the bucket, because a container may have no disk, and the metastore's
//     space is scarce. Only nova incident reads them.
//   - An incident file has the turns of only one job, and a replay needs all turns of a process. So
//     the file's replies become the world of a simulated run, in which a new auditor meets the same
//     marker. A bug that needs a race may not repeat there. A journal then has more.
//   - Stars are not guarded. They delete no records, and their transactions are on the path of
//     every append.
package guard
