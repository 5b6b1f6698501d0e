package law

import (
	"strings"
	"testing"

	"nova/core"
	"nova/core/format"
	"nova/core/keys"
)

// passing is what a judge says of changes to the sound world at a time. The judge was told
// from the beginning what clients ask for.
func passing(t *testing.T, now core.Ms, law Law, do func(m *model)) (found []Breach) {
	t.Helper()
	m := newModel(soundWorld())
	m.judge.ExpectAsks()
	m.judge.SetTime(now)
	do(m)
	for _, b := range m.judge.Check() {
		if b.Law == law {
			found = append(found, b)
		}
	}
	if m.judge.Report().Evaluated[law] == 0 {
		t.Errorf("law %d was evaluated on nothing", law)
	}
	return found
}

func (m *model) put(key, val string) {
	m.w.rev++
	m.setRow(core.Row{Version: core.Version{Key: key, Rev: m.w.rev}, Val: val})
}

func (m *model) ask(a Ask) { m.judge.Apply(Change{Kind: Asked, Ask: a}) }

// checkBreaches checks that the breaches hold a text; "": that there are none.
func checkBreaches(t *testing.T, found []Breach, what string) {
	t.Helper()
	switch {
	case what == "" && len(found) > 0:
		t.Errorf("found %v", found)
	case what != "" && (len(found) != 1 || !strings.Contains(found[0].What, what)):
		t.Errorf("found %v, want %q", found, what)
	}
}

// TestWhoTrims: a watermark may rise over records that a client asked to trim, or that
// are older than the policy, by a clock within the skew; over no others. Stream 9 has a
// policy of 1000 ms. Its records [0, 5) are in an entry, live from 2 on, with the newest
// at 5 ms; [5, 7) and [7, 9) are in spans.
//
// Spec L10: Records go only below a trim that was asked for, when they are older than their policy, or
// by an accepted loss; a stream only when its deletion was asked for, or by its delete-on-empty; what is
// committed after the tombstone is not acknowledged
func TestWhoTrims(t *testing.T) {
	rise := func(m *model, to uint64) { m.put(keys.Trim(9), format.EncodeNumber(to)) }
	skew := core.SpecDials().Skew
	for _, c := range []struct {
		name, what string
		now        core.Ms
		do         func(m *model)
	}{
		{"as asked", "", 1 - skew, func(m *model) { m.ask(Ask{Stream: 9, Trim: 5}); rise(m, 5) }},
		{"to less than was asked", "", 1 - skew, func(m *model) { m.ask(Ask{Stream: 9, Trim: 8}); rise(m, 7) }},
		{"one record above what was asked", "[5, 6): no client", 1 - skew, func(m *model) { m.ask(Ask{Stream: 9, Trim: 5}); m.ask(Ask{Stream: 9, Trim: 3}); rise(m, 6) }},
		{"asked of another stream", "records [2, 5)", 1 - skew, func(m *model) { m.ask(Ask{Stream: 8, Trim: 5}); rise(m, 5) }},
		{"over a settled chunk as it expires", "", 1005 - skew, func(m *model) { rise(m, 5) }},
		{"over a settled chunk before it expires", "records [2, 5)", 1004 - skew, func(m *model) { rise(m, 5) }},
		{"over a span as it expires", "", 1007 - skew, func(m *model) { rise(m, 7) }},
		{"over a span before it expires", "records [5, 7)", 1006 - skew, func(m *model) { rise(m, 7) }},
		{"over a part of a chunk before it expires", "records [2, 3)", 1004 - skew, func(m *model) { rise(m, 3) }},
		{"over what has expired, and what was asked", "", 1005 - skew, func(m *model) { m.ask(Ask{Stream: 9, Trim: 7}); rise(m, 7) }},
		{"over an entry whose object cannot be read", "records [2, 5)", 1004 - skew, func(m *model) {
			m.w.row(4, func(r *format.Ref) { r.Entries[0].Newest = 5 })
			m.setRow(m.w.rows[keys.Ref(9, 4)])
			m.dropObject(m.w.obj(tailAt))
			rise(m, 5)
		}},
		{"without a policy", "no age policy", 1 << 40, func(m *model) {
			m.put(keys.Stream(9), format.Stream{Bucket: "b", Name: "n", Policy: 1}.Encode())
			rise(m, 5)
		}},
	} {
		t.Run(c.name, func(t *testing.T) { checkBreaches(t, passing(t, c.now, 3, c.do), c.what) })
	}
}

// TestWhoDeletes: a tombstone needs a client's request, or a stream that has been empty for long enough.
//
// Spec L10.
func TestWhoDeletes(t *testing.T) {
	bury := func(m *model) {
		m.put(keys.Stream(9), format.Stream{Bucket: "b", Name: "n", MaxAge: 1000, Deleted: true}.Encode())
	}
	checkBreaches(t, passing(t, 1, 3, func(m *model) { m.ask(Ask{Stream: 9, Delete: true}); bury(m) }), "")
	checkBreaches(t, passing(t, 1, 3, func(m *model) { m.ask(Ask{Stream: 10, Delete: true}); bury(m) }), "no client asked for it")

	const minAge = 3_600_000
	asEmpty := func(records uint64) func(*model) {
		return func(m *model) {
			s := format.Stream{Bucket: "b", Name: "empty", DeleteOnEmpty: minAge}
			m.put(keys.Stream(77), s.Encode())
			m.put(keys.Writer(77), format.Writer{Star: "s", Epoch: 1, End: records}.Encode())
			s.Deleted = true
			m.put(keys.Stream(77), s.Encode())
		}
	}
	checkBreaches(t, passing(t, minAge, 3, asEmpty(0)), "")
	checkBreaches(t, passing(t, minAge, 3, asEmpty(1)), "deleted as empty, and has records")
	checkBreaches(t, passing(t, minAge/2, 3, asEmpty(0)), "before its minimum age")
}

