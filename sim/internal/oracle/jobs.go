package oracle

import (
	"maps"
	"math"
	"slices"
	"strconv"
	"strings"

	"nova/core"
	"nova/core/format"
	"nova/core/keys"
	"nova/core/law"
	"nova/sim"
	"nova/sim/world"
)

// Retries hide mistakes: work that fails for no reason, or is done twice, still ends. So a failure
// needs a cause here, as a refusal does, and no request is sent whose answer is known.

// job is one lane of a drain while it works on a page of markers, one branch of a star or a create, or the whole
// of any other process.
type job struct {
	failed   bool             // an effect failed or lost a race
	missed   bool             // something that others remove or replace was absent, or another
	damage   *sim.FaultRecord // the last lost or damaged object, or damaged answer, that it has met
	replaced []core.Version   // the last rows that it has changed itself
	intents  map[string]int64 // the revisions that it has written, by key: it rewrites several streams at once
	claim    string           // the key of the settlement's claim that it has taken, and not released
	staged   []string         // slots, since it read the footers of a batch
	expired  uint64           // of a retention pass: the records below were too old as it began
}

// rememberedWrites bounds job.replaced.
const rememberedWrites = 8

// delivery is the reply of the turn that is under way.
type delivery struct {
	effect *sim.Effect
	reply  *core.Reply
}

func isAuditor(p *sim.Proc) bool { return strings.HasPrefix(p.Name, "auditor") }

// lanes returns the jobs of the branch that sent an effect.
func (o *Oracle) lanes(e *sim.Effect) *[]*job {
	p, branch := o.process(e.Proc), 0
	if isAuditor(e.Proc) || strings.HasPrefix(e.Proc.Name, "star") || e.Proc.Role(e.Path) == "create" {
		branch = int(e.Path.Branch(0))
	}
	return grownTo(&p.jobs, branch)
}

func grownTo[T any](list *[]T, i int) *T {
	if i >= len(*list) {
		*list = append(*list, make([]T, i+1-len(*list))...)
	}
	return &(*list)[i]
}

func (o *Oracle) job(e *sim.Effect) *job {
	lane := 0
	if isAuditor(e.Proc) && e.Path.Len() > 1 {
		lane = 1 + int(e.Path.Branch(1))
	}
	j := grownTo(o.lanes(e), lane)
	if *j == nil {
		*j = &job{}
	}
	return *j
}

// noteReply keeps what a job has learnt from a reply.
func (o *Oracle) noteReply(e *sim.Effect, r *core.Reply) {
	o.turn = delivery{e, r}
	o.checkRetries(e, r)
	if e.Op.Kind == core.KReadTail && r.Outcome != core.OK && r.Outcome != core.Absent {
		o.process(e.Proc).unreadUntil = math.MaxUint64
	}
	switch op := &e.Op; {
	case r.Outcome == core.Absent:
		if !strings.HasPrefix(op.Key, "trim/") && !strings.HasPrefix(op.Key, "star/") {
			o.job(e).missed = true
		}
	case r.Outcome != core.OK:
		j := o.job(e)
		j.failed = true
		// A fence may stand in the place of a replica.
		j.missed = j.missed || r.Outcome == core.Damaged && e.Met(sim.Damage) == nil
	case op.Kind == core.KScan && e.Path.Len() == 1 && len(r.Rows) > 0 && isAuditor(e.Proc) && !strings.HasPrefix(op.Key, "auditor/"):
		clear(*o.lanes(e)) // A drain fills its next page.
	case op.Kind == core.KGet && o.job(e).intents[op.Key] != 0 && r.Rev != o.job(e).intents[op.Key]:
		o.job(e).failed = true // Another attempt has taken its intent.
	case op.Kind == core.KGet && o.job(e).claim != "" && !strings.HasPrefix(o.row(o.job(e).claim).Val, e.Proc.Env.Process+"/"):
		o.job(e).failed = true // It has lost its claim, so the row may show another settler's work.
	case op.Kind == core.KTxn:
		j := o.job(e)
		j.noteClaim(op)
		if i := slices.IndexFunc(op.Txn, func(w core.Write) bool { return w.Verb == core.VPut && strings.HasPrefix(w.Version.Key, "due/orphan/") }); i >= 0 {
			if j.intents == nil {
				j.intents = map[string]int64{}
			}
			j.intents[op.Txn[i].Version.Key] = r.Rev
		}
		for _, w := range op.Txn[:min(len(op.Txn), rememberedWrites)] {
			if strings.HasPrefix(w.Version.Key, "due/denorm/") && compares(op, "lease/settle/") {
				continue // The lanes of a settlement's absorb share their marker.
			}
			if w.Verb == core.VIf && w.Version.Rev != 0 && slices.ContainsFunc(op.Txn, func(x core.Write) bool { return x.Verb != core.VIf && x.Version.Key == w.Version.Key }) {
				j.replaced = append(j.replaced[max(0, len(j.replaced)-rememberedWrites):], w.Version)
			}
		}
	}
}

