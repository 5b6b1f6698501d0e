// Package oracle compares a simulated cluster with the reference model (nova/internal/model).
//
// A chunk enters the model when its slot is committed, whether or not a client hears of it. The
// model then says what the slot's footer, the rows, each answer and each read must be. An answer
// may show any state between the request and the answer, and a refusal needs a cause in that time.
//
//	oracle.go     feeds the model, and remembers what rows have said
//	rows.go       footers, refs and writer records
//	star.go       answers of stars; append.go: those to appends
//	replicas.go   how many replicas and unabsorbed slots a star has
//	claims.go     leadership, and notices
//	verbs.go      create, trim, policy and delete; settings.go: what a policy changes; read.go: reads
//	seek.go       seeks by time; basin.go: the deletion of a basin; empty.go: delete-on-empty
//	end.go        the end of a stream, found without its leader
//	operator.go   decommission, unpark, and the acceptance of a loss
//	compares.go   the compares of every transaction
//	jobs.go       failures without cause, and futile requests; shards.go: shared shards
//	resolved.go   what is true when a marker goes; passes.go: when a pass ends
//	versions.go   the versions of notices that stars remember
//	events.go     what machines count for their operators
//	harm.go       what a lost or damaged object excuses
//	restore.go    a metastore that is back after a loss
//
// # What is compared
//
// The numbers are those of the invariants.
//
//   - a committed slot: The model accepts each chunk, at the same sequence numbers and timestamps (0,
//     3, 5).
//   - refs and writer records, at every write: Each field equals what the footers that it summarises
//     say (0, 2).
//   - acknowledgements, tails and opens: They equal the model's. An open with appends in flight is only
//     bounded (0, 3).
//   - refusals: The model gives the same refusal, or the run had a cause for it. A refused chunk is
//     never committed. A star that tells the tail or the token has read its chain's head since the
//     request, and the stream was live during it (0, 3).
//   - requests to a live star: Each is answered, once (0, 8).
//   - create, trim, policy, delete: The stream's rows said so during the request (0).
//   - reads: The plan has the model's chunks up to the limit, no more and no fewer, and their bytes
//     arrive (2, 3, 4).
//   - the end of a stream, found without its leader: It is at or above all that was committed before
//     the request, and not above what is committed. Its extents are the model's chunks. Only a lost or
//     damaged slot that the search has met excuses a shorter end, and never one below what the rows
//     prove committed (3, 4).
//   - operators' commands: They change only what the order names, and report what they did (0, 3).
//
// Retries hide some mistakes, and others do harm only in a rare race. So the oracle also checks how
// machines work:
//
//   - A transaction compares each row that it changes, and the descriptor, lease or head under which it
//     writes (invariant 5). sim/internal/oracle/compares.go has the exceptions.
//   - A stream leaves only a chain that is swept, and a deleted stream has no tail (3). Each change of a
//     descriptor has a notice (5).
//   - A reap-check confirms only a dead object (4).
//   - A marker fails only with a cause, counts the failure, waits for its backoff, and says why it is
//     parked (8).
//   - No machine repeats a request whose answer it knows, and auditors that know of each other share no
//     shard (8).
//   - An event that reports a write is counted only when that write has succeeded (0).
//   - After a page, a drain scans no further ahead than its next poll (8).
//   - After each turn of a star, the notice version that it remembers for a deleted stream is older
//     than the deletion (3).
//
// Every run compares findings with what the stores have answered (2):
//
//   - Damage is recorded only after a bad answer from each accused store, and not before format 3.
//   - A duty that finds a live object absent leaves a row or a marker.
//   - A process commits an output only if it has checked all its bytes.
//   - A trim-check begins to delete a range of slots only under a floor that covers their cursor.
//
// # Duties
//
// A duty is judged as it resolves its marker (the first sentence), and as it ends a pass without a
// failure (the second). This is invariant 8, unless noted.
//
//   - settle: The chain is settled. The chain is swept, or was the newest open epoch of a live star.
//   - settle rewrite: No ref names live records in the batch's slots (2, at every change). The same.
//   - trim-check: Every slot that was rewritten as the pass began is deleted. Slots whose grace was
//     over are deleted, and a new grace covers all that were rewritten.
//   - reap-check: A confirmed, dead object is deleted. A dead object is confirmed, unless its footer is
//     damaged and a ref still names it.
//   - GC rewrite: The object has no live records, and gets a reap-check. The same.
//   - orphan: It has looked twice, a read grace apart (1). It has not repeated the first look.
//   - teardown: No ref, watermark or writer record is left; after the final walk, no tombstone. It
//     waits only if a batch marker closes the gate.
//   - retention: After a trim, no span row has trimmed chunks. All that had expired as the pass began
//     is trimmed.
package oracle

