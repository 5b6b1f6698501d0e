package serve

import (
	"cmp"

	"nova/core"
	"nova/core/format"
	"nova/core/keys"
	"nova/core/plan"
)

// Settings is a set of the fields of a stream's configuration. A change names its fields, so that
// it does not undo a concurrent change of the others.
type Settings uint8

// The settings, each named after its field of Spec.
const (
	SetMaxAge Settings = 1 << iota
	SetTimestamps
	SetClass
	SetDeleteOnEmpty
	SetTimestampMode // one half of SetTimestamps
	SetUncapped      // the other
)

// Apply returns a descriptor with the fields that s.Change names. Zero stands for MaxAge and
// Timestamps.
func (s *Spec) Apply(to format.Stream) format.Stream {
	change := cmp.Or(s.Change, SetMaxAge|SetTimestamps)
	if change&SetMaxAge != 0 {
		to.MaxAge = s.MaxAge
	}
	if change&(SetTimestamps|SetTimestampMode) != 0 {
		to.Timestamps.Mode = s.Timestamps.Mode
	}
	if change&(SetTimestamps|SetUncapped) != 0 {
		to.Timestamps.Uncapped = s.Timestamps.Uncapped
	}
	if change&SetClass != 0 {
		to.Class = s.Class
	}
	if change&SetDeleteOnEmpty != 0 {
		to.DeleteOnEmpty = s.DeleteOnEmpty
	}
	return to
}

// SetPolicy changes the configuration of a stream. An age of 0
// lifts the age policy: the marker of retention that stands resolves itself.
//
// The same transaction arms retention if the stream has a ref. If not, the absorb that
// writes the first ref does so.
type SetPolicy struct {
	verb
	step      policyStep
	stream    row[format.Stream] // with the new policy
	retention core.Write         // arms retention, or compares that there is no ref yet; no key: neither is needed
}

type policyStep uint8

const (
	policyReadStream policyStep = iota
	policyReadWriter
	policyWriteStream
	policyDone
)

// Step sets the policy of stream id.
func (p *SetPolicy) Step(t core.Turn, e *core.Env, id uint64, maxAge core.Ms, timestamps format.Timestamps) core.Verdict {
	return p.Configure(t, e, id, Spec{MaxAge: maxAge, Timestamps: timestamps})
}

// Configure is Step for any of the settings.
func (p *SetPolicy) Configure(t core.Turn, e *core.Env, id uint64, s Spec) core.Verdict {
	for {
		switch core.AtStep(&t, p.step) {
		case policyReadStream:
			if s.Class >= core.Classes {
				return p.end(Malformed, core.Done)
			}
			if !policyFits(s.MaxAge) || !policyFits(s.DeleteOnEmpty) {
				return p.end(BadPolicy, core.Done)
			}
			stream, reason, v := readStream(&p.call, t, id)
			old := stream.Val
			if stream.Val = s.Apply(old); reason != None || stream.Val == old {
				return p.end(reason, v)
			}
			p.step = policyWriteStream // The marker of a policy that stays is armed already.
			if stream.Val.MaxAge != old.MaxAge {
				// The new number supersedes the marker of the policy before, wherever it stands:
				// two markers would renew themselves for ever.
				stream.Val.Policy++
				if s.MaxAge > 0 {
					p.step = policyReadWriter
				}
			}
			p.stream = stream
		case policyReadWriter: // Is there a ref yet?
			writer, reason, v := lookup(&p.call, t, keys.Writer(id), format.DecodeWriter)
			if reason != None {
				return p.end(reason, v)
			}
			p.retention, p.step = core.If(writer.Version), policyWriteStream
			if writer.Val.End > 0 {
				marker := keys.DueRetention(keys.ShardOfStream(id, e.Dials.Shards), t.Now+e.Dials.RetentionWait(s.MaxAge), id)
				p.retention = core.Put(marker, format.RetentionMarker{Policy: p.stream.Val.Policy}.Encode())
			}
		case policyWriteStream:
			retry, v := p.commit(t, func() core.Op {
				writes := []core.Write{core.If(p.stream.Version), core.Put(p.stream.Key, p.stream.Val.Encode())}
				if p.retention.Version.Key != "" {
					writes = append(writes, p.retention)
				}
				writes = append(writes, plan.ArmEmpty(&e.Dials, id, &p.stream.Val, t.Now)...)
				writes = append(writes, plan.Notice(id)...)
				return core.Txn(writes...)
			})
			if !retry {
				return p.end(None, v)
			}
			p.retention, p.step = core.Write{}, policyReadStream
		case policyDone:
			return core.Done
		}
	}
}

// end gives the answer if the verdict is Done. If not, there is none yet.
func (p *SetPolicy) end(r Reason, v core.Verdict) core.Verdict {
	if v == core.Done {
		*p = SetPolicy{step: policyDone, verb: verb{Reason: r}}
	}
	return v
}