// TestUnheard: a judge that is not told what clients ask for does not judge who trims or
// deletes.
func TestUnheard(t *testing.T) {
	m := newModel(soundWorld())
	m.judge.SetTime(1)
	m.put(keys.Trim(9), format.EncodeNumber(9))
	for _, b := range m.judge.Check() {
		if b.Law == 3 {
			t.Error(b)
		}
	}
}

// TestFinalWalk: the final walk is due one quiesce after the first walk, less the skew;
// the tombstone goes no sooner.
//
// Spec L13.
func TestFinalWalk(t *testing.T) {
	d := core.SpecDials()
	bury := func(m *model) {
		m.put(keys.Stream(9), format.Stream{Bucket: "b", Name: "n", Deleted: true, DeletedAt: 1}.Encode())
	}
	final := func(m *model, at core.Ms) {
		m.put(keys.DueTeardown(keys.ShardOfStream(9, m.w.d.Shards), at, 9, true), format.TeardownMarker{DeletedAt: 1}.Encode())
	}
	least := d.Quiesce - d.Skew
	for _, c := range []struct {
		name, what string
		do         func(m *model)
	}{
		{"a quiesce after the tombstone", "", func(m *model) { bury(m); final(m, 1000+least) }},
		{"sooner", "the final walk is due", func(m *model) { bury(m); final(m, 1000+least-1) }},
		{"a quiesce after the last row went", "", func(m *model) {
			bury(m)
			m.judge.SetTime(5000)
			m.dropRow(keys.Ref(9, 4))
			final(m, 5000+least)
		}},
		{"measured from the deletion", "the final walk is due", func(m *model) {
			bury(m)
			m.judge.SetTime(50000)
			m.dropRow(keys.Ref(9, 4))
			final(m, 1000+d.Quiesce)
		}},
		{"the tombstone goes in time", "", func(m *model) {
			bury(m)
			final(m, 1000+least)
			m.judge.SetTime(1000 + least)
			m.dropRow(keys.Stream(9))
		}},
		{"the tombstone goes too soon", "the tombstone went", func(m *model) {
			bury(m)
			final(m, 1000+least)
			m.judge.SetTime(1000 + least - 1)
			m.dropRow(keys.Stream(9))
		}},
		{"the tombstone goes without a final walk", "no final walk", func(m *model) { bury(m); m.judge.SetTime(1 << 40); m.dropRow(keys.Stream(9)) }},
	} {
		t.Run(c.name, func(t *testing.T) {
			var found []Breach
			for _, b := range passing(t, 1000, 8, c.do) {
				if strings.Contains(b.What, "final walk") || strings.Contains(b.What, "tombstone went") {
					found = append(found, b)
				}
			}
			checkBreaches(t, found, c.what)
		})
	}
}

// TestRetentionComesBack: while a stream has no rows, its retention marker is due again one
// whole policy after its last date.
//
// Spec L12.
func TestRetentionComesBack(t *testing.T) {
	arm := func(m *model, at core.Ms, x format.RetentionMarker) {
		for k := range m.w.rows {
			if strings.HasPrefix(k, "due/retention/") {
				m.dropRow(k)
			}
		}
		m.put(keys.DueRetention(keys.ShardOfStream(9, m.w.d.Shards), at, 9), x.Encode())
	}
	rowless := func(m *model) {
		m.dropRow(keys.Ref(9, 4))
		m.dropRow(keys.Ref(9, 8))
		arm(m, 5000, format.RetentionMarker{}) // of a pass that has seen the rows go
		m.judge.SetTime(5000)
	}
	for _, c := range []struct {
		name, what string
		do         func(m *model)
	}{
		{"a policy later", "", func(m *model) { rowless(m); arm(m, 6000, format.RetentionMarker{}) }},
		{"sooner", "is due again 999 ms later", func(m *model) { rowless(m); arm(m, 5999, format.RetentionMarker{}) }},
		{"at once, for it has failed", "", func(m *model) { rowless(m); arm(m, 5001, format.RetentionMarker{Attempts: 1}) }},
		{"by another policy", "", func(m *model) { rowless(m); arm(m, 5001, format.RetentionMarker{Policy: 1}) }},
		{"while a row stands", "", func(m *model) {
			arm(m, 5000, format.RetentionMarker{})
			m.judge.SetTime(5000)
			arm(m, 5001, format.RetentionMarker{})
		}},
	} {
		t.Run(c.name, func(t *testing.T) {
			m := newModel(soundWorld())
			m.judge.SetTime(1000)
			c.do(m)
			var found []Breach
			for _, b := range m.judge.Check() {
				if b.Law == 8 {
					found = append(found, b)
				}
			}
			checkBreaches(t, found, c.what)
		})
	}
}
