// Package record is a run as data: every choice that was made in it, named by what it was
// about.
//
//	Run      runs a seed, and makes its record
//	Replay   runs a record again: from its tape, and else by identity
//	Repeat   runs a record by identity
//
// The recorder listens to whoever decides (sim.Choices) and writes down what was decided.
// The player decides what the record says. While the code is that which made the record,
// the run is the same to the byte; once the code has changed, Fit says how far the record
// still fits.
//
// # The header
//
// This record is shrunk, and its dials are abbreviated:
//
//	nova-record 3
//	seed 3
//	plan cut-upload=150000 restart-never=120000 lost-reply=5000 slow=2500 pause=500 lease-lost=4000
//	planted trim-cursor-without-a-compare
//	commit -
//	go go1.27.5
//	effects 0
//	instant false
//	sum 91b40fb099caecf8
//	breach law=5 "chain/star-1/0000000000000001/trim: trimmed fell"
//	dials {"ReadGrace":2400,"PlanTTL":1200, … ,"FarAhead":34560000000}
//	options {"Leases":true}
//	world repeat-complete=ok late-parts=false
//	actor star-1 star class=1
//	actor auditor-0 auditor class=0
//	actor auditor-1 blind class=0
//	choices 8
//	1800 ask 4 create bucket=b0 name=n1
//	2791 ask 5 open star=star-1 stream=client-4
//	4747 ask 12 append star=star-1 chunk=client-4:4:9:-45:-26:6
//	6050 start auditor-0/2 number=11
//	6350 ask 23 append star=star-1 chunk=client-4:3:17:-71:-57:14
//	8514 calm
//	11912 land auditor-1/1 5.0 txn chain/star-1/0000000000000001/trim ~1 reply
//	11912 end
//	end a57ccc93
//
// The lines before the choices are:
//
//   - nova-record: the format version; a build refuses any other.
//   - seed, plan, effects, instant: the run's inputs (effects 0: chosen by the seed); the plan has the
//     fault targets as at=, and the tour as tour=.
//   - planted: the mutant under test, if any.
//   - commit, go: the source and Go versions. The commit is the build's stamp or else the checkout's,
//     with + if modified, or - outside a checkout. A replay says that the build differs if either does, or if
//     the run does.
//   - sum: the run's fingerprint.
//   - breach: the violation, if any, and its time.
//   - dials, world: the cluster's settings; the stores' dialect.
//   - options: what happens besides the faults, such as the loss of etcd (sim/options.go). A record
//     without this line derives them from its dials.
//   - origin: only in a record from journals: the machines, rows and objects with which the run begins.
//     The second word is the stream or chain that a line belongs to.
//   - actor: one line for each.
//   - choices: how many follow.
//   - tape: after the choices, of a record that was not shrunk: the raw choices, packed.
//   - end: the checksum (CRC-32C) of everything before it; a truncated or altered file is refused.
//
// # The choices
//
// A choice begins with its time, in milliseconds since the start of the run. Client requests are
// written out: a chunk is stream:records:bytes:oldest:newest:blob, and a stream is named after the
// client that created it.
//
// An effect is identified by its process (auditor-1/1: the actor and which of its starts), path, kind,
// key and occurrence (~1: the first match, ignoring numbers in the key). With * as the path, a fault
// applies to the actor's first effect of that kind and key at or after that time.
//
//   - land: the effect lands. fault=cut-after args=…: a fault is injected instead; early: the store
//     admitted it as early as possible; reply: it is answered at once.
//   - reply, hold: its reply is delivered; or is held for a stalled process.
//   - slow ms=, nudge ms=: how long it is in flight; how soon a wait ends.
//   - in-flight becomes=: its fate after a crash: 0 it is dropped, 1 it lands, 2 it lands later.
//   - left: it stayed pending for the life of its process.
//   - start, back after=, stop, delete: a process's number and skew; its restart; a star that is cut at
//     the end; a client that deletes what a dead star led.
//   - calm, end: faults stop; the run ended.
//
// # Replay by identity
//
// Lines are followed in order, and each effect waits for its line. A line whose effect is not pending
// is skipped, but still applies if the effect appears later. An effect without a line runs at once and
// without faults, preferring the process that ran last, then the oldest. Unless the run is identical,
// the output gives the number of unmatched choices and the first of them.
package record