func (j *job) noteClaim(op *core.Op) {
	for _, w := range op.Txn {
		switch {
		case w.Verb == core.VIf || !strings.HasPrefix(w.Version.Key, "lease/settle/"):
		case w.Verb == core.VDel:
			j.claim = ""
		default:
			j.claim = w.Version.Key
		}
	}
}

// mostRetries leaves room for several tries by each of the markers and clients that wait for one chain.
const mostRetries = 100

// retry is an effect's path and its first key.
type retry struct {
	path core.Path
	key  string
}

// checkRetries requires a pause between the attempts at work that keeps failing.
func (o *Oracle) checkRetries(e *sim.Effect, r *core.Reply) {
	p, op := o.process(e.Proc), &e.Op
	switch {
	case op.Kind == core.KWait || op.Kind == core.KTake:
		p.retries = nil
	case op.Kind == core.KGive: // Requests that wait for one stream are tried one after another, a few times each.
		maps.DeleteFunc(p.retries, func(at retry, _ int) bool { return at.path.Branch(0) == claimsBranch })
	case r.Outcome.Definite():
	case op.Mutates() || strings.HasPrefix(op.Key, "chain/"): // Many clients may ask for one stream in a row.
		at := retry{e.Path, op.Key}
		if len(op.Txn) > 0 {
			at.key = op.Txn[0].Version.Key
		}
		if p.retries == nil {
			p.retries = map[retry]int{}
		}
		if p.retries[at]++; p.retries[at] > mostRetries {
			o.sim.BreakLaw(law.Drains, "%s has failed %d times without a pause, last with %s", e.Proc.Name, mostRetries, op)
		}
	}
}

// isInFlightTwice reports whether another lane of an effect's branch is doing the same to the same object.
func isInFlightTwice(e *sim.Effect) bool {
	return slices.ContainsFunc(e.Proc.InFlight(), func(x *sim.Effect) bool {
		return x != e && x.Op.Kind == e.Op.Kind && x.Op.Obj() == e.Op.Obj() && x.Path.Branch(0) == e.Path.Branch(0)
	})
}

// checkRequest judges an effect by what its job knows.
func (o *Oracle) checkRequest(e *sim.Effect) {
	op := &e.Op
	if op.Kind == core.KWait || op.Kind == core.KTake || op.Kind == core.KGive {
		return
	}
	j, why := o.job(e), ""
	if last := o.turn.effect; last != nil && last.Proc == e.Proc && last.Path == e.Path {
		why = whyFutile(&last.Op, o.turn.reply, op)
		if isAuditor(e.Proc) && op.Kind == core.KGet && last.Op.Kind == core.KGet && last.Op.Key == op.Key && o.turn.reply.Outcome == core.Absent {
			why = "it has just found the row absent"
		}
	}
	switch {
	case op.Kind == core.KScan && e.Path.Len() == 1 && o.scansTheFuture(e):
		why = "those markers are not ripe before its next pass"
	case op.Kind == core.KDelete && e.Proc.Role(e.Path) == keys.TrimCheck.String() && isInFlightTwice(e):
		why = "another of its trim-checks deletes that slot"
	case op.Kind == core.KStage:
		if slices.Contains(j.staged, op.Key) {
			why = "it has staged the slot for this batch"
		}
		j.staged = append(j.staged, op.Key)
	case (op.Kind == core.KReadRange || op.Kind == core.KReadTail) && e.Path.Len() == 3:
		j.staged = nil
	case op.Kind == core.KGet && strings.HasPrefix(op.Key, "trim/") && e.Proc.Role(e.Path) == keys.Retention.String():
		j.expired = o.expiredBelow(e)
		// An orphan duty that fails after condemning an intent tries to postpone the intent as it was.
	case op.Kind == core.KTxn && e.Proc.Role(e.Path) != keys.Orphan.String() && slices.ContainsFunc(op.Txn, func(w core.Write) bool { return w.Verb == core.VIf && slices.Contains(j.replaced, w.Version) }):
		why = "it has itself changed a row that it compares"
	}
	if why != "" {
		o.sim.BreakLaw(law.Drains, "%s sends %s, and %s", e.Proc.Name, op, why)
	}
}

