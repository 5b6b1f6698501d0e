package driver

import (
	"context"
	"fmt"
	"log/slog"
	"maps"
	"slices"
	"testing"
	"time"

	"pgregory.net/rapid"

	"nova/core"
	"nova/internal/testkit/steptest"
	"nova/prod/meta"
)

// Machines send reads and transactions that share requests, while the metastore fails, a guard withholds some, and
// machines are dropped. Each gets the answer that it would have got alone, and no transaction lands twice.
//
// Spec G9, C35.
func TestSeedsOfJoinedRequests(t *testing.T) {
	rapid.Check(t, steptest.Property(func(c *steptest.Case) {
		s := &rowSeed{Case: c, rows: seedRows{}, txns: map[string]*seedTxn{}}
		c.Recovery = 10 * time.Second
		c.Latency = steptest.Pick(c, "latency", time.Millisecond, 0)
		o := Options{Dials: core.SpecDials(), Meta: s, Stores: map[core.Store]ObjectStore{"a": nil}, Log: slog.New(slog.DiscardHandler)}
		joins, delay := steptest.Pick(c, "joins", true, true, false), steptest.Pick(c, "delay", 0, time.Millisecond)
		o.Joins, o.Widths.Gets = func(core.Path) bool { return joins }, c.Below("width", 2)
		if steptest.Pick(c, "rewrites", false, true) {
			o.Joins, o.Rewrites = nil, o.Joins
		}
		if delay > 0 {
			o.JoinedDelay = func(ws []core.Write) time.Duration { return delay * time.Duration(len(ws)%3) }
		}
		o.Widths.Scans, o.Widths.Txns = o.Widths.Gets, o.Widths.Gets
		if steptest.Pick(c, "pauses", false, true) {
			o.Pause = func() time.Duration { return delay }
		}
		s.readsPast = steptest.Pick(c, "reads the past", false, true)
		if s.readsPast {
			o.ScanAt = func(ctx context.Context, _ int64, from, end string, limit int) (core.Reply, error) {
				return s.Scan(ctx, from, end, limit)
			}
		}
		d, err := New(o)
		if err != nil {
			c.Fatal(err)
		}
		defer d.Close()
		watch := steptest.NewWatch(c, d, driverStatistics...)
		c.Pauses(8, 10*time.Millisecond, time.Millisecond, 20*time.Second)
		c.Step("run a machine", 3, func() { s.run(d) })
		c.Faults(1, "txn", "get", "scan")
		c.Step("fill or empty", 1, func() { s.full = steptest.Pick(c, "full", false, false, true) })
		c.Run(func() {})
		watch.CheckAsNew(d)
	}))
}

// rowSeed is also the metastore, whose reads return their own keys, and the guard.
type rowSeed struct {
	*steptest.Case
	rows            seedRows
	rev             int64
	full, readsPast bool
	txns            map[string]*seedTxn // by the key of the first write, which no other has
}

type seedTxn struct {
	writes   []core.Write
	landedAt int64
	alone    []core.Outcome // what it would have got on its own, each time that it came
}

type seedRows map[string]core.Row

// apply changes nothing unless it returns OK.
func (s *rowSeed) apply(rows seedRows, ws []core.Write) core.Outcome {
	switch {
	case s.full && slices.ContainsFunc(ws, func(w core.Write) bool { return w.Verb == core.VPut }):
		return core.NoSpace
	case slices.Contains(ws, core.Del("refused")):
		return core.Refused
	case slices.ContainsFunc(ws, func(w core.Write) bool { return w.Verb == core.VIf && rows[w.Version.Key].Rev != w.Version.Rev }):
		return core.Conflict
	}
	for _, w := range ws {
		if key := w.Version.Key; w.Verb == core.VPut && len(key) == 1 {
			rows[key] = core.Row{Version: core.Version{Key: key, Rev: s.rev}, Val: w.Val}
		} else if w.Verb == core.VDelRange {
			clear(rows)
		} else if w.Verb == core.VDel {
			delete(rows, key)
		}
	}
	return core.OK
}

func (s *rowSeed) Txn(ctx context.Context, ws []core.Write) (core.Reply, error) {
	reply, err := steptest.Call(ctx, s.Case, "txn", func() core.Reply {
		if err := core.CheckTxn(ws); err != nil || slices.Contains(ws, core.Del("withheld")) {
			s.Errorf("the metastore is sent %v: %v", ws, err)
		}
		s.rev++
		before, inTurn := maps.Clone(s.rows), maps.Clone(s.rows)
		outcome := s.apply(s.rows, ws)
		for _, w := range ws {
			member := s.txns[w.Version.Key]
			if member == nil {
				continue
			}
			member.alone = append(member.alone, s.apply(maps.Clone(before), member.writes))
			if outcome != core.OK {
				continue
			}
			if s.apply(inTurn, member.writes) != core.OK || member.landedAt != 0 {
				s.Errorf("%v lands twice, or only because it is part of %v", member.writes, ws)
			}
			member.landedAt = s.rev
		}
		if !maps.Equal(inTurn, s.rows) {
			s.Errorf("%v leaves %v, and its members in turn %v", ws, s.rows, inTurn)
		}
		return core.Reply{Outcome: outcome, Rev: s.rev}
	})
	if err != nil {
		return unknown, err
	}
	return reply, nil
}

