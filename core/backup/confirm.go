package backup

import (
	"nova/core"
	"nova/core/format"
	"nova/core/internal/fanout"
	"nova/core/keys"
)

// confirmation asks one store whether the metastore is still the cluster's: no restore has begun a
// later generation, and no other metastore has taken a term.
//
// Done: finding is the result. Again: something gave no answer.
type confirmation struct {
	step  confirmStep
	calls fanout.Calls
	read  Read
	nonce string // that the object of the newest term must hold

	asked      core.Ms  // when the store was listed
	question   core.Ms  // see Check.Question
	newest     int64    // term of this generation in the store
	terms      []string // the objects of all terms; immutable
	unreadable string   // see Check.Unreadable
	finding    Finding
}

type confirmStep uint8

const (
	confirmListGenerations confirmStep = iota
	confirmReadTerm
	confirmReadNonce
)

// run asks the metastore only if the store has a later term than the known one.
func (c *confirmation) run(t core.Turn, e *core.Env, store core.Store, known int64) core.Verdict {
	for {
		switch core.AtStep(&t, c.step) {
		case confirmListGenerations:
			page, v := c.calls.One(t, func() core.Op {
				c.asked = t.Now
				return core.List(store, keys.GenerationsPrefix, keys.GenerationObject(e.Generation), listPage)
			})
			if v != core.Done {
				return v
			}
			c.takeListing(page.Items, e.Generation)
			if c.finding != Sound || c.newest <= known {
				return core.Done
			}
			c.step = confirmReadTerm
		case confirmReadTerm: // After the listing: a term is proposed before its object is written.
			reply, v := c.calls.One(t, func() core.Op { return core.Get(keys.TermKey) })
			if v != core.Done {
				return v
			}
			row := termOf(reply.Val)
			if c.newest > row.Proposed {
				c.finding = Forked
			}
			if c.newest != row.Proposed || c.newest == row.Current {
				return core.Done
			}
			c.nonce, c.step = row.Nonce, confirmReadNonce
		case confirmReadNonce:
			key := keys.TermObject(e.Generation, c.newest)
			nonce, v := c.read.Nonce(t, []core.Store{store}, key)
			if v == core.Broken { // A later term has replaced it, or it is damaged and proves nothing.
				c.unreadable = key
				return core.Again
			}
			if v == core.Done && nonce != c.nonce {
				c.finding = Forked
			}
			return v
		}
	}
}

func (c *confirmation) takeListing(items []core.Item, own uint32) {
	var terms []string
	for _, item := range items {
		if _, err := keys.ParseGenerationObject(item.Key); err == nil {
			c.finding = Superseded
		}
		if asked, err := keys.ParseQuestion(item.Key); err == nil {
			c.question = asked
		}
		if generation, term, err := keys.ParseTermObject(item.Key); err == nil {
			terms = append(terms, item.Key)
			if generation == own {
				c.newest = term
			}
		}
	}
	c.terms = terms
}

// termOf decodes the term's row. A damaged row has no term, so that its metastore is refused.
func termOf(val string) format.Term {
	row, _ := format.DecodeTerm(val)
	return row
}