// scansTheFuture reports whether a drain that has finished a page goes on to markers which are not
// due within a poll. Such a pass meets each marker again that it postpones.
func (o *Oracle) scansTheFuture(e *sim.Effect) bool {
	if last := o.turn.effect; last == nil || last.Proc != e.Proc || last.Path.Len() < 2 || !isAuditor(e.Proc) {
		return false
	}
	until, err := strconv.ParseInt(strings.TrimSuffix(e.Op.End[strings.LastIndexByte(e.Op.End, '/')+1:], "\x7f"), 10, 64)
	return err == nil && core.Ms(until) > e.SentByClock+o.sim.Dials.PollEvery+1
}

// whyFutile says why an operation must not follow the reply to another at once, or returns "".
func whyFutile(last *core.Op, r *core.Reply, next *core.Op) string {
	sameObject := last.Store == next.Store && last.Key == next.Key
	switch {
	case r.Outcome == core.Conflict && len(next.Txn) > 1 && sameCompares(last.Txn, next.Txn) && !strings.HasPrefix(next.Txn[0].Version.Key, "due/"):
		return "the same compares have just failed"
	case next.IsStore() && last.Kind == next.Kind && sameObject && last.Num == next.Num && last.End == next.End && next.Mutates() && (r.Outcome == core.OK || r.Outcome == core.Exists):
		return "the same request was just answered"
	case last.Kind == core.KGet && r.Outcome != core.OK && next.IsStore() && next.Until != 0 && strings.HasPrefix(last.Key, "due/orphan/"):
		return "it has just failed to confirm its intent"
	case last.Kind == core.KGet && next.Kind == core.KGet && r.Outcome == core.Absent && strings.HasSuffix(last.Key, keys.PartConst) &&
		next.Key == strings.TrimSuffix(last.Key, keys.PartConst)+keys.PartHead:
		return "it has just found the chain gone"
	case last.Kind == core.KReadTail && next.Kind == core.KReadRange && sameObject && r.Outcome == core.OK && next.Off >= r.Size-int64(len(r.Val)):
		return "it has just read these bytes"
	}
	return ""
}

func sameCompares(a, b []core.Write) bool {
	return !slices.ContainsFunc(a, func(w core.Write) bool { return w.Verb == core.VIf && !slices.Contains(b, w) })
}

// expiredBelow returns the end of the absorbed records that are too old as a retention pass reads
// the watermark.
func (o *Oracle) expiredBelow(e *sim.Effect) (end uint64) {
	id, _ := keys.ParseTrim(e.Op.Key)
	absorbed, age := writer(o.row(keys.Writer(id)).Val).End, descriptor(o.row(keys.Stream(id)).Val).MaxAge
	for _, c := range o.stream(id).chunks {
		if c.stored.End() > absorbed || c.stored.Newest+age > e.SentByClock {
			break
		}
		end = c.stored.End()
	}
	return end
}

// failuresOf returns how often a marker has failed, and how often definitely, by the row that counts it.
func failuresOf(due *keys.Due, val string) (all, definite int) {
	var n format.Attempts
	switch q := due.Queue; {
	case q == keys.Settle || q == keys.Orphan && due.Sched:
		n = decoded(val, format.DecodeSettleMarker).Attempts
	case q == keys.Denorm:
		n = decoded(val, format.DecodeBatchMarker).Attempts
	case q == keys.Reap || q == keys.GC:
		n = decoded(val, format.DecodeReapMarker).Attempts
	case q == keys.Retention:
		n = decoded(val, format.DecodeRetentionMarker).Attempts
	case q == keys.Teardown:
		n = decoded(val, format.DecodeTeardownMarker).Attempts
	case q == keys.TrimCheck:
		n = decoded(val, format.DecodeTrimCheckMarker).Attempts
	}
	return int(n & 0xfff), int(n >> 12)
}

