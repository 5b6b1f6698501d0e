package format

// Term is the value of keys.TermKey. Every term below Proposed is this metastore's. Proposed is too,
// if its object holds Nonce.
type Term struct {
	Current  int64 // in which the change log is written; at most Proposed
	Proposed int64
	Nonce    string
}

// Encode is the value of the row.
func (x Term) Encode() string {
	w := beginValue(tagTerm, 16+len(x.Nonce))
	w.size(x.Current)
	w.size(x.Proposed)
	w.text(x.Nonce)
	return w.end()
}

// DecodeTerm is the inverse of Term.Encode. An absent row, whose value is empty, has no term.
func DecodeTerm(v string) (Term, error) {
	if v == "" {
		return Term{}, nil
	}
	r := openValue(tagTerm, v)
	x := Term{Current: r.size(), Proposed: r.size(), Nonce: r.text()}
	r.check(x.Current <= x.Proposed, "a term that was not proposed")
	if err := r.finish(); err != nil {
		return Term{}, err
	}
	return x, nil
}
