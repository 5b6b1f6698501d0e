package format

import "nova/core"

func (w *writer) attempts(a Attempts) { w.uvarint(uint64(a)) }

func (r *reader) attempts() Attempts {
	v := r.uvarint()
	r.check(v <= 1<<16-1, "more attempts than are counted")
	if r.problem != "" {
		return 0
	}
	return Attempts(v)
}

// Encode is the value of due/settle.
func (m SettleMarker) Encode() string {
	w := beginValue(tagSettleMark, 3)
	w.attempts(m.Attempts)
	return w.end()
}

// DecodeSettleMarker decodes the value of due/settle.
func DecodeSettleMarker(v string) (SettleMarker, error) {
	r := openValue(tagSettleMark, v)
	m := SettleMarker{Attempts: r.attempts()}
	if err := r.finish(); err != nil {
		return SettleMarker{}, err
	}
	return m, nil
}

// Encode is the value of due/retention.
func (m RetentionMarker) Encode() string {
	w := beginValue(tagRetentionMark, 8)
	w.attempts(m.Attempts)
	w.uvarint(uint64(m.Policy))
	return w.end()
}

// DecodeRetentionMarker decodes the value of due/retention.
func DecodeRetentionMarker(v string) (RetentionMarker, error) {
	r := openValue(tagRetentionMark, v)
	m := RetentionMarker{Attempts: r.attempts(), Policy: r.uvarint32()}
	if err := r.finish(); err != nil {
		return RetentionMarker{}, err
	}
	return m, nil
}

// Encode is the value of due/trimcheck.
func (m TrimCheckMarker) Encode() string {
	w := beginValue(tagTrimMark, 3)
	w.attempts(m.Attempts)
	return w.end()
}

// DecodeTrimCheckMarker decodes the value of due/trimcheck.
func DecodeTrimCheckMarker(v string) (TrimCheckMarker, error) {
	r := openValue(tagTrimMark, v)
	m := TrimCheckMarker{Attempts: r.attempts()}
	if err := r.finish(); err != nil {
		return TrimCheckMarker{}, err
	}
	return m, nil
}

// Encode is the value of due/reap and due/gc.
func (m ReapMarker) Encode() string {
	w := beginValue(tagReapMark, 40)
	w.attempts(m.Attempts)
	w.class(m.Class)
	w.window(m.Footer)
	w.flags(m.Confirmed, m.Trimmed)
	w.size(m.Dead)
	w.ms(m.NotBefore)
	return w.end()
}

// DecodeReapMarker decodes the value of due/reap and due/gc.
func DecodeReapMarker(v string) (ReapMarker, error) {
	var m ReapMarker
	r := openValue(tagReapMark, v)
	m.Attempts = r.attempts()
	m.Class = r.class()
	m.Footer = r.window()
	r.flags(&m.Confirmed, &m.Trimmed)
	m.Dead = r.size()
	m.NotBefore = r.ms()
	if err := r.finish(); err != nil {
		return ReapMarker{}, err
	}
	return m, nil
}

// Encode is the value of due/teardown.
func (m TeardownMarker) Encode() string {
	w := beginValue(tagTeardownMark, 13)
	w.attempts(m.Attempts)
	w.ms(m.DeletedAt)
	return w.end()
}

// DecodeTeardownMarker decodes the value of due/teardown.
func DecodeTeardownMarker(v string) (TeardownMarker, error) {
	var m TeardownMarker
	r := openValue(tagTeardownMark, v)
	m.Attempts = r.attempts()
	m.DeletedAt = r.ms()
	if err := r.finish(); err != nil {
		return TeardownMarker{}, err
	}
	return m, nil
}