func (s *rowSeed) Get(ctx context.Context, keys []string) ([]core.Reply, error) {
	return steptest.Call(ctx, s.Case, "get", func() (replies []core.Reply) {
		for _, key := range keys {
			replies = append(replies, core.Reply{Val: key})
		}
		return replies
	})
}

func (s *rowSeed) Scan(ctx context.Context, from, _ string, _ int) (core.Reply, error) {
	reply, err := steptest.Call(ctx, s.Case, "scan", func() core.Reply { return core.Reply{Val: from} })
	if err != nil {
		return unknown, err
	}
	return reply, nil
}

func (s *rowSeed) Replied(core.Path, *core.Reply) {}

func (s *rowSeed) Sent(_ core.Ms, e *core.Effect) (core.Reply, bool) {
	return core.Reply{Outcome: core.Refused}, slices.Contains(e.Op.Txn, core.Del("withheld"))
}

func (s *rowSeed) drawOp() core.Op {
	key, own := steptest.Pick(s.Case, "key", "a", "b", "c"), fmt.Sprint("txn", len(s.txns))
	txn := &seedTxn{writes: []core.Write{core.Del(own)}}
	switch steptest.Pick(s.Case, "op", "put", "stamp", "get", "scan", "delete", "large", "range", "past", "refused", "withheld") {
	case "get":
		return core.Get(key)
	case "scan":
		return core.Scan(key, "z", 1)
	case "past":
		return core.ScanAt(key, "z", 1, 1)
	case "put":
		txn.writes = append(txn.writes, core.Put(key, own))
	case "stamp":
		txn.writes = append(txn.writes, core.Put(key, ""))
	case "delete":
		txn.writes = append(txn.writes, core.Del(key))
	case "large":
		for i := range core.TxnOps / 2 {
			txn.writes = append(txn.writes, core.Del(fmt.Sprint(own, "/", i)))
		}
	case "range":
		txn.writes = append(txn.writes, core.DelRange("a", "d"))
	case "refused":
		txn.writes = append(txn.writes, core.Del("refused"))
	case "withheld":
		txn.writes, txn.alone = append(txn.writes, core.Del("withheld")), []core.Outcome{core.Refused}
	}
	compared := steptest.Pick(s.Case, "compared", "never written", "c", "b", "a")
	txn.writes = append(txn.writes, core.If(core.Version{Key: compared, Rev: s.rows[compared].Rev}))
	s.txns[own] = txn
	return core.Txn(txn.writes...)
}

func (s *rowSeed) run(d *Driver) {
	ops, began := make([]core.Op, 2+s.Below("ops", 8)), time.Now()
	for i := range ops {
		ops[i] = s.drawOp()
	}
	ctx, cancel := context.WithTimeout(s.Context(), steptest.Pick(s.Case, "life", 24*time.Hour, 24*time.Hour, joinDelay/2, 3*joinDelay/2))
	var calls core.Group[core.Call]
	machine := StepFunc(func(t core.Turn) bool {
		return calls.Run(t, len(ops), len(ops), func(i int, c *core.Call, t core.Turn) bool {
			reply, answered := c.Await(t, ops[i])
			if answered {
				s.Locked(func() { s.judge(ops[i], *reply, began) })
			}
			return answered
		})
	})
	s.Go(func() {
		defer cancel()
		if err := d.RunGuarded(ctx, machine, nil, s); err != nil && ctx.Err() == nil {
			s.Error(err)
		}
	})
}

func (s *rowSeed) judge(op core.Op, r core.Reply, began time.Time) {
	var isTrue bool
	switch {
	case r.Outcome == core.Unknown:
		isTrue = s.DisturbedSince(began)
	case op.Kind == core.KTxn:
		txn := s.txns[op.Txn[0].Version.Key]
		isTrue = slices.Contains(txn.alone, r.Outcome) &&
			(r.Outcome == core.OK && txn.landedAt == r.Rev || r.Outcome != core.OK && txn.landedAt == 0)
	case op.Off != 0 && !s.readsPast:
		isTrue = r.Outcome == core.Refused
	default:
		isTrue = r.Outcome == core.OK && r.Val == op.Key
	}
	if !isTrue {
		s.Errorf("%s gets %+v", op, r)
	}
}

func (s *rowSeed) ScanMany(ctx context.Context, scans []core.Op) ([]core.Reply, error) {
	return meta.ScanInTurn(ctx, s, scans)
}