import (
	"slices"
	"strings"

	"nova/core"
	"nova/core/format"
	"nova/core/keys"
	"nova/core/law"
	"nova/core/serve"
	"nova/internal/model"
	"nova/sim"
	"nova/sim/checks"
	"nova/sim/world"
)

// Oracle judges one run. Nothing depends on the order of its maps.
type Oracle struct {
	sim    *sim.Sim
	judge  *checks.Judge
	ledger *checks.Ledger

	streams  map[uint64]*stream
	chunks   map[uint64]*chunk // by blob
	procs    map[*sim.Proc]*process
	checked  map[format.Entry]uint64 // entries that were compared with their footer, and their stream
	replicas map[law.Loss]int        // that were written of each slot
	accepted map[law.Loss]bool
	holes    map[law.Loss]bool // those of them that were not absorbed

	holders       map[shardView]*sim.Proc
	sharedIntents bool // two attempts have worked under one intent
	deletedEmpty  bool // some stream was deleted as empty

	tombstones []tombstone

	turn    delivery
	changes uint64                // how often the world has changed
	past    map[string][]oldValue // of the rows on which answers depend
}

// stream is the model of one stream.
type stream struct {
	model.Stream
	chunks []*chunk // one for each entry
	freed  uint64   // the last watermark that a command has set
	told   int      // entries of which some client has heard
	newest core.Ms  // the latest record time that a client has given
}

// process is what the oracle knows of one process.
type process struct {
	failures int           // replies that failed, or lost a race
	peers    string        // the auditors that it saw registered beside itself
	jobs     [][]*job      // by branch and lane
	call     *Call         // of a client
	passes   map[lane]pass // of an auditor
	retries  map[retry]int // indefinite replies since it last waited
	star
	operator
	settings *serve.Spec // what a configuring client asks for
	trim     *law.Ask    // what a trimming client asks for
}

// oldValue is what a row held until a change; "": it was absent.
type oldValue struct {
	until uint64
	val   string
}

// New returns an oracle that observes what a judge sees.
func New(s *sim.Sim, j *checks.Judge, l *checks.Ledger) *Oracle {
	o := &Oracle{sim: s, judge: j, ledger: l, streams: map[uint64]*stream{}, chunks: map[uint64]*chunk{}, accepted: map[law.Loss]bool{}, holes: map[law.Loss]bool{}}
	o.replicas = map[law.Loss]int{}
	o.forgetRows()
	j.Observe(checks.Observer{Sent: o.sent, Replied: o.replied, Noted: o.noted, Changed: o.changed, Committed: o.committed})
	return o
}

// forgetRows drops what the oracle knows of one metastore, and of the processes that use it.
func (o *Oracle) forgetRows() {
	o.procs, o.holders = map[*sim.Proc]*process{}, map[shardView]*sim.Proc{}
	o.tombstones = nil
	o.checked, o.past = map[format.Entry]uint64{}, map[string][]oldValue{}
}

// entryOf returns the value of a key, which it makes if there is none.
func entryOf[K comparable, V any](m map[K]*V, key K) *V {
	v := m[key]
	if v == nil {
		v = new(V)
		m[key] = v
	}
	return v
}

func (o *Oracle) stream(id uint64) *stream     { return entryOf(o.streams, id) }
func (o *Oracle) process(p *sim.Proc) *process { return entryOf(o.procs, p) }

// sent judges an effect. It lets a client's trim count as asked for once it is sent, if the model allows it.
func (o *Oracle) sent(e *sim.Effect) {
	if e.Op.Kind == core.KGet && strings.HasSuffix(e.Op.Key, keys.PartHead) {
		o.process(e.Proc).headReads++
	}
	o.notePass(e)
	if o.checkRequest(e); e.Op.Kind != core.KTxn {
		return
	}
	o.noteRelease(e)
	if ask := o.process(e.Proc).trim; ask != nil && ask.Trim <= o.stream(ask.Stream).Tail().Next {
		o.judge.Asked(*ask)
	}
}

func (o *Oracle) replied(e *sim.Effect, r *core.Reply) {
	o.noteReply(e, r)
	o.noteHarm(e)
	o.noteFooter(e, r)
	o.checkShards(e, r)
	if r.Outcome != core.OK && r.Outcome != core.Absent && e.Path.Branch(0) == claimsBranch {
		o.process(e.Proc).claimFailedAt = o.changes
	}
	if e.Op.Kind == core.KReadTail && r.Outcome != core.OK && e.Path.Branch(0) >= firstSlotBranch {
		o.process(e.Proc).blindAt = o.changes
	}
	if r.Outcome == core.Conflict && o.process(e.Proc).call != nil {
		o.process(e.Proc).call.checkConflict(&e.Op)
	}
	switch {
	case r.Outcome != core.OK && r.Outcome != core.Absent:
		o.process(e.Proc).failures++
	case e.Op.Kind == core.KGet && strings.HasPrefix(e.Op.Key, "lease/settle/") && !strings.HasPrefix(r.Val, e.Proc.Env.Process+"/"): // A settler has lost its claim.
		o.process(e.Proc).failures++
		o.job(e).failed = true
	case e.Op.Mutates():
		o.process(e.Proc).countWrite(&e.Op)
	}
}

