// Package journal records the machines of a process in production: what each machine
// is told, and which effects it emits. A journal is a directory of segments
// journal-<seq>.nvj, in the form of package transcript. "nova sim replay" steps the
// same machines through the journal again.
//
// The journal never blocks a machine and never fails it. Turns go into a buffer in
// memory, and one goroutine writes the buffer to the disk. When the buffer is full or
// the disk fails, turns are dropped, and counted in the journal as a gap. When the
// journal would outgrow its size, the oldest segment is deleted; therefore each segment
// holds the state of every machine that has a turn in it.
//
// A power cut loses the last second at most, and a killed process a few hundredths of
// a second. The last turn of a machine that panics is on the disk before the process
// ends.
//
// A journal holds no record data. Chunk bytes never enter the machines, and where an object's tail is
// read for its footer, everything before the footer is written as zeros.
//
// A new root machine needs a role in package transcript before it can be recorded.
//
// # Rejected alternatives
//
// These belong to decision 0050.
//
//   - If a machine were recorded only from its start, a replay would need every segment since.
//   - A record of the requests at the stores would not show what a machine was told before it
//     went wrong, and it would hold the bytes of records.
//   - A copy of the metastore at each start would let a replay check more invariants, but each
//     start would have to read the whole cluster.
package journal
