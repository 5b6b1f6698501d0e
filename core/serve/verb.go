package serve

import (
	"nova/core"
	"nova/core/format"
	"nova/core/keys"
	"nova/core/protocol"
)

// verb is what the machines of a stream's life have in common: one call in flight, and
// the answer.
//
// A verb ends Done if the answer is definite: Reason is None if the verb did what was
// asked for, and else says why not. It ends Again if nothing definite is known, or if
// others changed the same rows too often.
type verb struct {
	call  core.Call
	tries uint8 // transactions that were not applied, or may not have been

	Reason Reason
}

// verbTries bounds how often a verb reads its rows anew after a lost compare or a lost
// answer.
const verbTries = 8

// row is a decoded row of the metastore.
type row[T any] = protocol.Row[T]

// lookup reads a row that may be absent. The reason is None once the answer is definite and
// the row decodes, and else Undecided or Damaged.
func lookup[T any](c *core.Call, t core.Turn, key string, decode func(string) (T, error)) (r row[T], reason Reason, v core.Verdict) {
	switch r, v = protocol.Lookup(c, t, key, decode); v {
	case core.Working, core.Again:
		reason = Undecided
	case core.Broken:
		reason, v = Damaged, core.Done
	}
	return r, reason, v
}

// readStream reads a stream's descriptor. The reason says why the stream cannot be used.
func readStream(c *core.Call, t core.Turn, id uint64) (row[format.Stream], Reason, core.Verdict) {
	stream, reason, v := lookup(c, t, keys.Stream(id), format.DecodeStream)
	switch {
	case reason != None:
	case stream.Rev == 0:
		reason = NoStream
	case stream.Val.Deleted:
		reason = Deleted
	}
	return stream, reason, v
}

// numberOrZero decodes a number in a row whose damage stops nobody.
func numberOrZero(val string) (uint64, error) {
	n, err := format.DecodeNumber(val)
	if err != nil {
		return 0, nil
	}
	return n, nil
}

// commit sends a verb's transaction. Done means that the transaction was applied. Retry
// means that the rows have changed, or will tell whether it was: read them anew.
func (m *verb) commit(t core.Turn, txn func() core.Op) (retry bool, v core.Verdict) {
	reply, answered := m.call.AwaitFunc(t, txn)
	switch {
	case !answered:
		return false, core.Working
	case reply.Outcome == core.OK:
		return false, core.Done
	}
	m.tries++
	return m.tries != verbTries && retriable(reply.Outcome), core.Again
}

// retriable reports whether reading again can tell what a transaction did.
func retriable(o core.Outcome) bool { return o == core.Conflict || !o.Definite() }

// maxPolicy is the longest age policy: sums with it stay numbers.
const maxPolicy = core.Ms(1) << 60

func policyFits(maxAge core.Ms) bool { return maxAge >= 0 && maxAge <= maxPolicy }