func (o *Oracle) changed(cs []world.Change) {
	o.changes++
	for i := range cs {
		c := &cs[i]
		if c.Kind == world.ObjectPut {
			o.noteReplica(c)
		}
		if c.Kind != world.RowPut && c.Kind != world.RowDel {
			continue
		}
		kind, _, _ := strings.Cut(c.Key, "/")
		switch kind {
		case "stream", "trim", "writer", "lease", "name", "star", "mint", "counter", "notice", "basin", "chain":
			o.past[c.Key] = append(o.past[c.Key], oldValue{o.changes, c.Was})
		}
		switch {
		case kind == "park" || kind == "due":
			o.sharedIntents = o.sharedIntents || strings.HasPrefix(c.Key, "due/orphan/") && decoded(c.Val, format.DecodeIntent).Shared
			o.checkOperatorWrite(c)
			o.checkTrimResolved(c)
		case kind == "basin" && c.Kind == world.RowDel:
			o.checkBasinGone(c)
		case c.Kind == world.RowDel:
		case kind == "name":
			o.checkNewName(c)
		case kind == "ref":
			o.checkRef(c)
		case kind == "trim" && slices.Contains(absorbers, o.landingRole()):
			id, _ := keys.ParseTrim(c.Key)
			o.stream(id).freed = number(c.Val)
		case kind == "writer":
			o.checkWriter(c)
		case kind == "stream" && descriptor(c.Val).Deleted:
			id, _ := keys.ParseStream(c.Key)
			o.checkDeletedAsEmpty(id)
			o.stream(id).Delete()
			o.noteTombstone(id)
		case kind == "stream":
			o.checkSettings(c)
		}
	}
	if e := o.sim.LandingEffect(); e != nil && e.Op.Kind == core.KTxn {
		o.checkCompares(e, cs)
		if isAuditor(e.Proc) && e.Path.Len() == 2 {
			o.checkMarkers(e, cs)
			o.checkResolution(e, cs)
		}
	}
}

// Call is the time from a request until now.
type Call struct {
	*Oracle
	proc     *sim.Proc
	began    uint64 // the number of changes before the request
	failures int
	seen     int // the process's sightings of faults before the request
}

// Begin notes that a process gets a request.
func (o *Oracle) Begin(p *sim.Proc) Call {
	c := Call{o, p, o.changes, o.process(p).failures, p.Sightings()}
	if strings.HasPrefix(p.Name, "client") {
		o.process(p).call = new(c)
	}
	return c
}

// IsJudged reports whether the metastore that answers the call is still the cluster's.
func (c *Call) IsJudged() bool { return !c.proc.IsOld() }

// metFailure reports whether an effect of the process failed or lost a race during the call.
func (c *Call) metFailure() bool { return c.process(c.proc).failures > c.failures }

// ever reports whether a row's value met a condition at some time of the call.
func (c *Call) ever(key string, holds func(val string) bool) bool {
	past := c.past[key]
	for i := len(past) - 1; i >= 0 && past[i].until > c.began; i-- {
		if holds(past[i].val) {
			return true
		}
	}
	return holds(c.row(key).Val)
}

// wrong reports that the process has answered what the model does not allow.
func (c *Call) wrong(l law.Law, format string, args ...any) {
	c.sim.BreakLaw(l, c.proc.Name+": "+format, args...)
}

func (o *Oracle) row(key string) core.Row {
	r, _ := o.sim.World.Meta.Lookup(key)
	return r
}

func isAbsent(val string) bool  { return val == "" }
func isPresent(val string) bool { return val != "" }

// decoded returns the value of a row, or the zero value if the row is absent. A row that does not
// decode is reported by package law.
func decoded[T any](val string, decode func(string) (T, error)) (v T) {
	if val != "" {
		v, _ = decode(val)
	}
	return v
}

func descriptor(val string) format.Stream { return decoded(val, format.DecodeStream) }
func writer(val string) format.Writer     { return decoded(val, format.DecodeWriter) }
func number(val string) uint64            { return decoded(val, format.DecodeNumber) }

// landingRole returns the role of the process whose write is being judged, or "".
func (o *Oracle) landingRole() string {
	if e := o.sim.LandingEffect(); e != nil {
		return e.Proc.Role(e.Path)
	}
	return ""
}
