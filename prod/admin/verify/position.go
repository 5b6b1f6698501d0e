package verify

// Position is how far a check has come. Parts are judged independently of each other, so a later
// run needs to look only at those that have not passed.
type Position struct {
	Passed   [2 * lookParts / 64]uint64 `json:"passed"`   // a bit for each part
	Revision int64                      `json:"revision"` // of the metastore as the check began
	// Advanced, unless nil, is called when further parts have passed. An error ends the check.
	Advanced func() error `json:"-"`
}

func (p *Position) hasPassed(part int) bool { return p.Passed[part/64]>>(part%64)&1 != 0 }

func (p *Position) anyPassed() bool { return p.Passed != Position{}.Passed }

// pass marks the parts [from, to).
func (p *Position) pass(from, to int) error {
	for part := from; part < to; part++ {
		p.Passed[part/64] |= 1 << (part % 64)
	}
	if p.Advanced == nil {
		return nil
	}
	return p.Advanced()
}
