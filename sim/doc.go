// Package sim runs a whole cluster in one goroutine, and lets faults strike it: processes are cut,
// replies are lost, stores go down, clocks jump. Laws judge every change. The processes are the
// machines of package core, as production runs them. Only the object stores and the metastore are
// models (package world).
//
//	go test ./sim -seed 17 -v      makes one run, and prints what happened
//	go test ./sim -seeds 0..1000   makes a thousand runs
//
// Both shrink their first failure, and print its story. Shrinking ends after 4 million effects and not after
// some time, so the story is the same on every machine. With -seed, -lines 2000 also prints the end of the log.
// Without a seed, go test runs all tests of the package, which write at most 16 MiB of replay files.
//
// docs/internals/simulator.md is the introduction. example_test.go shows how another module runs machines of
// its own in the simulator.
//
// # A run
//
// A run is a function of its seed. The seed gives the plan of faults, and a tape: the list of all
// other choices. A choice is which effect moves next, what a client asks for, how much time passes.
// Config replaces any of this. So a run can be made again from its plan and its tape alone.
//
// A scene starts the actors: stars, auditors, clients. Each start of an actor is a process. A
// process has a root machine, a clock of its own, and a session with the metastore. If the process
// is cut, its actor may start another.
//
// # An effect
//
// In each turn, a machine sends effects: operations on a store, on the metastore, or on its own
// host. An effect moves twice, and other effects may move in between. First it lands: the world
// changes, and the laws judge the change. Then its reply is delivered: the machine takes a turn,
// and sends more effects.
//
// Time stands still while an effect can move, but for a few milliseconds now and then. If none can
// move, time goes on to the next timer.
//
// # The three phases
//
//	faulty   clients make requests, and faults strike, until Config.Effects replies were delivered
//	healed   nobody asks for anything, auditors crash a few more times, and all work must end within a
//	         bounded time
//	still    nothing changes any more, but for the markers that always stand, called clocks: each
//	         is replaced when it is ripe
//
// If no record is acknowledged by the end of the faulty phase, faults are suspended until some are, and
// the phase goes on. Most runs with faults end it with a lull: requests and faults become rare, except for
// faults of the duties that delete, until a reap has deleted an object.
//
// # Where a fault strikes
//
// Mostly by chance: the plan has a rate for each kind of fault. But some mistakes show only if the
// fault strikes at one place in the source. For them the core has crash points. A boundary is a
// step of a machine and a kind of operation that is sent there. A crash point is a boundary and a
// role, for one machine runs in many duties. A cut comes on one of three sides: before the effect,
// after it, or silently, without its reply.
//
//	aim           tells a run to strike at a boundary, or at a row of the crash table
//	tour          lets a run strike at its share of all crash points
//	mark          a note that a machine counts (core.Note): a cut may follow the turn
//	crash table   the cuts that the specification lists, and why each does no harm
//
// "nova help sim run" says how to name a target, and which faults it can have.
//
// # The crash table
//
// faults.Table says of each row why the crash does no harm. In the names of the rows, to arm a marker is to write
// it, and to resolve it is to remove it. To commit is to write the ref of a new object, and to kill a ref is to drop
// it. Three rows need more explanation:
//
//   - lost-race: two auditors can attempt the same rewrite at once. They then share one intent, and compute the
//     same key. The store accepts only the first write. If the winner has copied fewer records than the loser had
//     planned, the rest stay in their slots for a later rewrite.
//   - armed-before-kill: the specification schedules the reap-check first, and drops the ref afterwards. Nova does
//     both in one transaction, so no crash can fall between them. The row counts the two nearest cases: a crash
//     just before that transaction, and one during a reap-check that finds a live chunk.
//   - unconfirmed-probe: the crash falls between the two probes of a reap-check. The marker that schedules the
//     second probe is called confirmed, although the confirmation is still to come.
//
// # Records and excuses
//
// Every fault that changes something leaves a FaultRecord: the keys that it touched, the processes
// that saw it, and until when it acts. Where a judge accepts what would be wrong without a fault, it
// cites such a record for an Excuse, and the run counts that. A failure that a process was told of, such
// as a lost race, is a cause by itself and needs no excuse.
//
// # What a seed draws
//
// The seed determines the dials, the options (sim/options.go), the stores' dialects, the actors, the
// workload and the fault plan. Half of the runs have everything on that production has. In the others,
// backups and each tuning threshold may be off. Every run with backups, two in three, has the gate's
// handover. One run in thirty has production's dials, and ends with its faults.
// TestSeedsDrawEveryInput fails if no seed sets some field of a machine's input.
// In every third run, each concurrency limit and page size is either one or its production value.
// Workloads (sim/clients/profile.go) include many small streams, a few large ones, gradually expiring
// records and bursts of deletions. Request fields also take their edge values (empty, zero, greatest,
// beyond the tail, malformed), and any record of a batch can be a command.
//
// Limits without a dial, such as the longest read plan, a page of a listing or a part of a backup,
// shrink with the page size (Dials.Limit). Names of streams, basins and stars begin with one another.
// make unreached lists the statements of core/ that no seed executes; make sim fails if one of them
// deletes, skips or acknowledges (internal/unreached).
//
// In a third of the runs with faults, stores lose or damage replicas, whole slots and settled objects,
// also slots that are not absorbed yet, and around a restore. Some slots stay lost or damaged, and an
// operator accepts their loss: exactly their records are written off.
//
// Settled objects and single chunks also stay lost or damaged, and so do outputs that the store has
// copied or that are adopted. No ref may come to name such an output (invariant 2). A scrub must record exactly
// the chunks without an intact copy (3). Before anything is accepted, every batch without a harmed slot
// must be rewritten, and its slots deleted (8).
//
// Markers are dated years ahead. The sweeps of a decommission meet slots that came back, and a foreign
// object that must stay.
//
// In the faulty phase, processes crash before, during and after effects, or stall. Replies are lost,
// requests land late, sessions expire, and rows temporarily fail to decode. Stores and the metastore
// become unavailable, slow or full. Clocks are skewed, jump, or run years ahead; only an auditor's
// clock exceeds the allowed skew, because only auditors check theirs. Every third delay, pause and
// window is just under the contract's limit.
//
// In one run in twelve, any create may land after many request lifetimes, also those of backups, the change
// log and restores. Half of these runs refuse no create for its expiry (straggler.go).
//
// In the healed phase, all due work must drain within a bound derived from the dials and the number of
// lost objects. If backups have missed their deadline meanwhile, the deadline is raised once and the
// bound begins again. In some runs the metastore stays full at first. Dead objects must still be
// deleted, since nothing else frees space. In some runs, stars stay up through the last two phases. In others,
// every request stays slow until the work has drained, and the bound is wider (slowness.go).
//
// Each kind of outage in the fault plan (a store down, the metastore down or full) is also held over
// one duty: it begins as that duty works on a marker, and twice more as soon as the duty works again.
//
// The runs with backups also aim at the states that processes soon leave (coincidences.go). They hold an
// effect up while a client makes a request about its stream or its star, or let a second fault follow a failure.
//
// Two runs in three also have a tour (faults/tour.go), which targets a twelfth of all crash points. It
// injects a different fault the first, second, fourth and eighth time that a process passes each.
// Twelve consecutive tours cover every crash point. Each tour also cuts at every row of the crash table.
//
// Two in five of the runs that may lose the metastore have one bucket, and so has one in five of the others. The
// rest have three buckets of each class.
//
// # The checks
//
// Besides the invariants of core/law and package checks, these judge a run:
//
//   - The reference model (internal/oracle) is a stream without faults. Every answer and row is compared with it.
//   - Rules (internal/restores/rules.go, package checks) judge a decision where it is made: the floor, a prune, the
//     lease, a handover, a new chain's stores, and the absorb.
//   - internal/lateness judges each pass of an auditor that meets no fault: how long it sleeps, which markers it
//     leaves, and what it keeps waiting. It also judges when a teardown begins a round of rewrites.
//   - A trial (internal/trials) runs one machine on a damaged copy of the cluster, and demands the exact verdict.
//   - The scrub (internal/scrubs) reads the run's rows and objects between their changes. It writes rows of its own,
//     so it changes no run. In half of the runs it also sees objects that are lost, damaged or leaked.
//   - The erasure time (internal/erasures) is kept beside the run in the same way, and compared with the footer of
//     every object.
//   - The guard (core/guard) judges each write and delete of an auditor. An objection fails the run.
//
// # What runs do not check
//
// A passing run says nothing about the following:
//
//   - Backups in bounded models and scripts. Those have no gate, change log, floor, late sweep or poll of damage/.
//   - What follows from a report of the scrub. The run's auditors do not see the scrub's rows. Host seeds run both
//     together.
//   - A restore after the loss of a settled object was accepted. Seeds that lose the metastore accept a loss only
//     after the restore.
//   - A star whose clock is ahead by more than the skew. Only a recovery, in a copy of the buckets, meets the dates
//     of such a star.
//   - The loss of a slot together with the only proof that it existed, in a running cluster. Trials check where a
//     settlement then sets the cut, and what it reports.
//   - Which damaged answer has caused a failure. An answer that is damaged on its way excuses the job that got it,
//     and all requests that its process has open. So does a lost or damaged object. After a damaged answer, a star
//     may also give up the streams that it opens, until it first writes to a new epoch. The records that a read
//     returns are always compared.
//   - Which deletion has left an open undecided. Any deletion or decommission of the run explains it, since either
//     may remove rows during a settlement.
//   - The exact cause of a retryable error in a host seed (scenarios/host/reach.go).
//   - The exact tail that an open returns while appends are in flight, or after a deletion. The API does not show it.
//   - That all work of a bounded model ends, beyond the model's horizon.
//   - Repeated work, beyond the rules of the reference model.
//   - How long a job takes, and how soon a read, a deletion or several chains together cause a rewrite.
//
// # Determinism
//
// A seed's log is the same to the byte in every process, whatever the number of processors, with and
// without the race detector. sim.TestSeedsAreOneEverywhere runs a sample twice in one process and in
// children with GOMAXPROCS 1 and 4 and shows the first line that differs.
//
// # Where to read
//
// In this order:
//
//	sim.go           what a run is given, and what it holds
//	phases.go        the three phases
//	process.go, session.go   how a process starts, takes its turns, and ends
//	effect.go, move.go       how an effect is sent, lands, and brings its reply
//	choices.go       what is left open in a run, and how a tape decides it; faultchoices.go: the faults
//	strike.go        what each fault does; delay.go, damage.go, clock.go: some of them in detail
//	faultrecords.go, excuses.go   what each fault leaves behind, and what judges accept because of it
//	gate.go, restores.go     what a run with backups adds to a process, and which runs have them
//	aim.go, crashpoint.go    faults at one place, and the count of what was cut where
//	latefaults.go            the lull, and crashes while work drains
//	themes.go, pairs.go      runs that keep one feature busy; faults that are aimed at other troubles
//	coincidences.go          requests and second faults that are aimed at passing states
//	request.go       what clients ask for, as data
//	guard.go         the guard of production, as a second judge of the auditors
//	laws.go, count.go, report.go       what comes of a run
//	log.go           what happened, as text and as data; describe.go: values in messages
//
// This package knows no star and no client of Nova. Around it:
//
//	world      the models of the object stores and of the metastore
//	clients    stars, auditors, clients and operators: the scene Nova
//	checks     the laws of a run (docs/internals/simulator.md), and the ledger of what clients were told
//	record     a run as data: written, read and replayed
//	coverage   what many runs have reached, and what they should have
//	shrink, story, html   a record made short, told as a story, and shown
//	explore    small worlds, of which every state is visited
//	replay     a journal of production, replayed and continued
//	internal/oracle     compares answers and rows with the reference model of a stream
//	internal/restores   the gates, backups and restores of the scene Nova
//	internal/scrubs     runs the auditors' scrub beside a run, and judges its reports
//	internal/trials     runs single machines on harmed copies of a run's world
package sim
