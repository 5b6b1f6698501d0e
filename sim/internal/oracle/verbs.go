package oracle

import (
	"slices"
	"strings"

	"nova/core"
	"nova/core/format"
	"nova/core/keys"
	"nova/core/law"
	"nova/core/serve"
	"nova/sim"
)

// Limits of requests.
const (
	LongestPolicy = core.Ms(1) << 60
	LongestName   = 1024
)

func isPolicy(age core.Ms) bool { return age >= 0 && age <= LongestPolicy }

func (c *Call) wasLive(id uint64) bool {
	return c.ever(keys.Stream(id), func(val string) bool { return val != "" && !descriptor(val).Deleted })
}

// mayRefuse judges the refusals that any request about a stream can get.
func (c *Call) mayRefuse(id uint64, why serve.Reason) bool {
	switch why {
	case serve.NoStream:
		return c.ever(keys.Stream(id), isAbsent)
	case serve.Deleted:
		return c.ever(keys.Stream(id), func(val string) bool { return descriptor(val).Deleted })
	default:
	}
	return why == serve.Damaged && c.metDamage()
}

// GaveUp judges a verb that ended without an answer.
func (c *Call) GaveUp(id uint64, v core.Verdict) {
	if v != core.Again || !c.metFailure() {
		c.wrong(law.Contract, "a request about stream %d ends %s without cause", id, v)
	}
}

// Created judges the answer to a create.
func (c *Call) Created(spec serve.Spec, id uint64, why serve.Reason) {
	hasAddress := func() bool {
		return id != 0 && c.ever(keys.Name(spec.Bucket, spec.Name), func(val string) bool { return decoded(val, format.DecodeName).ID == id })
	}
	var ok bool
	switch {
	case spec.Bucket == "" || spec.Name == "" || len(spec.Name) > LongestName:
		ok = why == serve.BadName
	case spec.Class >= core.Classes:
		ok = why == serve.Malformed
	case !isPolicy(spec.MaxAge):
		ok = why == serve.BadPolicy
	case why == serve.NameTaken:
		ok = hasAddress()
	case why == serve.None:
		ok = hasAddress() && c.past[keys.Stream(id)][0].until > c.began && c.ever(keys.Stream(id), func(val string) bool {
			got := descriptor(val)
			return got == format.Stream{Bucket: spec.Bucket, Name: spec.Name, Class: spec.Class, MaxAge: spec.MaxAge, Timestamps: spec.Timestamps, Request: spec.Request, Birth: got.Birth, DeleteOnEmpty: spec.DeleteOnEmpty, Cipher: spec.Cipher}
		})
	default:
		ok = why == serve.Damaged && c.metDamage()
	}
	if !ok {
		c.wrong(law.Contract, "a create gives stream %d (reason: %s), which does not fit %s", id, why, sim.Describe(spec))
	}
}

// Trims notes what the process is asked to trim.
func (c *Call) Trims(id, to uint64) { c.process(c.proc).trim = &law.Ask{Stream: id, Trim: to} }

func (c *Call) hadWatermark(id, watermark uint64) bool {
	return c.ever(keys.Trim(id), func(val string) bool { return number(val) == watermark })
}

// Trimmed judges the answer to a trim.
func (c *Call) Trimmed(id, to uint64, m *serve.Trim) {
	ok := c.mayRefuse(id, m.Reason)
	switch m.Reason {
	case serve.None:
		ok = c.wasLive(id) && m.Watermark >= to && c.hadWatermark(id, m.Watermark)
	case serve.BeyondEnd:
		ok = c.wasLive(id) && m.Watermark < to && c.ever(keys.Writer(id), func(val string) bool { return writer(val).End == m.Watermark })
	default:
	}
	if !ok {
		c.wrong(law.Contract, "a trim of stream %d to %d gives %d (reason: %s), which its rows never said", id, to, m.Watermark, m.Reason)
	}
}

// PolicySet judges the answer to a change of policy.
func (c *Call) PolicySet(id uint64, spec serve.Spec, why serve.Reason) {
	ok := c.mayRefuse(id, why)
	switch {
	case !isPolicy(spec.MaxAge):
		ok = why == serve.BadPolicy
	case why == serve.None:
		ok = c.ever(keys.Stream(id), func(val string) bool {
			got := descriptor(val)
			return val != "" && !got.Deleted && got == configured(got, &spec)
		})
	}
	if !ok {
		c.wrong(law.Contract, "the policy %d ms, %s of stream %d is answered (reason: %s), which its descriptor never said", spec.MaxAge, sim.Describe(spec.Timestamps), id, why)
	}
}

// Deleted judges the answer to a deletion.
func (c *Call) Deleted(id uint64, why serve.Reason) {
	done := why == serve.None && c.wasLive(id) && c.stream(id).IsDeleted()
	if !done && !c.mayRefuse(id, why) {
		c.wrong(law.Contract, "the deletion of stream %d is answered (reason: %s), which its descriptor never said", id, why)
	}
}

// checkConflict checks that a client which lost a race had a rival: a row that it compares has
// changed during the call. A basin's row is read by the host, before the call.
func (c *Call) checkConflict(op *core.Op) {
	if !slices.ContainsFunc(op.Txn, func(w core.Write) bool {
		past := c.past[w.Version.Key]
		return w.Verb == core.VIf && len(past) > 0 && (past[len(past)-1].until > c.began || strings.HasPrefix(w.Version.Key, "basin/"))
	}) {
		c.wrong(law.Contract, "%s fails, and none of these rows has changed", op)
	}
}
