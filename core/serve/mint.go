package serve

import (
	"slices"

	"nova/core"
	"nova/core/format"
	"nova/core/keys"
	"nova/core/protocol"
)

// announced is how many older epochs that are not settled one mint announces anew. Each
// has a settle marker standing anyway; the announcement only brings the marker forward.
const announced = 32

// Mint begins a new epoch of a star. One transaction, which compares the star's
// registration, writes the epoch's constants, head, cursors and settle marker
// (docs/internals/protocols.md, section 2).
//
// Done: Chain is the new epoch. Again: nothing definite, or Lost. An epoch that was minted
// without an answer is an older one to the next mint: its marker stands.
type Mint struct {
	step      mintStep
	call      core.Call
	tries     uint8
	from      string       // where the scan of the star's chains goes on
	unsettled []uint64     // the star's newest epochs that are not settled; immutable
	counter   row[uint64]  // the last epoch of the cluster
	newest    core.Version // the row that names the star's last epoch

	Chain     protocol.Chain
	Confirmed core.Ms // when the transaction was sent that opened the head
	Lost      bool    // the registration is not the star's any more
}

type mintStep uint8

const (
	mintReadChains mintStep = iota
	mintReadCounter
	mintReadNewest
	mintWriteEpoch
	mintReadStar
	mintDone
)

// Step mints an epoch over a set of stores, for a star and its registration.
func (m *Mint) Step(t core.Turn, e *core.Env, star string, class core.Class, registration core.Version, stores []core.Store) core.Verdict {
	for {
		switch core.AtStep(&t, m.step) {
		case mintReadChains:
			reply, answered := m.call.AwaitFunc(t, func() core.Op {
				from, end := keys.StarChainsRange(star)
				return core.Scan(max(from, m.from), end, e.Dials.ScanPage)
			})
			switch {
			case !answered:
				return core.Working
			case reply.Outcome != core.OK:
				return m.end(core.Again)
			}
			m.unsettled = append(slices.Clip(m.unsettled), unsettled(reply.Rows)...)
			m.unsettled = m.unsettled[max(0, len(m.unsettled)-e.Dials.Limit(announced)):]
			m.from, m.step = "", mintReadCounter
			if reply.More && len(reply.Rows) > 0 {
				m.from, m.step = reply.Rows[len(reply.Rows)-1].Key+"\x00", mintReadChains
			}
		case mintReadCounter:
			counter, v := protocol.Lookup(&m.call, t, keys.CounterEpoch, format.DecodeNumber)
			if v != core.Done {
				return m.end(v)
			}
			m.counter, m.step = counter, mintReadNewest
		case mintReadNewest:
			newest, v := protocol.Lookup(&m.call, t, keys.Mint(star, class), numberOrZero)
			if v != core.Done {
				return m.end(v)
			}
			m.newest, m.step = newest.Version, mintWriteEpoch
		case mintWriteEpoch:
			reply, answered := m.call.AwaitFunc(t, func() core.Op {
				m.Confirmed = t.Now
				m.Chain = protocol.Chain{Star: star, Epoch: m.counter.Val + 1, Const: format.ChainConst{
					Class: class, Stores: stores, Pipeline: uint32(e.Dials.Pipeline), Birth: t.Now,
				}}
				return core.Txn(m.writes(t.Now, e, registration)...)
			})
			switch {
			case !answered:
				return core.Working
			case reply.Outcome == core.OK:
				t.NoteOf(core.NoteMinted, 1, star)
				*m = Mint{step: mintDone, Chain: m.Chain, Confirmed: m.Confirmed}
			case retriable(reply.Outcome):
				m.step = mintReadStar
			default:
				return m.end(core.Again)
			}
		case mintReadStar: // Does the registration stand?
			reply, answered := m.call.Await(t, core.Get(registration.Key))
			if !answered {
				return core.Working
			}
			m.tries++
			_, definite := reply.Found()
			switch {
			case definite && reply.Row(registration.Key).Version != registration:
				*m = Mint{Lost: true}
				return core.Again
			case !definite || m.tries == verbTries:
				return m.end(core.Again)
			}
			*m = Mint{tries: m.tries}
		case mintDone:
			return core.Done
		}
	}
}

