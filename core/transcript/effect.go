package transcript

import "nova/core"

// Fields of an operation that are there.
const (
	opNum = 1 << iota
	opCRC
	opStore
	opKey
	opEnd
	opVal
	opOff
	opLen
	opUntil
	opTxn
	opBody
	opParts
)

func fieldsOfOp(o *core.Op) (has uint64) {
	for bit, on := range [...]bool{o.Num != 0, o.CRC != 0, o.Store != "", o.Key != "", o.End != "", o.Val != "", o.Off != 0, o.Len != 0, o.Until != 0, len(o.Txn) > 0, len(o.Body) > 0, len(o.Parts) > 0} {
		if on {
			has |= 1 << bit
		}
	}
	return has
}

func (w *writer) op(o *core.Op) {
	has := fieldsOfOp(o)
	w.Byte(byte(o.Kind))
	w.Uint(has)
	if has&opNum != 0 {
		w.Int(int64(o.Num))
	}
	if has&opCRC != 0 {
		w.Uint(uint64(o.CRC))
	}
	if has&opStore != 0 {
		w.Text(string(o.Store))
	}
	if has&opKey != 0 {
		w.Text(o.Key)
	}
	if has&opEnd != 0 {
		w.Text(o.End)
	}
	if has&opVal != 0 {
		w.Text(o.Val)
	}
	if has&opOff != 0 {
		w.Int(o.Off)
	}
	if has&opLen != 0 {
		w.Int(o.Len)
	}
	if has&opUntil != 0 {
		w.Int(int64(o.Until))
	}
	if has&opTxn != 0 {
		w.Uint(uint64(len(o.Txn)))
		for i := range o.Txn {
			x := &o.Txn[i]
			w.Byte(byte(x.Verb))
			w.version(x.Version)
			w.Text(x.Val)
		}
	}
	if has&opBody != 0 {
		w.Uint(uint64(len(o.Body)))
		for i := range o.Body {
			w.piece(&o.Body[i])
		}
	}
	if has&opParts != 0 {
		w.Uint(uint64(len(o.Parts)))
		for _, s := range o.Parts {
			w.Text(s)
		}
	}
}

func (p *reader) op() (o core.Op) {
	o.Kind = core.Kind(p.Below(core.Kinds))
	has := p.Uint()
	if has&opNum != 0 {
		o.Num = p.Int32()
	}
	if has&opCRC != 0 {
		o.CRC = p.Uint32()
	}
	if has&opStore != 0 {
		o.Store = core.Store(p.Text())
	}
	if has&opKey != 0 {
		o.Key = p.Text()
	}
	if has&opEnd != 0 {
		o.End = p.Text()
	}
	if has&opVal != 0 {
		o.Val = p.Text()
	}
	if has&opOff != 0 {
		o.Off = p.Int()
	}
	if has&opLen != 0 {
		o.Len = p.Int()
	}
	if has&opUntil != 0 {
		o.Until = core.Ms(p.Int())
	}
	if has&opTxn != 0 {
		o.Txn = list(p, 4, func() (x core.Write) {
			x.Verb = core.Verb(p.Below(int(core.VDelRange) + 1))
			x.Version = p.version()
			x.Val = p.Text()
			return x
		})
	}
	if has&opBody != 0 {
		o.Body = list(p, 5, p.piece)
	}
	if has&opParts != 0 {
		o.Parts = list(p, 1, p.Text)
	}
	p.Need(has == fieldsOfOp(&o))
	return o
}

func (w *writer) piece(x *core.Piece) {
	w.Byte(byte(x.Kind))
	w.Flag(x.NoCRC)
	w.Uint(uint64(x.CRC))
	w.Text(x.Bytes)
	w.Uint(x.Blob)
	w.obj(x.From)
	w.Uint(uint64(len(x.Also)))
	for _, o := range x.Also {
		w.obj(o)
	}
	w.Int(x.Off)
	w.Int(x.Len)
}

func (p *reader) piece() (x core.Piece) {
	x.Kind = core.PieceKind(p.Below(int(core.Range) + 1))
	x.NoCRC = p.Flag()
	x.CRC = p.Uint32()
	x.Bytes = p.Text()
	x.Blob = p.Uint()
	x.From = p.obj()
	x.Also = list(p, 2, p.obj)
	x.Off = p.Int()
	x.Len = p.Int()
	return x
}

func (w *writer) effects(es []core.Effect) {
	w.Uint(uint64(len(es)))
	for i := range es {
		w.path(es[i].Path)
		w.op(&es[i].Op)
	}
}

func (p *reader) effects() []core.Effect {
	return list(p, 3, func() (e core.Effect) {
		e.Path = p.path()
		e.Op = p.op()
		return e
	})
}

// Fields of a reply that are there.
const (
	reMore = 1 << iota
	reRev
	reSize
	reVal
	reRows
	reItems
	reFields
)

func fieldsOfReply(r *core.Reply) (has byte) {
	for bit, on := range [...]bool{r.More, r.Rev != 0, r.Size != 0, r.Val != "", len(r.Rows) > 0, len(r.Items) > 0} {
		if on {
			has |= 1 << bit
		}
	}
	return has
}

func (w *writer) reply(r *core.Reply) {
	has := fieldsOfReply(r)
	w.Byte(byte(r.Outcome))
	w.Byte(has)
	if has&reRev != 0 {
		w.Int(r.Rev)
	}
	if has&reSize != 0 {
		w.Int(r.Size)
	}
	if has&reVal != 0 {
		w.blanked(r.Val)
	}
	if has&reRows != 0 {
		w.Uint(uint64(len(r.Rows)))
		for i := range r.Rows {
			w.version(r.Rows[i].Version)
			w.Text(r.Rows[i].Val)
		}
	}
	if has&reItems != 0 {
		w.Uint(uint64(len(r.Items)))
		for i := range r.Items {
			x := &r.Items[i]
			w.Text(x.Key)
			w.Text(x.Upload)
			w.Int(x.Size)
		}
	}
}

func (p *reader) reply() (r core.Reply) {
	r.Outcome = core.Outcome(p.Below(core.Outcomes))
	has := p.Below(reFields)
	r.More = has&reMore != 0
	if has&reRev != 0 {
		r.Rev = p.Int()
	}
	if has&reSize != 0 {
		r.Size = p.Int()
	}
	if has&reVal != 0 {
		r.Val = p.blanked()
	}
	if has&reRows != 0 {
		r.Rows = list(p, 3, func() (x core.Row) {
			x.Version = p.version()
			x.Val = p.Text()
			return x
		})
	}
	if has&reItems != 0 {
		r.Items = list(p, 3, func() (x core.Item) {
			x.Key = p.Text()
			x.Upload = p.Text()
			x.Size = p.Int()
			return x
		})
	}
	p.Need(has == fieldsOfReply(&r))
	return r
}
