package duty

import (
	"nova/core"
	"nova/core/plan"
	"nova/core/protocol"
)

// task is what the duties have in common: one call in flight, and the reason for an
// operator if the duty ends Broken.
//
// The functions below do one whole effect each: a duty calls one in a step, and goes on to
// its next step when the verdict is Done. Every other verdict is the duty's own answer:
// Working while the effect is in flight, Again when nothing definite came back, Broken when
// a row does not decode.
type task struct {
	call core.Call
	why  string
}

// Reason says why the duty ended Broken, for the operator.
func (d *task) Reason() string { return d.why }

// row is a decoded row of the metastore.
type row[T any] = protocol.Row[T]

// lookup reads a row that may be absent.
func lookup[T any](d *task, t core.Turn, key string, decode func(string) (T, error)) (row[T], core.Verdict) {
	r, v := protocol.Lookup(&d.call, t, key, decode)
	d.why = r.Why
	return r, v
}

// read reads a row that must stand. Without the row the verdict is Again.
func read[T any](d *task, t core.Turn, key string, decode func(string) (T, error)) (row[T], core.Verdict) {
	r, v := protocol.Read(&d.call, t, key, decode)
	d.why = r.Why
	return r, v
}

// commit sends one transaction, and returns the revision that it made. Txn builds the
// transaction when it is sent. Again means that the transaction was refused, that a row
// which it compares has changed, or that nobody knows.
func (d *task) commit(t core.Turn, txn func() core.Op) (rev int64, v core.Verdict) {
	reply, answered := d.call.AwaitFunc(t, txn)
	switch {
	case !answered:
		return 0, core.Working
	case reply.Outcome != core.OK:
		return 0, core.Again
	}
	return reply.Rev, core.Done
}

// do sends one operation whose answer says nothing but that it is done. Op builds the
// operation when it is sent. Again means that the operation failed, or that nobody knows.
func (d *task) do(t core.Turn, op func() core.Op) core.Verdict {
	_, v := d.commit(t, op)
	return v
}

// scan sends one scan, or one listing of uploads. Op builds the operation when it is sent.
// The page is valid in this turn only; its Rows and Items may be kept.
func (d *task) scan(t core.Turn, op func() core.Op) (page *core.Reply, v core.Verdict) {
	page, answered := d.call.AwaitFunc(t, op)
	switch {
	case !answered:
		return nil, core.Working
	case page.Retired(): // A listing is for finding garbage, and no duty removes any from there.
	case page.Outcome != core.OK:
		return nil, core.Again
	}
	return page, core.Done
}

// backedUp reports whether the backups cover the row on which a delete would rest. If not, the
// verdict is the duty's own: the marker stays as it is, and the drain's next pass finds it again.
func (d *task) backedUp(t core.Turn, e *core.Env, row core.Version, deadAt core.Ms) (bool, core.Verdict) {
	covered, answered := protocol.DeathBackedUp(&d.call, t, e, row, deadAt)
	if !answered {
		return false, core.Working
	}
	return covered, core.Done
}

// decodeRef decodes a ref. If it reports false, the duty is Broken.
func (d *task) decodeRef(r core.Row) (ref plan.RefRow, ok bool) {
	ref, err := plan.DecodeRefRow(r)
	if err != nil {
		d.why = err.Error() + ": restore it"
	}
	return ref, err == nil
}

// startedEarly reports whether it is too early for the work after all: a clock that was
// ahead took the work for ripe, and is right again. What is in flight goes on.
func (d *task) startedEarly(t core.Turn, ripe core.Ms) bool {
	return !d.call.Sent() && t.Now < ripe
}
