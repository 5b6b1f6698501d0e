package serve

import (
	"nova/core"
	"nova/core/format"
	"nova/core/keys"
	"nova/core/plan"
)

// SetPolicy changes the age policy of a stream, and how its records get timestamps. An age of 0
// lifts the policy: the marker of retention that stands resolves itself.
//
// The same transaction arms retention if the stream has a ref. If not, the absorb that
// writes the first ref does so.
type SetPolicy struct {
	verb
	step      policyStep
	stream    row[format.Stream] // with the new policy
	notices   core.Version
	retention core.Write // arms retention, or compares that there is no ref yet; no key: neither is needed
}

type policyStep uint8

const (
	policyReadStream policyStep = iota
	policyReadWriter
	policyReadNotices
	policyWriteStream
	policyDone
)

// Step sets the policy of stream id.
func (p *SetPolicy) Step(t core.Turn, e *core.Env, id uint64, maxAge core.Ms, timestamps format.Timestamps) core.Verdict {
	for {
		switch core.AtStep(&t, p.step) {
		case policyReadStream:
			if !policyFits(maxAge) {
				return p.end(BadPolicy, core.Done)
			}
			stream, reason, v := readStream(&p.call, t, id)
			if reason != None || stream.Val.MaxAge == maxAge && stream.Val.Timestamps == timestamps {
				return p.end(reason, v)
			}
			stream.Val.Timestamps = timestamps
			p.step = policyReadNotices // The marker of a policy that stays is armed already.
			if stream.Val.MaxAge != maxAge {
				// The new number supersedes the marker of the policy before, wherever it stands:
				// two markers would renew themselves for ever.
				stream.Val.MaxAge = maxAge
				stream.Val.Policy++
				if maxAge > 0 {
					p.step = policyReadWriter
				}
			}
			p.stream = stream
		case policyReadWriter: // Is there a ref yet?
			writer, reason, v := lookup(&p.call, t, keys.Writer(id), format.DecodeWriter)
			if reason != None {
				return p.end(reason, v)
			}
			p.retention, p.step = core.If(writer.Version), policyReadNotices
			if writer.Val.End > 0 {
				marker := keys.DueRetention(keys.ShardOfStream(id, e.Dials.Shards), t.Now+e.Dials.RetentionWait(maxAge), id)
				p.retention = core.Put(marker, format.RetentionMarker{Policy: p.stream.Val.Policy}.Encode())
			}
		case policyReadNotices:
			notices, v := readNotices(&p.call, t, e)
			if v != core.Done {
				return v
			}
			p.notices, p.step = notices, policyWriteStream
		case policyWriteStream:
			retry, v := p.commit(t, func() core.Op {
				writes := []core.Write{core.If(p.stream.Version), core.Put(p.stream.Key, p.stream.Val.Encode())}
				if p.retention.Version.Key != "" {
					writes = append(writes, p.retention)
				}
				writes = append(writes, plan.NoticeIfEnabled(p.notices, id)...)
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
