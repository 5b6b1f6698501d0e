// Package story explains a breach in a few lines. Of all events of a run it picks those that
// matter to the objects and rows that the breach names. An Overview tells any run as a whole,
// and Totals many runs.
//
// A story is told from one job (cause.go). Only a job to which the guard has objected is called guilty. Else
// it is the job at which the violation shows, in the run or in a trial, or the last to work on the subject.
//
// A summary has at most 20 lines and 12 events. It includes an event that
//
//   - writes the object, or row, that the violation names, or a ref that names it, or a marker or
//     intent that watches it;
//   - is the write to which the guard objects, or at which the violation shows;
//   - is one of four reads that the same job made before it, and that failed, concern the object or
//     brought a row that the write compares;
//   - is one of three earlier writes that the job has read;
//   - is a fault that has hit the job or the object, or one of the few in a shrunk record.
//
// Keys have their numbers in decimal. Beyond 12, the events least related to the object
// are dropped. The steps and mutations of the job follow the summary, the last 40 at most. If they
// end with a transaction, all its compares and writes are shown, with the new and the old values. A
// job is one marker's duty, the markers of one chain in a page, or what a branch of another process
// did since it last waited.
//
// If a job in the story has given up, the story says in which step, and why: by the reason that the job has given
// (core.Turn.Explain), or by its last effect that has failed (giveup.go).
//
// The story of a trial also lists what its machines have read. That of a panic has only the callers, and the
// job whose turn has panicked (panic.go).
//
// go test ./faults/mutants -run TestPlantedAreKilled -stories checks for every mutant that the story
// ends with the violating write in the log. Without the flag it checks a sample.
package story
