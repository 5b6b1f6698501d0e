package store

import (
	"errors"
	"strings"
	"time"

	"nova/core"
)

// CopiesKey is where the answer stands to whether the store copies parts of objects by
// itself. Asking costs an object of 6 MiB, so the first process asks for all. To ask
// again, delete the object, or wait until it is copiesLife old.
const CopiesKey = ProbePrefix + "copies"

// copiesLife is how long the answer holds: servers change. A part that the store refuses
// to copy after all goes through the process, as all that follow.
const copiesLife = 30 * 24 * time.Hour

// copyable is an object out of which every store copies that copies at all: AWS wants
// more than 5 MB.
const copyable = 6 << 20

const copiesYes, copiesNo = "yes", "no"

// copies finds out whether the store copies parts, or reads what was found out before.
func (p *probe) copies() error {
	o := core.Obj{Store: p.s.name, Key: CopiesKey}
	r, err := p.do(core.ReadRange(o, 0, int64(len(copiesYes))), "")
	damaged := r.Outcome == core.OutOfRange || r.Outcome == core.Damaged || r.Outcome == core.OK && r.Val != copiesYes && r.Val != copiesNo
	if r.Outcome == core.Absent || damaged {
		if r.Val, err = p.copyOnce(); err != nil {
			return err
		}
		p.copiesAnswer, p.copiesDamaged = r.Val, damaged
	} else if err := explain(r, err, core.OK, "reading whether parts are copied"); err != nil {
		return err
	}
	p.can.Copyable = r.Val == copiesYes
	p.s.noCopy.Store(!p.can.Copyable)
	return nil
}

// recordCopies writes a new answer down. It needs the result of deleteMarkers. Whoever asked at the
// same time has written the same, and after a failure the next process asks again.
func (p *probe) recordCopies() {
	if p.copiesAnswer == "" {
		return
	}
	_, err := p.do(core.Create(core.Obj{Store: p.s.name, Key: CopiesKey}, nil, p.soon()), p.copiesAnswer)
	if p.copiesDamaged || errors.Is(err, errUnderMarker) {
		_ = p.s.putText(p.ctx, p.s.http, p.s.e.prefix+CopiesKey, p.copiesAnswer, true)
	}
}

// copyOnce copies a range out of a large object, and looks at what came of it.
func (p *probe) copyOnce() (string, error) {
	large := p.obj("large")
	r, err := p.do(core.Create(large, nil, p.soon()), strings.Repeat(probeBody, copyable/len(probeBody)))
	if err := explain(r, err, core.OK, "the put of a large object"); err != nil {
		return "", err
	}
	o := p.obj("copy")
	up, err := p.upload(o)
	if err != nil {
		return "", err
	}
	from := core.Piece{Kind: core.Range, From: large, Off: copyable/2 + 4, Len: 8}
	r, err = p.do(core.CopyPart(o, up, 1, from, p.soon()), "")
	if r.Outcome == core.Unknown {
		return "", explain(r, err, core.OK, "copying a part")
	}
	if r.Outcome != core.OK {
		return copiesNo, nil
	}
	r, err = p.do(core.Complete(o, up, []string{r.Val}, p.soon()), "")
	if err := explain(r, err, core.OK, "completing an upload of a copied part"); err != nil {
		return "", err
	}
	r, err = p.do(core.ReadTail(o, 100), "")
	if err := explain(r, err, core.OK, "reading a copied part"); err != nil {
		return "", err
	}
	if r.Val != probeBody[4:12] {
		return copiesNo, nil
	}
	return copiesYes, nil
}
