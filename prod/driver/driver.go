package driver

import (
	"context"
	"errors"
	"fmt"
	"sync"
	"time"

	"nova/core"
)

// Driver performs effects. It may run several machines, one Run for each. They
// share its queues, its batches and its bounds.
type Driver struct {
	options    Options
	ctx        context.Context // ends with Close
	stop       context.CancelFunc
	background sync.WaitGroup

	getBatches *getBatcher
	ackBatches *getBatcher // of the reads that acknowledgements wait for
	stores     map[core.Store]*boundedStore
	log        *limitedLog
	bytes      *admission

	scans, txns  gate // of the metastore
	copying      gate // slots on their way to Options.LocalCopy
	smallUploads smallUploads
	lateBodies   sync.Map // *preparedBody by bodyID

	mu     sync.Mutex
	queues map[string]*Queue
	nudge  chan struct{}                 // closed and replaced by every Nudge
	nudges map[core.Branch]chan struct{} // each is closed and dropped by NudgeBranch
}

// ErrBrokenMachine is wrapped by Run's error when the machine broke a contract of
// the engine. The machine has been dropped, as if it had crashed.
var ErrBrokenMachine = errors.New("the machine broke its contract")

// New makes a driver. Close the driver after the last Run and the last Do.
func New(o Options) (*Driver, error) {
	if err := o.checkAndFillDefaults(); err != nil {
		return nil, err
	}
	d := &Driver{options: o, queues: map[string]*Queue{}, nudge: make(chan struct{}), log: newLimitedLog(o.Log, o.Incidents)}
	d.bytes = newAdmission(&o)
	d.nudges = map[core.Branch]chan struct{}{}
	d.ctx, d.stop = context.WithCancel(context.Background())
	d.scans, d.txns = make(gate, o.Widths.Scans), make(gate, o.Widths.Txns)
	d.copying = make(gate, concurrentCopies)
	d.getBatches, d.ackBatches = &getBatcher{driver: d}, &getBatcher{driver: d}
	d.stores = make(map[core.Store]*boundedStore, len(o.Stores))
	for name, s := range o.Stores {
		d.stores[name] = d.newBoundedStore(name, s)
	}
	return d, nil
}

// Run makes a driver, runs one machine and closes the driver; see Driver.Run.
func Run(ctx context.Context, m core.Machine, o Options) error {
	d, err := New(o)
	if err != nil {
		return err
	}
	defer d.Close()
	return d.Run(ctx, m)
}

// Close drops every request that waits or is in flight, and returns when all have
// ended. Run and Do must have returned.
func (d *Driver) Close() {
	d.stop()
	for _, s := range d.stores {
		s.deletes.answerUnsent()
	}
	d.background.Wait()
}

// machineRun is one machine that Run drives.
type machineRun struct {
	driver   *Driver
	witness  Witness // or nil
	guard    Guard   // or nil
	ctx      context.Context
	exchange core.Exchange
	machine  core.Machine
	done     bool
	pending  map[core.Path]core.Kind
	events   chan core.Event
	shares   map[core.Branch]gate // of the driver's scans
	joined   context.Context      // of the effects that Options.Joins selects; or nil

	rewriteScans, rewriteTxns context.Context // the same for Options.Rewrites
	slowFiles                 bool            // see slowFile
}

// Run drives a machine until the machine is done (nil), breaks its contract
// (ErrBrokenMachine), or ctx ends (the error of ctx). When Run returns, no request
// of the machine is in flight, except reads and deletes that share a request with
// those of others. A server may still work on a request that was cancelled.
func (d *Driver) Run(ctx context.Context, m core.Machine) error {
	return d.RunGuarded(ctx, m, nil, nil)
}