// checkMarkers judges what a duty's transaction has made of its marker.
func (o *Oracle) checkMarkers(e *sim.Effect, cs []world.Change) {
	var was, is struct{ all, definite int }
	var next keys.Due
	role := e.Proc.Role(e.Path)
	for i := range cs {
		c := &cs[i]
		if c.Kind == world.RowPut && strings.HasPrefix(c.Key, "park/") {
			if why := decoded(c.Val, format.DecodeParked).Reason; why == "" || why == "failed definitely" && role != keys.GC.String() || strings.HasSuffix(why, ": ") {
				o.sim.BreakLaw(law.Drains, "%s does not say why it is parked: %q", c.Key, why)
			}
			return
		}
		if !strings.HasPrefix(c.Key, "due/") && !strings.HasPrefix(c.Key, "sched/") {
			continue
		}
		due, _ := keys.ParseDue(c.Key)
		if due.Queue.String() != role {
			continue
		}
		if all, definite := failuresOf(&due, c.Was); all > 0 {
			was.all, was.definite = all, definite
		}
		if all, definite := failuresOf(&due, c.Val); all > 0 {
			is.all, is.definite = all, definite
		}
		if c.Kind == world.RowPut {
			if next = due; is.all == 0 {
				o.checkVerdict(e, &due, c)
			}
		}
	}
	if is.all == 0 || e.Ended() || e.HasLanded() { // The job of a write that lands late is over.
		return
	}
	j, d := o.job(e), &o.sim.Dials
	wait := min(d.BackoffFirst<<min(is.all-1, 20), d.BackoffMax)
	if next.Queue == keys.Orphan {
		wait -= d.OrphanGrace
	}
	switch {
	case is.all != was.all+1 || is.definite < was.definite:
		o.sim.BreakLaw(law.Drains, "%s: its count of failures goes from %d (%d definite) to %d (%d definite)", next.Key(), was.all, was.definite, is.all, is.definite)
	case !j.missed && !o.hadCause(e, &next, is.definite > was.definite):
		o.sim.BreakLaw(law.Drains, "%s: its job has given up without cause (failures so far: %d, of which %d are definite)", next.Key(), is.all, is.definite)
	case next.Queue != keys.GC && next.At != e.SentByClock+wait && !clockJumped(e.Proc):
		o.sim.BreakLaw(law.Drains, "%s has failed %d times at %d, and its backoff is %d ms", next.Key(), is.all, e.SentByClock, wait)
	}
}

// hadCause reports whether a job had a cause to fail, or to fail definitely.
func (o *Oracle) hadCause(e *sim.Effect, due *keys.Due, definitely bool) bool {
	j := o.job(e)
	return !definitely && j.failed || o.sim.Cite(sim.JobMetDamage, j.damage) ||
		due.Queue == keys.Orphan && e.Proc.Env.Generation > 1 && o.sim.Excuses(sim.OrphanAfterRestore, nil) ||
		!definitely && (o.cameEarly(e, due) || clockJumped(e.Proc))
}

// clockJumped reports whether an auditor's own clock has jumped. Its drain may have taken a marker
// for ripe long before the job began.
func clockJumped(p *sim.Proc) bool { return p.Excuses(sim.JobAfterJump, 0, nil) }

// cameEarly reports whether the orphan duty has found an intent whose grace is not over. A misdated
// schedule row is corrected to the present, whatever its intent says.
func (o *Oracle) cameEarly(e *sim.Effect, due *keys.Due) bool {
	if due.Queue != keys.Orphan {
		return false
	}
	intent := decoded(o.row(keys.DueOrphan(due.Shard, due.Object)).Val, format.DecodeIntent)
	return e.SentByClock < max(intent.Birth+o.sim.Dials.OrphanGrace, intent.JudgedAt+o.sim.Dials.ReadGrace) && o.sim.ExcusesKey(sim.EarlyOrphanCheck, due.Object)
}

// checkVerdict judges a marker that a duty puts when it has done its work.
func (o *Oracle) checkVerdict(e *sim.Effect, due *keys.Due, c *world.Change) {
	switch due.Queue {
	case keys.Reap:
		object := core.Obj{Store: o.sim.Stores.Home(core.Standard), Key: due.Object}
		if decoded(c.Val, format.DecodeReapMarker).Confirmed && o.object(object) != nil && !o.judge.IsDead(object) {
			o.sim.BreakLaw(law.Reader, "%s is confirmed as dead, and has live records", due.Object)
		}
	case keys.Retention:
		if _, kind := due.Retention(); kind == keys.ByTrim || kind == keys.OnEmpty || kind == keys.ForGC { // It enforces no age policy. CheckAbsorbed judges its work.
			return
		}
		j, st, watermark := o.job(e), o.stream(due.Stream), number(o.row(keys.Trim(due.Stream)).Val)
		left := watermark < j.expired && (!st.isWrittenOff(watermark) || !st.isWrittenOff(j.expired-1))
		if left && !e.Ended() && !j.failed && !j.missed && !o.sim.Cite(sim.JobMetDamage, j.damage) {
			o.sim.BreakLaw(law.Drains, "%s: a retention pass ends, and has not trimmed the records below %d, which were too old as it began", keys.Trim(due.Stream), j.expired)
		}
	default:
	}
}
