package duty

import (
	"nova/core"
	"nova/core/format"
	"nova/core/keys"
	"nova/core/protocol"
)

// Settle ends an epoch that nobody asks about any more (specification, duties: Settle).
//
// A live star may still append to its newest open epoch of a class. While the star is
// alive, the duty leaves that epoch alone and comes back later. Every other epoch is
// settled at once. Whether the star is alive decides only when an epoch is settled, never
// whether that is safe: a star whose chain is cut gives the epoch up.
//
// M is due/settle/{at}~{star}~{epoch}. Until the chain is Settled, M watches its slots from the
// checkpoint on, and its fences.
//
//   - settleReadChain, settleReadHead only read. If the chain is gone or Settled, settleResolve
//     follows. If it is Cut or Swept, settleEndEpoch does.
//   - settleReadMint, settleReadStar only read. If the epoch is not below mint/{star}/{class}, and
//     star/{star} exists, M comes back after LiveHeadProbe.
//   - settleEndEpoch runs protocol.Settlement under a leased claim. That fences the chain and records
//     the cut in its head (Cut), and absorbs the slots below the cut (Swept). M then comes back at
//     SweptAt+L, when no write can land any more. That run deletes the fences and slots from the cut
//     on (Settled). While slots that the cut has dropped are kept, M comes back every LiveHeadProbe;
//     while a slot below the cut is missing, at every poll.
//   - settleComeBack ends a run that leaves the chain unsettled: { M@ ; −M, +M at that time }.
//   - settleResolve ends any other: { M@ ; −M }.
//
// A crash before the last transaction leaves M. During settleEndEpoch it also leaves the claim, which
// goes with the process's session. The next settler continues from the state of the head:
//
//   - Open: some fences may exist. It searches for the cut again.
//   - Cut: the cut is final, and some slots below it have refs. Batch markers, which are written
//     before the refs, watch those slots. It absorbs from the checkpoint on, which also writes writer
//     records, and perhaps watermarks and markers of due/retention. A missing slot is listed in its
//     batch marker, and stops the absorb at that batch.
//   - Swept: every slot below the cut is absorbed. It repeats the deletes.
//   - Settled: it only resolves M.
type Settle struct {
	task
	step       settleStep
	class      core.Class
	settlement protocol.Settlement
	comeBack   core.Ms // when the next settle marker of this epoch is ripe
}

type settleStep uint8

const (
	settleReadChain settleStep = iota
	settleReadHead
	settleReadMint
	settleReadStar
	settleEndEpoch
	settleComeBack
	settleResolve
)

// Step runs the duty for a marker of due/settle.
func (d *Settle) Step(t core.Turn, e *core.Env, due *Due) core.Verdict {
	for {
		switch core.AtStep(&t, d.step) {
		case settleReadChain: // 1. Judge the epoch. Without a record the epoch has been reaped.
			chain, v := lookup(&d.task, t, keys.ChainConst(due.Star, due.Epoch), format.DecodeChainConst)
			if v != core.Done {
				return v
			}
			d.class, d.step = chain.Val.Class, settleReadHead
			if chain.Rev == 0 {
				d.step = settleResolve
			}
		case settleReadHead:
			head, v := read(&d.task, t, keys.ChainHead(due.Star, due.Epoch), format.DecodeChainHead)
			if v != core.Done {
				return v
			}
			switch head.Val.State {
			case format.ChainSettled:
				d.step = settleResolve
			case format.ChainOpen:
				d.step = settleReadMint
			default: // The chain is cut: nobody appends to it any more.
				d.step = settleEndEpoch
			}
		case settleReadMint: // The star has given up every epoch below its newest of the class.
			newest, v := lookup(&d.task, t, keys.Mint(due.Star, d.class), format.DecodeNumber)
			if v != core.Done {
				return v
			}
			d.step = settleReadStar
			if due.Epoch < newest.Val {
				t.Note(core.NoteSettleSuperseded, 1)
				d.step = settleEndEpoch
			}
		case settleReadStar: // The newest epoch waits for as long as its star is alive.
			reply, answered := d.call.Await(t, core.Get(keys.Star(due.Star)))
			if !answered {
				return core.Working
			}
			alive, definite := reply.Found()
			switch {
			case !definite:
				return core.Again
			case alive:
				t.Note(core.NoteSettleDeferred, 1)
				d.comeBack, d.step = t.Now+e.Dials.LiveHeadProbe, settleComeBack
			default:
				t.Note(core.NoteSettleDeadStar, 1)
				d.step = settleEndEpoch
			}
		case settleEndEpoch: // 2. Settle.
			v := d.settlement.Step(t, e, due.Star, due.Epoch, true)
			if v == core.Broken && d.settlement.Missing { // Streams wait, so it looks again soon, and is never parked.
				d.comeBack, d.step = t.Now+min(e.Dials.PollEvery, e.Dials.LiveHeadProbe), settleComeBack
				d.settlement = protocol.Settlement{}
				continue
			}
			if v != core.Done {
				d.why = d.settlement.Why
				return v
			}
			d.step = settleResolve
			if d.settlement.State == format.ChainSwept { // The garbage goes when nothing can land any more.
				d.comeBack, d.step = d.settlement.Purge, settleComeBack
			}
			d.settlement = protocol.Settlement{}
		case settleComeBack: // In one transaction: a cut between two would leave two markers, and each would come back for ever (G22).
			return d.do(t, func() core.Op {
				at := max(d.comeBack, t.Now)
				return due.Resolve(core.Put(keys.DueSettle(due.Shard, at, due.Star, due.Epoch), format.SettleMarker{}.Encode()))
			})
		case settleResolve: // 3. Resolve.
			return d.do(t, func() core.Op { return due.Resolve() })
		}
	}
}