// RunGuarded is Run, with a witness that sees every turn and a guard that may withhold effects. Either may be nil.
func (d *Driver) RunGuarded(ctx context.Context, m core.Machine, w Witness, g Guard) (err error) {
	if w != nil {
		defer func() { w.Ended(err) }()
	}
	ctx, cancel := context.WithCancel(ctx)
	var effects sync.WaitGroup
	defer effects.Wait()
	defer cancel()
	r := &machineRun{driver: d, witness: w, guard: g, ctx: ctx, machine: m, pending: map[core.Path]core.Kind{}, events: make(chan core.Event, 64)}
	if d.options.Joins != nil {
		r.joined = d.withJoiner(ctx, &effects, gatherBriefly)
	}
	if d.options.Rewrites != nil {
		r.rewriteScans = d.withJoiner(ctx, &effects, gatherBriefly)
		r.rewriteTxns = d.withJoiner(ctx, &effects, d.smallUploads.gather)
	}
	r.exchange.Now = d.options.Now()
	if err := r.takeTurn(r.exchange.Start(), true, &effects); err != nil {
		return err
	}
	var ev core.Event // One serves all turns, since the guard's pointer moves it to the heap.
	for !r.done {
		select {
		case <-ctx.Done():
			return fmt.Errorf("run the machine: dropped with %d effects in flight: %w", len(r.pending), context.Cause(ctx))
		case ev = <-r.events:
			if ctx.Err() != nil { // A dropped machine takes no further turn.
				continue
			}
			delete(r.pending, ev.Path)
			if g != nil {
				g.Replied(ev.Path, &ev.Reply)
			}
			r.exchange.Now = d.options.Now()
			if err := r.takeTurn(r.exchange.Deliver(ev.Path, ev.Reply), false, &effects); err != nil {
				return err
			}
		}
	}
	return nil
}

// takeTurn steps the machine once and starts the effects that it emitted.
func (r *machineRun) takeTurn(t core.Turn, first bool, effects *sync.WaitGroup) error {
	r.stepMachine(t, first)
	for _, n := range r.exchange.Notes {
		if r.driver.options.OnNote != nil {
			r.driver.options.OnNote(n)
		}
	}
	if !r.exchange.Consumed() {
		return fmt.Errorf("%w: the reply at %s found no call: a branch was dropped in flight", ErrBrokenMachine, r.exchange.Event.Path)
	}
	for i := range r.exchange.Effects {
		e := &r.exchange.Effects[i]
		if k, ok := r.pending[e.Path]; ok {
			return fmt.Errorf("%w: %s and %s are both in flight at %s", ErrBrokenMachine, k, e.Op.Kind, e.Path)
		}
		r.pending[e.Path] = e.Op.Kind
		if !r.withhold(e, effects) && !r.answerAtOnce(e, effects) {
			r.startEffect(*e, effects)
		}
	}
	r.driver.flushGets()
	switch {
	case r.done && len(r.pending) > 0:
		return fmt.Errorf("%w: it finished with %d effects in flight", ErrBrokenMachine, len(r.pending))
	case !r.done && len(r.pending) == 0:
		return fmt.Errorf("%w: it waits for nothing", ErrBrokenMachine)
	}
	return nil
}

func (r *machineRun) startEffect(e core.Effect, effects *sync.WaitGroup) {
	o := &r.driver.options
	if e.Op.Kind == core.KGet && o.BeginsOutput != nil && o.BeginsOutput(e.Path, e.Op.Key) && r.driver.bytes.isBehind() {
		effects.Go(func() {
			if sleepAbout(r.ctx, r.driver.bytes.patience/128) == nil {
				r.startEffect(e, effects)
				r.driver.flushGets()
			}
		})
		return
	}
	sent, op := time.Now(), &e.Op
	if op.Kind == core.KWait {
		op = new(withDuration(e.Op, r.exchange.Now))
	}
	r.driver.startOp(r.contextOf(&e), op, effects, func(reply core.Reply) {
		if r.driver.options.OnAnswer != nil {
			r.driver.options.OnAnswer(e, reply, time.Since(sent))
		}
		r.deliver(core.Event{Path: e.Path, Reply: reply})
	})
}

