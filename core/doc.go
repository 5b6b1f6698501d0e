// Package core is the engine of Nova: pure step machines, and the operations that
// they ask for.
//
// A duty, a protocol and a whole process are each a machine: a plain struct with a
// method Step, which is one switch over the machine's step. A turn brings the time
// and at most one event: the reply to an effect. The machine answers with a set of
// effects: operations that its host must perform. A machine does no I/O, reads no
// clock and starts nothing. It sends an effect and takes the reply with a Call:
//
//	r, ok := m.call.Await(t, Get(key))
//	if !ok {
//		return false // the effect is sent, or still in flight
//	}
//
// A host runs a machine until Step returns true:
//
//	x.Now = clock()
//	done := m.Step(x.Start())
//	for !done {
//		perform(x.Out)
//		path, reply := await() // of any effect that is in flight
//		x.Now = clock()
//		done = m.Step(x.Deliver(path, reply))
//	}
//
// There are two hosts: a driver over a real object store and a real etcd, and a
// simulator that cuts machines at every effect.
//
// # Contracts
//
// For the machines:
//
//   - State is plain values: no pointer, map, func, chan or interface. So code
//     outside the core can clone, compare, hash and print a machine; a test checks
//     every machine's type. Machines inside a machine are embedded by value.
//   - Payload slices and strings never change once they are set: replace them, or
//     extend them with s[:n:n]. Only Group and Results own slices that change.
//   - The switch tells the turn its step: switch core.AtStep(&t, d.step). Crash points
//     have the names of the steps (package faults/boundaries).
//   - The effects of one turn have no order. To order two effects, await the first.
//     A crash may let any of the effects in flight land, and not the others.
//   - The identity of an effect is its path. At most one effect is in flight at a
//     path. Machines that run side by side are stepped with Turn.Branch.
//   - A machine is finished only when none of its effects is in flight. It never
//     drops a group or another branch before.
//   - Results are stored by index, not by arrival.
//   - A crash drops the machine's value. No code runs that a crash would skip.
//   - A machine that has used up another sets it to its zero value: equal states
//     merge in a search, and prints stay readable.
//   - A named constant of Dials bounds everything. Whatever can be long is read in
//     pages.
//   - A machine that gives up although no effect has failed says why, with Turn.Explain.
//   - A machine never deletes, resolves or condemns on Unknown.
//   - A fix is unconditional, and only the stored format selects old behaviour. A dial
//     is a time, a size or a threshold.
//
// For the hosts:
//
//   - Every effect gets exactly one event, whatever happened to the request.
//   - Unknown is an outcome: the effect may have landed, may never land, or may land
//     later, even after a restart of the process. An object store admits no mutation
//     after its NotAfter. One that lands more than Dials.Service later is a straggler,
//     which the machines survive. An auditor removes it if Dials.LateSweep is set.
//   - The Create of a slot or a fence may be sent several times. After OK a copy may
//     still land, and Exists may be the work of a copy.
//   - Absent, Exists, Conflict, OutOfRange and Refused need a definite answer. Each
//     means that the operation did not take effect and never will. After NoSpace the
//     transaction may have been applied.
//   - A store that an operator has retired is not asked: the answer is RetiredReply.
//   - One effect names one key. A host may gather effects into larger requests, but
//     answers each effect on its own.
//   - The Reply that Await returns is valid during the turn only.
//   - Turn.Now is the process's own clock. Other processes' clocks may differ.
package core
