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
//	claims.go     leadership without leases, and notices
//	verbs.go      create, trim, policy and delete; read.go: reads
//	seek.go       seeks by time; basin.go: the deletion of a basin; empty.go: delete-on-empty
//	end.go        the end of a stream, found without its leader
//	operator.go   decommission, unpark, and the acceptance of a loss
//	compares.go   the compares of every transaction
//	jobs.go       failures without cause, and futile requests; shards.go: shared shards
//	resolved.go   what is true when a marker goes; passes.go: when a pass ends
//	versions.go   the versions of notices that stars remember
//	events.go     what machines count for their operators
//	restore.go    a metastore that is back after a loss
package oracle

import (
	"slices"
	"strings"

	"nova/core"
	"nova/core/format"
	"nova/core/keys"
	"nova/core/law"
	"nova/faults"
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
	failures   int           // replies that failed, or lost a race
	peers      string        // the auditors that it saw registered beside itself
	jobs       [][]*job      // by branch and lane
	call       *Call         // of a client
	passes     map[lane]pass // of an auditor
	retries    map[retry]int // indefinite replies since it last waited
	unreadSlot bool          // a store has not said what it holds at a slot's key
	star
	operator
	trim *law.Ask // what a trimming client asks for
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
	o.noteFooter(e, r)
	o.checkShards(e, r)
	o.noteLeaseGone(e, r)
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
	damage   int64
}

// Begin notes that a process gets a request.
func (o *Oracle) Begin(p *sim.Proc) Call {
	c := Call{o, p, o.changes, o.process(p).failures, o.damagedReads()}
	if strings.HasPrefix(p.Name, "client") {
		o.process(p).call = new(c)
	}
	return c
}

// IsJudged reports whether the metastore that answers the call is still the cluster's.
func (c *Call) IsJudged() bool { return !c.proc.IsOld() }

func (o *Oracle) damagedReads() int64 {
	return o.sim.Count.Faults[faults.DamagedRow] + o.sim.Count.Faults[faults.DamagedTail]
}

// metFailure reports whether an effect of the process failed or lost a race during the call.
func (c *Call) metFailure() bool { return c.process(c.proc).failures > c.failures }

// metDamage reports whether some process read a damaged row or footer during the call.
func (c *Call) metDamage() bool { return c.damagedReads() > c.damage }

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
