package machinetest

import (
	"slices"
	"strings"

	"nova/core"
	"nova/core/format"
	"nova/core/keys"
	"nova/core/law"
	"nova/sim/world"
)

// checker feeds a judge with the history of a cluster. A judge cannot be copied, so a clone of
// the cluster replays the history, and thereby knows when each ref died.
type checker struct {
	history    []batch
	judge      *law.Judge // has seen history[:judged]
	judged     int
	violations []law.Breach // after history[:judged]
}

// batch is the changes of one operation.
type batch struct {
	at      core.Ms
	changes []law.Change
}

// Acknowledge records that a client was told of a chunk, which must then stay readable.
func (c *Cluster) Acknowledge(ack law.Ack) { c.check(law.Change{Kind: law.Acknowledged, Ack: ack}) }

// AcceptLoss records that a person has accepted the loss of a slot.
func (c *Cluster) AcceptLoss(loss law.Loss) { c.check(law.Change{Kind: law.LossAccepted, Loss: loss}) }

// record moves the world's changes into the history, followed by the given ones.
func (c *Cluster) record(told ...law.Change) {
	b := batch{at: c.Now}
	for _, change := range c.Changes {
		b.changes = append(b.changes, changeOf(change))
	}
	b.changes = append(b.changes, told...)
	c.Changes = c.Changes[:0]
	c.checker.history = append(c.checker.history, b)
}

// check records the last operation, and fails the test if it has caused a violation.
func (c *Cluster) check(told ...law.Change) {
	c.T.Helper()
	if c.Unchecked {
		c.record(told...)
		return
	}
	before := c.judgeHistory()
	c.record(told...)
	for _, violation := range c.judgeHistory() {
		tolerated := func(text string) bool { return strings.Contains(violation.What, text) }
		if !slices.Contains(before, violation) && !slices.ContainsFunc(c.Tolerated, tolerated) {
			c.Failf("%s", violation)
		}
	}
}

// judgeHistory returns the violations after the last batch.
func (c *Cluster) judgeHistory() []law.Breach {
	k := &c.checker
	if k.judge == nil {
		k.judge = law.NewJudge(&c.Dials, &c.Stores, c.Checksum)
		k.judge.AllowSpread(0)
	}
	for ; k.judged < len(k.history); k.judged++ {
		k.judge.SetTime(k.history[k.judged].at)
		for _, change := range k.history[k.judged].changes {
			k.judge.Apply(change)
		}
		k.violations = k.judge.Check()
	}
	return k.violations
}

// Violations judges the present state alone. It also returns what the setup has caused.
func (c *Cluster) Violations() []law.Breach {
	var s law.Snapshot
	for i := range c.Meta.Len() {
		s.Rows = append(s.Rows, c.Meta.Row(i))
	}
	for _, b := range c.Buckets() {
		for i := range b.Len() {
			if o := b.Object(i); !strings.HasPrefix(o.Key, keys.OwnPrefix) {
				s.Objects = append(s.Objects, objectOf(b.Name, o))
			}
		}
		for _, u := range b.Uploads() {
			s.Uploads = append(s.Uploads, law.Upload{Store: b.Name, Key: u.Key, ID: u.ID})
		}
	}
	return law.JudgeSnapshot(&s, &c.Dials, &c.Stores, c.Checksum)
}

func changeOf(c world.Change) law.Change {
	row := core.Row{Version: core.Version{Key: c.Key, Rev: c.Rev}, Val: c.Val}
	switch c.Kind {
	case world.RowPut:
		return law.Change{Kind: law.RowPut, Row: row}
	case world.RowDel:
		return law.Change{Kind: law.RowGone, Row: row}
	case world.ObjectPut:
		return law.Change{Kind: law.ObjectPut, Object: objectOf(c.Store, c.Object)}
	case world.ObjectDel:
		return law.Change{Kind: law.ObjectGone, Object: law.Object{Store: c.Store, Key: c.Key}}
	case world.UploadPut:
		return law.Change{Kind: law.UploadPut, Upload: law.Upload{Store: c.Store, Key: c.Key, ID: c.Upload.ID}}
	default:
		return law.Change{Kind: law.UploadGone, Upload: law.Upload{Store: c.Store, Key: c.Key, ID: c.Upload.ID}}
	}
}

func objectOf(store core.Store, o *world.Object) law.Object {
	x := law.Object{Store: store, Key: o.Key, Size: o.Size(), Tail: o.Tail(o.Size())}
	if tail, err := format.ParseTail(x.Tail, x.Size); err == nil {
		x.Tail = o.Tail(tail.Window.Len + format.TrailerSize)
	}
	return x
}
