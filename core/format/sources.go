package format

import "nova/core"

// Source is the value of source/{stream}/{first}/{objectKey}. It describes slots or a settled object that
// a rewrite has copied records from, and that auditors have not deleted yet.
type Source struct {
	End uint64 // the sequence number after the source's last record

	// Of slots only.
	Stores []core.Store // of their chain; immutable
	Slots  []uint64     // ascending; immutable

	// Of a settled object only.
	Unchecked string // the key of the row that asks for the check of the object that has replaced it
	Base      bool   // it is the first of the objects that the rewrite has replaced
}

// Encode is the value of source/….
func (s Source) Encode() string {
	w := beginValue(tagSource, 32+2*len(s.Slots)+len(s.Unchecked))
	w.uvarint(s.End)
	w.text(s.Unchecked)
	w.flags(s.Base)
	w.stores(s.Stores)
	w.uvarint(uint64(len(s.Slots)))
	var previous uint64
	for _, slot := range s.Slots {
		w.uvarint(slot - previous)
		previous = slot
	}
	return w.end()
}

// DecodeSource decodes the value of source/….
func DecodeSource(v string) (Source, error) {
	r := openValue(tagSource, v)
	s := Source{End: r.uvarint(), Unchecked: r.text()}
	r.flags(&s.Base)
	s.Stores = r.stores()
	var previous uint64
	for i := range r.count(1) {
		slot := previous + r.uvarint()
		r.check(i == 0 || slot > previous, "slots that do not ascend")
		s.Slots, previous = append(s.Slots, slot), slot
	}
	if err := r.finish(); err != nil {
		return Source{}, err
	}
	return s, nil
}

// Unchecked is the value of unchecked/{sourceKey}/{stream}/{first}. It describes a new settled object,
// which an auditor must check before it deletes any of the object's sources.
type Unchecked struct {
	Object   string // its key
	Last     uint64 // its last record
	Off, Len int64  // the bytes to check, which end with the object
	CRC      uint32 // of those bytes
	LastSlot uint64 // of its sources, if the row's key names a slot
}

// Encode is the value of unchecked/….
func (u Unchecked) Encode() string {
	w := beginValue(tagUnchecked, 32+len(u.Object))
	w.text(u.Object)
	w.uvarint(u.Last)
	w.size(u.Off)
	w.size(u.Len)
	w.uvarint(uint64(u.CRC))
	w.uvarint(u.LastSlot)
	return w.end()
}

// DecodeUnchecked decodes the value of unchecked/….
func DecodeUnchecked(v string) (Unchecked, error) {
	r := openValue(tagUnchecked, v)
	u := Unchecked{Object: r.text(), Last: r.uvarint(), Off: r.size(), Len: r.size(), CRC: r.uvarint32(), LastSlot: r.uvarint()}
	if err := r.finish(); err != nil {
		return Unchecked{}, err
	}
	return u, nil
}
