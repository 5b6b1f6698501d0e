package serve

import (
	"slices"

	"nova/core"
	"nova/core/format"
	"nova/core/keys"
	"nova/core/protocol"
)

// expiries is the leader's part of delete-on-empty: one pass over the retention duty's hints for
// each VerbExpire. A hint only says where to look. The star decides by the stream's rows.
type expiries struct {
	step    expiriesStep
	wanted  bool // the host has asked for a pass
	call    core.Call
	from    string   // where the next page begins; "": there is none
	streams []uint64 // of some pages' hints for the running epoch; immutable
	inUse   []uint64 // the last Request.InUse
	running core.Group[expiry]
}

type expiriesStep uint8

const (
	expiriesIdle expiriesStep = iota
	expiriesScanHints
	expiriesCheckStreams
)

// expiryPages is how many pages of streams are deleted abreast. They share requests, and a write of
// the change log.
const expiryPages = 4

// IsExpiry reports whether a star's effect belongs to delete-on-empty.
func IsExpiry(p core.Path) bool { return p.Branch(0) == branchExpiries }

func (x *expiries) idle() bool { return x.step == expiriesIdle }

func (x *expiries) isInUse(id uint64) bool {
	_, found := slices.BinarySearch(x.inUse, id)
	return found
}

// runExpiries steps the pass. A star that rolls or closes ends it after the current page.
func (s *Star) runExpiries(t core.Turn, e *core.Env) {
	for x := &s.expiries; ; {
		switch core.AtStep(&t, x.step) {
		case expiriesIdle:
			if s.rolling || s.closing || x.from == "" && !x.wanted {
				return
			}
			if x.from == "" {
				x.from, _ = keys.EmptyHintsRange()
				x.wanted = false
			}
			x.step = expiriesScanHints
		case expiriesScanHints:
			_, end := keys.EmptyHintsRange()
			page, answered := x.call.Await(t, core.Scan(x.from, end, e.Dials.ScanPage))
			if !answered {
				return
			}
			x.from, x.streams = "", slices.Concat(x.streams, hintedAt(s.chain.Epoch, page.Rows))
			if page.More {
				x.from = page.Rows[len(page.Rows)-1].Key + "\x00"
			}
			if !page.More || len(x.streams) >= expiryPages*e.Dials.ScanPage || s.rolling || s.closing {
				x.step = expiriesCheckStreams
			}
		case expiriesCheckStreams:
			if !x.running.Run(t, len(x.streams), expiryPages*e.Dials.ScanPage, func(i int, m *expiry, t core.Turn) bool {
				return m.advance(t, e, s, x.streams[i])
			}) {
				return
			}
			*x = expiries{wanted: x.wanted, from: x.from, inUse: x.inUse}
		}
	}
}

// hintedAt returns the streams whose hints name an epoch.
func hintedAt(epoch uint64, hints []core.Row) (streams []uint64) {
	own := format.EncodeNumber(epoch)
	for _, hint := range hints {
		if id, err := keys.ParseEmptyHint(hint.Key); err == nil && hint.Val == own {
			streams = append(streams, id)
		}
	}
	return streams
}

// expiry deletes one stream if it is empty. After a failure the hint stays for the next pass.
type expiry struct {
	step expiryStep
	call core.Call
	rows protocol.Emptiness
}

type expiryStep uint8

const (
	expiryReadRows expiryStep = iota
	expiryDeleteStream
	expiryDropHint
)

// advance reports whether the machine has ended.
func (m *expiry) advance(t core.Turn, e *core.Env, s *Star, id uint64) bool {
	for {
		switch core.AtStep(&t, m.step) {
		case expiryReadRows:
			switch v := m.rows.Step(t, id); {
			case v != core.Done:
				return v != core.Working
			case !m.rows.Empty || t.Now < m.rows.Deadline() || m.rows.Writer.Val.Epoch != s.chain.Epoch:
				m.step = expiryDropHint
			case s.expiries.isInUse(id): // The duty leaves another hint after plan.BetweenEmptyChecks.
				m.step = expiryDropHint
			case s.release(id, m.rows.Writer.Val.End):
				s.claims.noteRelease(m.rows.Writer.Rev)
				m.step = expiryDeleteStream
			default:
				return true
			}
		case expiryDeleteStream:
			_, answered := m.call.AwaitFunc(t, func() core.Op { return core.Txn(m.rows.Delete(&e.Dials, id, t.Now)...) })
			return answered
		case expiryDropHint:
			_, answered := m.call.AwaitFunc(t, func() core.Op { return core.Txn(core.Del(keys.EmptyHint(id))) })
			return answered
		}
	}
}

// release drops a stream from memory, unless the star is opening it or has numbered records beyond
// those absorbed. The next append must then claim the stream, which writes the writer record: of
// that claim and the deletion only one succeeds, however late either lands.
func (s *Star) release(id, absorbed uint64) bool {
	if led := s.streams.led(id); s.claims.claiming(id) || (led != nil && led.next != absorbed) {
		return false
	}
	s.streams.drop(id)
	return true
}
