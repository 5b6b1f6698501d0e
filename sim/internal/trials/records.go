package trials

import (
	"fmt"
	"slices"

	"nova/core"
	"nova/core/duty"
	"nova/core/format"
	"nova/core/keys"
	"nova/sim"
	"nova/sim/checks"
)

// rechecks is how often an object is checked, while its damage comes, grows and goes.
const rechecks = 3

// records holds that a row of damage/records names exactly the records without an intact copy.
func (t *trial) records() {
	p := t.place()
	key, chunks := keys.DamagedRecords(t.stream, p.First), p.Chunks
	if !p.InSlot() { // Damage of dead chunks is no finding.
		chunks = checks.FooterOf(t.home().Lookup(p.Key)).Chunks()
	}
	t.retireSome(p.Stores)
	if t.oneIn(8) {
		t.note("the loss of an earlier revision was accepted")
		t.put(key, format.DamagedRecords{Object: "data/earlier", Ranges: []format.Records{p.Records}, Accepted: true}.Encode())
	}
	for range rechecks {
		suspect := duty.Suspect{Stream: t.stream, Record: pick(t, []uint64{p.First, p.End - 1}), ReadOnly: t.oneIn(8)}
		if was, err := format.DecodeDamagedRecords(t.row(key).Val); err == nil {
			suspect.Record, suspect.Known = p.First, t.oneIn(2)
			if t.oneIn(2) {
				t.note("the loss is accepted")
				t.apply(duty.AcceptDamage(t.row(key).Version, was))
			}
		}
		t.dropRows("due/reap/")
		t.harm(p.Key, p.Stores, chunks)
		t.disturb(p.Stores, 10)
		t.garbleAt = pick(t, []int{t.random.IntN(8), t.failAt + 1})
		t.note("a check begins")
		if suspect.Record%2 == 0 {
			suspect.Object = p.Key
		}
		t.sim.NoteInput(suspect)
		var check duty.RecordCheck
		before := t.row(key).Val
		v := t.run(func(turn core.Turn) core.Verdict { return check.Step(turn, &t.env, suspect) })

		want, wantRow, why := t.damageOf(&p, before, suspect.Known), "", ""
		if want.Since == 0 && want.Ranges != nil {
			want.Since = check.Found.Since
		}
		if (v != core.Done && !t.unheard) || suspect.ReadOnly {
			wantRow = before
		} else if want.Ranges != nil {
			wantRow = want.Encode()
		}
		switch after := t.row(key).Val; {
		case v != core.Done && (v != core.Again || t.failed == nil):
			why = "fails without cause"
		case v == core.Done && check.Found.Encode() != want.Encode():
			why = fmt.Sprintf("finds %s, and not %s", sim.Describe(check.Found), sim.Describe(want))
		case after != wantRow || check.Recorded != (v == core.Done && after == want.Encode()):
			why = fmt.Sprintf("leaves the row %q, for %q, and says that it is recorded: %t", after, wantRow, check.Recorded)
		case before != "" && after == "" && !p.InSlot() && !t.hasReapCheck(p.Key):
			why = "drops its row, and arms no reap-check"
		}
		if why != "" {
			t.wrong(fmt.Sprintf("the check of %s in %s %s", sim.Describe(suspect), p.Key, why))
		}
	}
}

// damageOf returns what a check must find, given the value of its row.
func (t *trial) damageOf(p *checks.Place, row string, known bool) format.DamagedRecords {
	was, _ := format.DecodeDamagedRecords(row)
	if was.Object != p.Key {
		was, known = format.DamagedRecords{}, false
	}
	want := format.DamagedRecords{Object: p.Key, Since: was.Since, Accepted: was.Accepted}
	among := p.Records
	if known && !was.Accepted {
		among = format.Records{First: was.Ranges[0].First, End: was.Ranges[len(was.Ranges)-1].End}
	}
	for _, c := range p.Chunks {
		switch last := len(want.Ranges) - 1; {
		case c.Lost() || c.First < among.First || c.End() > among.End || p.Intact(t.world, &c):
		case last >= 0 && want.Ranges[last].End == c.First:
			want.Ranges[last].End = c.End()
		default:
			want.Ranges = append(want.Ranges, format.Records{First: c.First, End: c.End()})
		}
	}
	if !p.Readable(t.world) {
		want.Ranges = []format.Records{p.Records}
	}
	if want.Ranges == nil {
		return format.DamagedRecords{}
	}
	for _, r := range want.Ranges {
		holds := func(x format.Records) bool { return x.First <= r.First && r.End <= x.End }
		want.Accepted = want.Accepted && slices.ContainsFunc(was.Ranges, holds)
	}
	want.Absent = !slices.ContainsFunc(p.Stores, func(s core.Store) bool {
		return !t.world.Bucket(s).Retired && t.world.Bucket(s).Served(p.Key) != nil
	})
	return want
}
