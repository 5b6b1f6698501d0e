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
// Comments write transactions in the notation of docs/internals/protocols.md. M is the duty's marker.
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
// Each queue has one drain machine: for each shard held, scan ripe rows by pages, run a duty machine
// for each, DrainWidth at a time; Done → next. Again → { M@ ; −M, +M at now+backoff with attempts+1 }
// (denorm: the schedule row and Ready move; orphan: the schedule row). Broken → the same until
// ParkAfter, then { M@ ; −M, +park/{duty}/{key} }; denorm: the due row stays, flagged Parked, only its
// schedule row goes; orphan: the due row stays as well. Parked is still a watcher. A put that is
// refused leaves the marker where it is.
//
// If nothing is ripe: Wait(min(next ripe, now+PollEvery)). Each marker of a pass keeps the next pass
// away for a second, up to PollEvery, counted from the start of the pass. So a busy queue is scanned
// every five seconds, however many markers ripen. After the first page of a pass, retention and
// teardown run 16 × DrainWidth markers at a time.
//
// Once per BackoffMax the drain scans for markers dated further ahead than a correct clock allows
// (plan.FarthestAhead), and reschedules them: { M@ ; −M, +M as if armed now }, a confirmed reap-check
// as an unconfirmed one (decision 0042).
//
// While auditor/*/pause/{queue} exists, drains start no work from that queue. The row is leased. A
// drain reads it at the start of each pass, and every PollEvery during a long one.
//
// diary/{auditor}/{page} is the audit log, written by auditors' hosts for operators. No machine reads
// it and no transaction compares it. Each process also keeps a leased usage report below diary/.
package duty