// answerAtOnce performs an operation on a queue if it need not wait, a read of a cached footer, or a
// fetch from a local file. That saves goroutines. The reply queues behind those that have come already.
func (r *machineRun) answerAtOnce(e *core.Effect, effects *sync.WaitGroup) bool {
	reply, ok := r.driver.tryQueueOp(&e.Op)
	if !ok {
		reply, ok = r.driver.tryCachedFooter(&e.Op)
	}
	var took time.Duration
	if !ok && !r.slowFiles {
		reply, took, ok = r.driver.fetchFile(r.ctx, &e.Op)
		r.slowFiles = took > slowFile
	}
	if !ok {
		return false
	}
	if r.driver.options.OnAnswer != nil {
		r.driver.options.OnAnswer(*e, reply, took)
	}
	select {
	case r.events <- core.Event{Path: e.Path, Reply: reply}:
	default:
		event := core.Event{Path: e.Path, Reply: reply}
		effects.Go(func() { r.deliver(event) })
	}
	return true
}

func (r *machineRun) deliver(event core.Event) {
	select {
	case r.events <- event:
	case <-r.ctx.Done():
	}
}

// stepMachine steps the machine and tells the witness what came of the step.
func (r *machineRun) stepMachine(t core.Turn, first bool) {
	if r.witness == nil {
		r.done = r.machine.Step(t)
		return
	}
	returned := false
	defer func() {
		if returned {
			return
		}
		why := recover()
		r.witness.Panicked(&r.exchange, first, why)
		panic(why)
	}()
	r.done = r.machine.Step(t)
	returned = true
	r.witness.Turn(&r.exchange, first, r.done)
}

// Do performs one operation and returns its reply, Unknown if ctx ends before. It
// is for code that is no machine: clients, verify, the conformance suite.
func (d *Driver) Do(ctx context.Context, op core.Op) core.Reply {
	done := make(chan core.Reply, 1)
	if op.Kind == core.KWait {
		op = withDuration(op, d.options.Now())
	}
	d.startOp(ctx, &op, new(sync.WaitGroup), func(r core.Reply) { done <- r })
	d.flushGets()
	select {
	case r := <-done:
		return r
	case <-ctx.Done():
		return unknown
	}
}

// startOp performs op in the background and calls answer exactly once, from another
// goroutine. Point reads and deletes go into batches; every other operation runs in
// wg and ends soon after ctx. Nobody may change op meanwhile.
func (d *Driver) startOp(ctx context.Context, op *core.Op, wg *sync.WaitGroup, answer func(core.Reply)) {
	switch intercepted := d.options.Interceptor != nil; {
	case op.Store != "" && d.options.Retired(op.Store):
		wg.Go(func() { answer(core.RetiredReply(op)) })
	case op.Kind == core.KGet:
		request := keyRequest{ctx: ctx, key: op.Key, answer: answer}
		if intercepted {
			request.answer = d.interceptGet(ctx, *op, answer)
		}
		if j := d.joinerOf(ctx); j != nil {
			j.get(request)
			return
		}
		d.batcherFor(op.Key).add(request)
	case intercepted:
		wg.Go(func() { answer(d.intercept(ctx, *op)) })
	case op.Kind == core.KDelete:
		if s, ok := d.stores[op.Store]; ok {
			s.deletes.add(keyRequest{ctx: ctx, key: op.Key, answer: answer})
			return
		}
		wg.Go(func() { answer(d.refuseMissingStore(op)) })
	default:
		wg.Go(func() { answer(d.perform(ctx, op)) })
	}
}

// Nudge ends every Wait that is in flight. Work may have become due sooner than the
// waiting machines knew.
func (d *Driver) Nudge() {
	d.mu.Lock()
	defer d.mu.Unlock()
	close(d.nudge)
	d.nudge = make(chan struct{})
}

// NudgeBranch is Nudge for the Waits of one first-level branch.
func (d *Driver) NudgeBranch(branch core.Branch) {
	d.mu.Lock()
	defer d.mu.Unlock()
	if nudge := d.nudges[branch]; nudge != nil {
		close(nudge)
		delete(d.nudges, branch)
	}
}

// nudgeKey is the key of a context's value: the result of nudgeOf.
type nudgeKey struct{}

func (d *Driver) nudgeOf(branch core.Branch) chan struct{} {
	d.mu.Lock()
	defer d.mu.Unlock()
	if d.nudges[branch] == nil {
		d.nudges[branch] = make(chan struct{})
	}
	return d.nudges[branch]
}
