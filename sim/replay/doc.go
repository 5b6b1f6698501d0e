// Package replay replays a journal of production (prod/journal, in the form of
// core/transcript). It boots the same root machines, gives them the recorded turns, and
// compares the effects that they emit with the recorded ones. A machine is a function of
// its turns. So if an effect differs, the code has changed, or the journal is wrong.
//
// Judge checks the invariants on the recorded writes of one or several journals, and a violation
// can be turned into a record (package record) that needs no journal. PrintKey lists the turns of
// one key. RecordOfIncident makes a record of an incident file (core/incident).
//
// From any turn of a journal, the simulator can also continue: with the machines as they
// were, the world as far as the journal knows it, and faults of one's choice.
//
// A journal does not cover the gate, backups, restores, scrubs, the erasure watch, basins, tokens, or operators'
// commands other than a decommission. It never blocks its process. Turns that cannot be buffered or written are
// dropped, and counted in nova_journal_dropped_total.
//
// # Divergence and missing data
//
// Replay steps each recorded machine through its turns. It compares the set of effects at every turn,
// and the state at every segment. On a match it exits with 0 and prints the number of machines, turns
// and effects. Otherwise it exits with 1 and prints the first divergent turn: its number, time,
// position and input, the expected and actual effects, and the machine's state.
//
// Segments and turns are numbered consecutively. Missing data gives exit code 1 even if nothing
// diverges:
//
//   - MISSING journal-….nvj: 4551 turns, from 4509 to 9059: the file is missing or, with "after" before
//     the name, its end is. Old segments removed by rotation do not count.
//   - CUT SHORT journal-….nvj: it ends inside of a record, and its process wrote further segments.
//   - DAMAGED journal-….nvj: a record's checksum is wrong, or the record is out of place; the rest of
//     the segment is not read, the next is.
//   - NOTHING was compared: no turn can be read, or none is of the process that was asked for; the
//     available processes are listed.
//
// Two cases are reported but are not errors: a gap that the writer recorded, and a segment that ends
// abruptly because its process was killed. A restarted process begins a new segment with new machines.
//
// Saved states depend on the build's Go types. A build with different types replays a machine from its
// start if the journal has it, and otherwise reports that it cannot. A build whose dials have different
// names refuses the journal, unless it is of release 0.2 or 0.3.
//
// # Violations
//
// Judging needs only the records, so any build that can read the journals gives the same verdict. They
// are merged by time and by etcd's revisions. While the recorded writes explain every reply, from an
// empty cluster on, invariants 0 to 6 are checked, without acknowledgements and record bytes. Once
// turns are missing, or a reply shows a write that no journal has, only 5 is checked; also 1 for
// settled objects and 4, if the object was written after the last such turn. So few objects can be
// judged if a busy process's journal is left out. A write without a definite reply counts as landed
// once a later reply shows it.
//
// The guard (core/guard) also judges each auditor's jobs. It needs only the turns of the job itself.
//
// After a violation or an objection, a replay tries up to 24 seeds from the start of that job. It saves the first
// run that repeats the failure as a record.
//
// --key lists the turns that read or write an object or a row, with their time, step and outcome. Part
// of a key will do, with or without the leading zeros of its numbers. Given an object's whole key, the
// list includes its intent, the refs that were written or read with its name, and the markers that
// watch it. Steps are named up to the first divergence.
//
// # Continuing in the simulator
//
// With several journals, --from is a turn of the first, and all stars and auditors start again there,
// as after a crash.
//
// The simulator knows only what the journal read or wrote up to that turn:
//
//   - A row has the revision at which it was last seen. Unseen rows are absent.
//   - An object whose footer was seen has that footer, and synthetic bytes with matching checksums.
//   - Reads of any other object return Unknown, on which no machine acts.
//   - A write whose result was never observed has not landed. A transaction without an answer has
//     landed whole if a read shows a part of it.
//   - The backups count as up to date, so no delete waits for them.
//
// Which invariants are checked therefore depends on the journal:
//
//   - the journal of one process: 1 (for settled objects whose watchers are known), 4 (nothing is
//     deleted that a known live ref names, or before its grace), 5, 6, 7, and the contract.
//   - --whole: every process of the cluster wrote to these journals, from an empty cluster on
//     (nova demo, nova dev) → 1, 2 and 3 too. It is refused if anything is missing up to there: older
//     segments, a hole, damage, a gap, the end of a process that was killed; or if the starting state
//     already violates one of them, which means that the journal is incomplete.
//
// Such a run cannot check that work drains (invariant 8), or check earlier acknowledgements that are
// not yet in rows. It sees other processes only through what was read. A pass is therefore weaker
// evidence than a violation.
package replay