// Encode is the value of due/denorm.
func (m BatchMarker) Encode() string {
	w := beginValue(tagBatchMark, 64+len(m.Slots)*21)
	w.attempts(m.Attempts)
	w.class(m.Class)
	w.ms(m.Birth)
	w.ms(m.Ready)
	counted := m.Load.Rows > 0
	w.flags(m.Crossing, m.Parked, m.Spread, counted)
	w.ms(m.Missing)
	if counted {
		w.size(m.Load.Rows)
		w.size(m.Load.Staged)
		w.size(m.Load.Busy)
		w.size(m.Load.Streams)
	}
	w.uvarint(uint64(len(m.Slots)))
	for i := range m.Slots {
		w.uvarint(m.Slots[i].Slot)
		w.window(m.Slots[i].Footer)
		w.b = append(w.b, byte(m.Slots[i].State))
	}
	return w.end()
}

const leastInventory = 4 // bytes that an inventory has at least, encoded

// DecodeBatchMarker decodes the value of due/denorm. There is at least one slot, and
// slots ascend.
func DecodeBatchMarker(v string) (BatchMarker, error) {
	var m BatchMarker
	r := openValue(tagBatchMark, v)
	m.Attempts = r.attempts()
	m.Class = r.class()
	m.Birth = r.ms()
	m.Ready = r.ms()
	var counted bool
	r.flags(&m.Crossing, &m.Parked, &m.Spread, &counted)
	m.Missing = r.ms()
	if counted {
		m.Load = BatchLoad{Rows: r.size(), Staged: r.size(), Busy: r.size(), Streams: r.size()}
		r.check(m.Load.Rows > 0, "a load without rows")
	}
	if n := r.count(leastInventory); n > 0 {
		m.Slots = make([]BatchSlot, n)
	}
	for i := range m.Slots {
		m.Slots[i] = BatchSlot{Slot: r.uvarint(), Footer: r.window(), State: SlotState(r.byte())}
		r.check(m.Slots[i].State <= SlotWrittenOff, "a slot in a state that does not exist")
		r.check(i == 0 || m.Slots[i-1].Slot < m.Slots[i].Slot, "an inventory that does not ascend")
	}
	r.check(len(m.Slots) > 0, "an empty inventory")
	if err := r.finish(); err != nil {
		return BatchMarker{}, err
	}
	return m, nil
}

// Encode is the value of due/orphan.
func (x Intent) Encode() string {
	w := beginValue(tagIntent, 64+len(x.Store)+len(x.Attempt))
	w.attempts(x.Attempts)
	w.class(x.Class)
	w.text(string(x.Store))
	w.ms(x.Birth)
	w.text(x.Attempt)
	w.uvarint(uint64(x.Generation))
	w.varint(x.CreatedRev)
	w.flags(x.Condemned, x.Shared)
	w.ms(x.JudgedAt)
	w.b = append(w.b, byte(x.Look))
	return w.end()
}

// DecodeIntent decodes the value of due/orphan.
func DecodeIntent(v string) (Intent, error) {
	var x Intent
	r := openValue(tagIntent, v)
	x.Attempts = r.attempts()
	x.Class = r.class()
	x.Store = core.Store(r.text())
	x.Birth = r.ms()
	x.Attempt = r.text()
	x.Generation = r.uvarint32()
	x.CreatedRev = r.varint()
	r.flags(&x.Condemned, &x.Shared)
	x.JudgedAt = r.ms()
	x.Look = Look(r.byte())
	r.check(x.Look <= LookVisible, "a look that does not exist")
	if err := r.finish(); err != nil {
		return Intent{}, err
	}
	return x, nil
}

// Encode is the value of park/….
func (p Parked) Encode() string {
	w := beginValue(tagParked, 24+len(p.Reason)+len(p.Value))
	w.text(p.Reason)
	w.ms(p.At)
	w.text(p.Value)
	return w.end()
}

// DecodeParked decodes the value of park/….
func DecodeParked(v string) (Parked, error) {
	var p Parked
	r := openValue(tagParked, v)
	p.Reason = r.text()
	p.At = r.ms()
	p.Value = r.text()
	if err := r.finish(); err != nil {
		return Parked{}, err
	}
	return p, nil
}