// end ends the mint, unless an effect is in flight.
func (m *Mint) end(v core.Verdict) core.Verdict {
	if v != core.Working {
		*m = Mint{}
	}
	return v
}

// writes is the transaction that begins the epoch.
func (m *Mint) writes(now core.Ms, e *core.Env, registration core.Version) []core.Write {
	star, epoch := m.Chain.Star, m.Chain.Epoch
	settle := func(epoch uint64, at core.Ms) core.Write {
		return core.Put(keys.DueSettle(keys.ShardOfChain(star, epoch, e.Dials.Shards), at, star, epoch), format.SettleMarker{}.Encode())
	}
	ws := []core.Write{
		core.If(registration), core.IfMissing(keys.Decommission(star)), core.If(m.counter.Version), core.If(m.newest),
		core.Put(m.counter.Key, format.EncodeNumber(epoch)),
		core.Put(m.newest.Key, format.EncodeNumber(epoch)),
		core.Put(keys.ChainConst(star, epoch), m.Chain.Const.Encode()),
		core.Put(keys.ChainHead(star, epoch), format.ChainHead{State: format.ChainOpen}.Encode()),
		core.Put(keys.ChainTrim(star, epoch), format.ChainTrim{}.Encode()),
		settle(epoch, now+e.Dials.LiveHeadProbe),
	}
	for _, older := range m.unsettled {
		ws = append(ws, settle(older, now))
	}
	return ws
}

// unsettled is the epochs of a page of chain rows that are not settled. A row that does
// not parse or decode is left to the duty of the chain.
func unsettled(rows []core.Row) (epochs []uint64) {
	for _, r := range rows {
		_, epoch, part, err := keys.ParseChain(r.Key)
		if err != nil || part != keys.PartHead {
			continue
		}
		head, err := format.DecodeChainHead(r.Val)
		if err == nil && head.State != format.ChainSettled && !slices.Contains(epochs, epoch) {
			epochs = append(epochs, epoch)
		}
	}
	return epochs
}

// maxFailed is how many stores of a class a star keeps an eye on.
const maxFailed = 8

// failures is when each store of the star's class last gave a replica no answer; 0: never.
type failures [maxFailed]core.Ms

// add remembers that a store gave no answer: the next epoch goes without the store.
func (f *failures) add(class []core.Store, store core.Store, now core.Ms) {
	for i, s := range class {
		if s == store && i < maxFailed {
			f[i] = now
		}
	}
}

// forget is for the stores of a new epoch, which are judged by what they do in it.
func (f *failures) forget(class, stores []core.Store) {
	for _, store := range stores {
		f.add(class, store, 0)
	}
}

// storesFor is the stores of a new epoch: those of the class, in order, without those that
// failed a short while ago; at least one, and at most MaxStores.
func (f *failures) storesFor(class []core.Store, now, shortly core.Ms) (set []core.Store) {
	for i, store := range class[:min(len(class), maxFailed)] {
		recently := f[i] != 0 && f[i] <= now && now < f[i]+shortly
		if !recently && len(set) < format.MaxStores {
			set = append(set, store)
		}
	}
	if len(set) == 0 {
		return f.mostStores(class)
	}
	return set
}

// mostStores is as many stores of the class as a chain can have. Those that failed last are left out.
func (f *failures) mostStores(class []core.Store) []core.Store {
	set := slices.Clone(class[:min(len(class), maxFailed)])
	failedAt := slices.Clone(f[:len(set)])
	for len(set) > format.MaxStores {
		i := slices.Index(failedAt, slices.Max(failedAt))
		set, failedAt = slices.Delete(set, i, i+1), slices.Delete(failedAt, i, i+1)
	}
	return set
}
