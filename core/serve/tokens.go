package serve

import (
	"slices"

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

// SweepTokens deletes the rows of dead access tokens: those that have expired, those with an issuer that is gone,
// and with RequiresTokens those that were issued without authentication. It walks one page of rows, and more while a
// tenth of each is dead, so that its pace follows the rate at which tokens die. Each deletion compares its
// row, because the id may have been issued again. Several processes may run it at the same time.
type SweepTokens struct {
	Cursor         string // the key at which this sweep begins, and then the next one; "": the first
	RequiresTokens bool   // the server has a tokens file

	step    walkStep
	call    core.Call
	dead    []core.Version // of the page, and not deleted yet; immutable
	issued  []issuedToken  // the page's other tokens that have issuers; immutable
	issuers []string       // the keys of those issuers, ascending; immutable
	reads   core.Group[core.Call]
	rows    core.Results[issuerRow] // by index in issuers
	goesOn  bool                    // after the page
}

type issuedToken struct {
	core.Version
	issuers []format.Issuer
}

type issuerRow struct {
	core.Row
	definite bool
}

type walkStep uint8

const (
	walkScanTokens walkStep = iota
	walkDeleteTokens
	walkReadIssuers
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
			s.step = walkReadIssuers
		case walkReadIssuers: // After the page, because an issuer's row is older than that of its token.
			if !s.reads.Run(t, len(s.issuers), core.TxnOps, s.readIssuer) {
				return core.Working
			}
			s.takeIssuers()
			s.step = walkDeleteTokens
		case walkDeleteTokens:
			for len(s.dead) > 0 {
				batch := s.dead[:min(len(s.dead), tokenBatch)]
				reply, answered := s.call.AwaitFunc(t, func() core.Op { return core.Txn(deleteUnchanged(batch)...) })
				switch {
				case !answered:
					return core.Working
				case reply.Outcome != core.OK && reply.Outcome != core.Conflict:
					return core.Again
				}
				s.dead = s.dead[len(batch):]
			}
			if !s.goesOn {
				return core.Done
			}
			s.step = walkScanTokens
		}
	}
}

// takePage finds the tokens of a page that are dead by their own rows, and the issuers of the others. A row that
// does not decode stays.
func (s *SweepTokens) takePage(page *core.Reply, now core.Ms) {
	*s = SweepTokens{RequiresTokens: s.RequiresTokens}
	for _, row := range page.Rows {
		switch token, err := format.DecodeToken(row.Val); {
		case err != nil:
		case token.Expired(now - tokenGrace), token.Unauthenticated && s.RequiresTokens:
			s.dead = append(s.dead, row.Version)
		case len(token.Issuers) > 0:
			s.issued = append(s.issued, issuedToken{row.Version, token.Issuers})
			for _, issuer := range token.Issuers {
				s.issuers = append(s.issuers, keys.Token(issuer.ID))
			}
		}
	}
	slices.Sort(s.issuers)
	s.issuers = slices.Compact(s.issuers)
	s.rows.Make(len(s.issuers))
	if n := len(page.Rows); page.More && n > 0 {
		s.Cursor = page.Rows[n-1].Key + "\x00"
	}
}

func (s *SweepTokens) readIssuer(i int, c *core.Call, t core.Turn) bool {
	reply, answered := c.Await(t, core.Get(s.issuers[i]))
	if answered {
		_, definite := reply.Found()
		s.rows.Set(i, issuerRow{reply.Row(s.issuers[i]), definite})
	}
	return answered
}

// takeIssuers adds the tokens that have died with an issuer.
func (s *SweepTokens) takeIssuers() {
	isGone := func(issuer format.Issuer) bool {
		i, _ := slices.BinarySearch(s.issuers, keys.Token(issuer.ID))
		return s.rows.At(i).definite && issuer.IsGone(s.rows.At(i).Row)
	}
	dead := slices.Clip(s.dead)
	for _, token := range s.issued {
		if slices.ContainsFunc(token.issuers, isGone) {
			dead = append(dead, token.Version)
		}
	}
	*s = SweepTokens{Cursor: s.Cursor, RequiresTokens: s.RequiresTokens, dead: dead, goesOn: s.Cursor != "" && len(dead) >= tokenPage/10}
}

func deleteUnchanged(rows []core.Version) (writes []core.Write) {
	for _, row := range rows {
		writes = append(writes, core.If(row), core.Del(row.Key))
	}
	return writes
}
