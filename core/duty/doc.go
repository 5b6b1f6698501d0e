// Package duty is the auditor: its eight duties, and the drains. A drain reads the
// markers of one queue, and runs the queue's duty for each.
//
// A duty is a machine for one marker. Step gets the marker as the drain has read it (Due). When the
// work is done, the duty resolves the marker in its last transaction. The transaction compares the
// revision that was read: a marker that was armed again meanwhile stays.
//
// The verdict tells the drain how the duty ended. After Done the drain goes on to the next marker.
// After Again and Broken it postpones the marker. A marker whose duty has ended Broken several times
// is parked, for an operator.
//
// Comments use the notation and the vocabulary of docs/internals/protocols.md. M is the duty's marker.
// The comment above each duty names its steps by their constants, and says what a crash leaves.
//
// core.AtStep tells the host at which step a machine stands, and returns that step.
//
// A field that is called immutable is replaced as a whole: its elements are never changed
// in place, so that copies of the machine may share them.
//
// The settle rewrite is the largest duty, and has several machines: begin with SettleRewrite.
//
// # Drains
//
// Each queue has one drain. It scans the ripe markers of each shard that its auditor holds, a page at
// a time, and runs the duty for DrainWidth markers at once.
//
//   - After Again it postpones the marker: { M@ ; −M, +M at now+backoff with attempts+1 }. A batch
//     marker or an intent keeps its key, and its schedule row moves instead.
//   - After Broken it does the same, until the marker has failed ParkAfter times. It then parks the
//     marker: { M@ ; −M, +park/{duty}/{key} }. A batch marker or an intent stays, and only loses its
//     schedule row. A batch marker also gets the flag Parked. A parked marker is still a watcher.
//   - If the metastore refuses such a put, the marker stays where it is.
//
// If nothing is ripe, the drain waits for the next marker, but for PollEvery at most. Each marker of a
// pass delays the next pass by a second, up to PollEvery from the start of the pass. So a busy queue is
// scanned every five seconds, however many markers ripen. After the first page of a pass, retention and
// teardown run 16 × DrainWidth markers at a time.
//
// Once per BackoffMax the drain scans for markers dated further ahead than a correct clock allows
// (plan.FarthestAhead), and reschedules them: { M@ ; −M, +M as if armed now }. A confirmed reap-check
// becomes an unconfirmed one (decision 0042).
//
// While auditor/*/pause/{queue} exists, drains start no work from that queue. The row is leased. A
// drain reads it at the start of each pass, and every PollEvery during a long one.
//
// diary/{auditor}/{page} is the audit log, written by auditors' hosts for operators. No machine reads
// it and no transaction compares it. Each process also keeps a leased usage report below diary/.
package duty
