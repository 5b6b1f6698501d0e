package serve

import (
	"nova/core"
	"nova/core/format"
	"nova/core/keys"
)

const (
	tokenPage = 1000
	// tokenGrace is how long a row stays after its expiry, since clocks differ.
	tokenGrace core.Ms = 60_000
	// tokenBatch is the deletions in one transaction. The change log adds its own writes.
	tokenBatch = core.TxnOps / 4
)

// SweepTokens deletes the rows of expired access tokens. It walks one page of rows, and more while a
// tenth of each has expired, so that its pace follows the rate of expiry. Each deletion compares its
// row, because the id may have been issued again. Several processes may run it at the same time.
type SweepTokens struct {
	Cursor string // the key at which this sweep begins, and then the next one; "": the first

	step    walkStep
	call    core.Call
	expired []core.Version // of the page, and not deleted yet; immutable
	goesOn  bool           // after the page
}

type walkStep uint8

const (
	walkScanTokens walkStep = iota
	walkDeleteTokens
)

// Step sweeps. Whatever fails is left until the cursor comes round again.
func (s *SweepTokens) Step(t core.Turn) core.Verdict {
	for {
		switch core.AtStep(&t, s.step) {
		case walkScanTokens:
			from, end := keys.TokensRange()
			page, answered := s.call.Await(t, core.Scan(max(from, s.Cursor), end, tokenPage))
			switch {
			case !answered:
				return core.Working
			case page.Outcome != core.OK:
				return core.Again
			}
			s.takePage(page, t.Now)
			s.step = walkDeleteTokens
		case walkDeleteTokens:
			for len(s.expired) > 0 {
				batch := s.expired[:min(len(s.expired), tokenBatch)]
				reply, answered := s.call.AwaitFunc(t, func() core.Op { return core.Txn(deleteUnchanged(batch)...) })
				switch {
				case !answered:
					return core.Working
				case reply.Outcome != core.OK && reply.Outcome != core.Conflict:
					return core.Again
				}
				s.expired = s.expired[len(batch):]
			}
			if !s.goesOn {
				return core.Done
			}
			s.step = walkScanTokens
		}
	}
}

// takePage finds the expired tokens of a page. A row that does not decode stays.
func (s *SweepTokens) takePage(page *core.Reply, now core.Ms) {
	s.expired, s.Cursor, s.goesOn = nil, "", false
	for _, row := range page.Rows {
		if token, err := format.DecodeToken(row.Val); err == nil && token.Expired(now-tokenGrace) {
			s.expired = append(s.expired, row.Version)
		}
	}
	if n := len(page.Rows); page.More && n > 0 {
		s.Cursor, s.goesOn = page.Rows[n-1].Key+"\x00", len(s.expired) >= n/10
	}
}

func deleteUnchanged(rows []core.Version) (writes []core.Write) {
	for _, row := range rows {
		writes = append(writes, core.If(row), core.Del(row.Key))
	}
	return writes
}
