package format

import (
	"slices"
	"strings"

	"nova/core"
)

// Records is the records [First, End) of a stream.
type Records struct{ First, End uint64 }

// DamagedRecords is the value of damage/records/{stream}/{first}: records of one span or catalog
// entry of which no store has an intact copy. It needs format 3. The value of damage/repaired/… has the
// same form, with all records of the entry.
type DamagedRecords struct {
	Object   string    // the key of the slot or the settled object
	Ranges   []Records // at least one; they ascend and do not touch; immutable
	Absent   bool      // no store has the object; otherwise one has other bytes
	Accepted bool      // a person has accepted that the records are lost
	Since    core.Ms
	Hold     Hold `json:",omitzero"`
}

// Hold says how long auditors have kept the sources of a damaged settled object.
type Hold struct {
	TriedAt  core.Ms // when an auditor last counted a try to rebuild the object; 0: none has
	Lasted   core.Ms // from the first try to that one
	Released bool    // the sources may go: their time is up, or none has a damaged record
}

// Holds reports whether the sources of the damaged records must be kept. A slot has no sources.
func (d *DamagedRecords) Holds() bool {
	return strings.HasPrefix(d.Object, "data/") && !d.Hold.Released
}

// End is the sequence number after the last damaged record, or 0.
func (d *DamagedRecords) End() uint64 {
	if len(d.Ranges) == 0 {
		return 0
	}
	return d.Ranges[len(d.Ranges)-1].End
}

// Covers reports whether the records [first, end) are all among the damaged ones.
func (d *DamagedRecords) Covers(first, end uint64) bool {
	return slices.ContainsFunc(d.Ranges, func(r Records) bool { return r.First <= first && end <= r.End })
}

// Encode is the value of damage/records/….
func (d DamagedRecords) Encode() string {
	w := beginValue(tagDamagedRecords, 24+len(d.Object)+8*len(d.Ranges))
	w.text(d.Object)
	hasHold := d.Hold != Hold{}
	w.flags(d.Absent, d.Accepted, hasHold)
	w.ms(d.Since)
	w.uvarint(uint64(len(d.Ranges)))
	for _, r := range d.Ranges {
		w.uvarint(r.First)
		w.uvarint(r.End)
	}
	if hasHold {
		w.ms(d.Hold.TriedAt)
		w.ms(d.Hold.Lasted)
		w.flags(d.Hold.Released)
	}
	return w.end()
}

// DecodeDamagedRecords decodes the value of damage/records/….
func DecodeDamagedRecords(v string) (DamagedRecords, error) {
	r := openValue(tagDamagedRecords, v)
	d := DamagedRecords{Object: r.text()}
	var hasHold bool
	r.flags(&d.Absent, &d.Accepted, &hasHold)
	d.Since = r.ms()
	d.Ranges = make([]Records, r.count(2))
	for i := range d.Ranges {
		d.Ranges[i] = Records{First: r.uvarint(), End: r.uvarint()}
		r.check(d.Ranges[i].First < d.Ranges[i].End && (i == 0 || d.Ranges[i-1].End < d.Ranges[i].First), "ranges that are empty or do not ascend")
	}
	r.check(len(d.Ranges) > 0, "no range")
	if hasHold {
		d.Hold = Hold{TriedAt: r.ms(), Lasted: r.ms()}
		r.flags(&d.Hold.Released)
		r.check(d.Hold != Hold{}, "a hold that says nothing")
	}
	if err := r.finish(); err != nil {
		return DamagedRecords{}, err
	}
	return d, nil
}

// DamagedCopies is the value of damage/copies/{objectKey}: the stores whose copy of a slot, or of
// an object of a backup or the change log, is missing or damaged. It needs format 3.
type DamagedCopies struct {
	Stores []core.Store // that should have the object; immutable
	Bad    []core.Store // at least one of them; immutable
	Since  core.Ms
}

// Encode is the value of damage/copies/….
func (d DamagedCopies) Encode() string {
	w := beginValue(tagDamagedCopies, 96)
	w.ms(d.Since)
	w.uvarint(uint64(len(d.Stores)))
	for _, s := range d.Stores {
		w.text(string(s))
		w.flags(slices.Contains(d.Bad, s))
	}
	return w.end()
}

// DecodeDamagedCopies decodes the value of damage/copies/….
func DecodeDamagedCopies(v string) (DamagedCopies, error) {
	r := openValue(tagDamagedCopies, v)
	d := DamagedCopies{Since: r.ms()}
	d.Stores = make([]core.Store, r.count(2))
	for i := range d.Stores {
		var bad bool
		d.Stores[i] = core.Store(r.text())
		r.check(!slices.Contains(d.Stores[:i], d.Stores[i]), "a store twice")
		if r.flags(&bad); bad {
			d.Bad = append(d.Bad, d.Stores[i])
		}
	}
	r.check(len(d.Bad) > 0, "no damaged copy")
	if err := r.finish(); err != nil {
		return DamagedCopies{}, err
	}
	return d, nil
}

// lostCRC marks a lost chunk. The checksum of no bytes is 0, so no other chunk has both.
const lostCRC = 1<<32 - 1

// Lost reports whether a chunk of a settled object only stands for records whose loss a person has
// accepted. It has no bytes. Such a chunk needs format 3.
func (c *Chunk) Lost() bool { return c.Len == 0 && c.CRC == lostCRC }

// WithLost returns the footer with the damaged chunks marked as lost. The others keep their offsets.
func (f Footer) WithLost(d *DamagedRecords) Footer {
	chunks := f.Chunks()
	for i := range chunks {
		if c := &chunks[i]; d.Covers(c.First, c.End()) {
			c.Len, c.Saved, c.CRC = 0, 0, lostCRC
		}
	}
	return EncodeFooter(chunks)
}
