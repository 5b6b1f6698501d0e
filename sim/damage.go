package sim

import (
	"slices"
	"strings"

	"nova/core"
	"nova/core/format"
	"nova/faults"
)

// answerDamaged damages the answer to a read of a footer, or of an object's last bytes. Two times in five the host notices
// the damage: the outcome is Damaged. Otherwise the outcome is OK, and one bit has changed, or the
// end of the bytes is missing. Stores give no checksum for a part of an object: only the checksums
// in the footer itself show the damage.
func (s *Sim) answerDamaged(e *Effect) {
	s.recordOfEffect(DamagedAnswer, e, 0)
	form := s.tape.Choose(5)
	if form < 2 {
		s.answer(e, core.Reply{Outcome: core.Damaged})
		return
	}
	s.landEffect(e)
	r := e.reply
	if n := len(r.Val); r.Outcome == core.OK && n > 0 {
		// Near the end, where the footer is: a tail may begin with bytes of chunks.
		at := n - 1 - s.tape.Choose(min(n, damageDistance))
		switch {
		case form == 4 && e.Op.Kind == core.KReadTail: // Only the trailer, as of an object whose footer is longer than the read.
			r.Val = r.Val[max(0, n-format.TrailerSize):]
		case form == 2:
			b := []byte(r.Val)
			b[at] ^= 1 << s.tape.Choose(8)
			r.Val = string(b)
		default:
			r.Val = r.Val[:at]
		}
	}
	s.answer(e, r)
}

// slotRead is one machine's reads of one copy of an object.
type slotRead struct {
	path  core.Path
	store core.Store
	key   string
}

// damagedInARow bounds the damaged answers in a row to a slotRead. No reader can tell more of them
// from a damaged object, which runs inject as such.
const damagedInARow = 3

// sparesRead counts an answer that is to be damaged, and reports whether it must stay intact.
func (p *Proc) sparesRead(e *Effect) bool {
	partOfTail := p.Sim.Options.LongFooters && e.Op.Kind == core.KReadRange && strings.HasPrefix(e.Op.Key, "chain/")
	if e.spared || partOfTail {
		return true
	}
	if p.damagedReads == nil {
		p.damagedReads = map[slotRead]int{}
	}
	read := slotRead{e.Path, e.Op.Store, e.Op.Key}
	p.damagedReads[read]++
	e.spared = p.damagedReads[read]%(damagedInARow+1) == 0
	return e.spared
}

// damageDistance is how many bytes before the end of an answer the damage is at most.
const damageDistance = 256

// beginRowDamage damages one of the rows that an effect is about to read, for a while. Whoever
// reads the row meanwhile gets a value that does not decode. The row in the metastore is as it was,
// and the laws judge it so. Mostly the damage lasts until the marker of a duty that needs the row
// is parked.
func (s *Sim) beginRowDamage(e *Effect) {
	from, end, most := e.Op.Key, e.Op.Key+"\x00", 1
	if e.Op.Kind == core.KScan {
		end, most = e.Op.End, int(e.Op.Num)
	}
	var keys []string
	s.World.Meta.Range(from, end, func(r core.Row) bool {
		if isRestorable(r.Key) {
			keys = append(keys, r.Key)
		}
		most--
		return most > 0
	})
	if keys == nil {
		return
	}
	key := keys[s.tape.Choose(len(keys))]
	long := 1 + s.drawTimeBelow(int(2*s.Dials.ReadGrace))
	s.Logf(nil, "damaged", "%s for %d ms", key, long)
	if !slices.Contains(s.damagedRows, key) {
		s.damagedRows = append(s.damagedRows, key)
	}
	s.endOutageAfter("damaged "+key, long, func() {
		s.damagedRows = slices.DeleteFunc(s.damagedRows, func(k string) bool { return k == key })
	})
}

// isRestorable reports whether an operator could restore a row, from other rows or from a backup.
// This holds for rows that say what is stored. Leases, and markers whose keys hold a time, change too fast.
func isRestorable(key string) bool {
	for _, of := range [...]string{"stream/", "ref/", "trim/", "writer/", "chain/", "counter/", "gone/", "due/denorm/", "due/orphan/"} {
		if strings.HasPrefix(key, of) {
			return true
		}
	}
	return false
}

// undecodable is the value that readers get of a damaged row.
const undecodable = "?"

// damageReply replaces the values of damaged rows in an answer of the metastore.
func (s *Sim) damageReply(e *Effect, r *core.Reply) {
	if len(s.damagedRows) == 0 || r.Outcome != core.OK {
		return
	}
	if e.Op.Kind == core.KGet && slices.Contains(s.damagedRows, e.Op.Key) && !s.isMisdatedBatch(r.Val) {
		r.Val = s.meetDamagedRow(e, e.Op.Key)
	}
	for i := range r.Rows {
		if slices.Contains(s.damagedRows, r.Rows[i].Key) {
			r.Rows = slices.Clone(r.Rows)
			r.Rows[i].Val = s.meetDamagedRow(e, r.Rows[i].Key)
		}
	}
}

// meetDamagedRow counts and records that an effect reads a damaged row, and returns what it gets.
func (s *Sim) meetDamagedRow(e *Effect, key string) string {
	s.countFault(faults.DamagedRow)
	e.meet(s.lastingRecord(DamagedRow, "", s.outageEnds["damaged "+key], key), key)
	return undecodable
}

// isMisdatedBatch reports whether a value is a batch marker dated by a wrong clock. If it were
// damaged too, its schedule row would rightly move alone, and the laws see the marker undamaged.
func (s *Sim) isMisdatedBatch(val string) bool {
	marker, err := format.DecodeBatchMarker(val)
	return err == nil && marker.Ready > s.now+s.Dials.FarAhead
}

// AnswerDamaged reports whether a row or a footer in the effect's reply was damaged on its way.
func (e *Effect) AnswerDamaged() bool { return e.Met(DamagedReply) != nil }

// HarmedObject returns the key of an object that the effect names or copies from, and that was lost or
// damaged in that store as the effect landed, or had copied such damage. It returns "" if there is none.
func (e *Effect) HarmedObject() string { return e.lastMet(HarmedObject).key }

// meetHarm records that an effect lands on a lost or damaged object, or copies from one.
func (s *Sim) meetHarm(e *Effect) {
	key := s.harmedObjectOf(&e.Op)
	if key == "" {
		return
	}
	r := s.lastingRecord(HarmedObject, "", Forever, key)
	if e.meet(r, key); !r.Touched(e.Op.Key) {
		r.Keys = append(r.Keys, e.Op.Key)
	}
}

// meetCopiedHarm records that an effect finds damage in an output that has copied a harmed object.
func (s *Sim) meetCopiedHarm(e *Effect) {
	r := s.lastRecord(HarmedObject, func(r *FaultRecord) bool { return slices.Contains(r.Keys[1:], e.Op.Key) })
	if r != nil && e.Met(HarmedObject) == nil {
		e.meet(r, e.Op.Key)
	}
}

func (s *Sim) harmedObjectOf(op *core.Op) string {
	if !op.IsStore() {
		return ""
	}
	isHarmed := func(at core.Obj) bool {
		b := s.World.Bucket(at.Store)
		return b != nil && b.IsHarmed(at.Key)
	}
	if isHarmed(op.Obj()) {
		return op.Key
	}
	for i := range op.Body {
		if p := &op.Body[i]; p.Kind == core.Range && (isHarmed(p.From) || slices.ContainsFunc(p.Also, isHarmed)) {
			return p.From.Key
		}
	}
	return ""
}
