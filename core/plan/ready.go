package plan

import (
	"nova/core"
	"nova/core/format"
)

// Ready is when a batch marker is ripe: one linger after its birth if a stream
// crossed the size trigger in the batch, one age cap after its birth otherwise.
func Ready(d *core.Dials, class core.Class, birth core.Ms, crossing bool) core.Ms {
	if crossing {
		return birth + d.Linger[class]
	}
	return birth + d.AgeCap[class]
}

// Residue is the new form of a batch marker whose rewrite left something in the
// slots: it waits for the age cap.
func Residue(d *core.Dials, b format.BatchMarker) format.BatchMarker {
	b.Crossing = false
	b.Ready = Ready(d, b.Class, b.Birth, false)
	return b
}

// RipeByLinger reports whether a batch marker is ripe by its linger, before the age cap.
// Then only streams that meet the size trigger are rewritten.
func RipeByLinger(d *core.Dials, b *format.BatchMarker, now core.Ms) bool {
	return b.Crossing && now < Ready(d, b.Class, b.Birth, false)
}

// Backoff is how long a marker waits after a failure. The wait doubles with each
// attempt, up to BackoffMax.
func Backoff(d *core.Dials, attempts format.Attempts) core.Ms {
	w := d.BackoffFirst
	for range attempts {
		if w >= d.BackoffMax/2 {
			return d.BackoffMax
		}
		w *= 2
	}
	return min(w, d.BackoffMax)
}

// OrphanAt is the time in the key of an intent's schedule row. The drain reads the
// schedule up to one orphan grace ago. So an intent comes up one orphan grace after
// its birth, and once condemned one read grace after the last look at it.
func OrphanAt(d *core.Dials, x *format.Intent) core.Ms {
	if !x.Condemned {
		return x.Birth
	}
	return max(0, x.JudgedAt+d.ReadGrace-d.OrphanGrace)
}

// OrphanRipe reports whether an intent that its schedule brought up may be judged
// now. An intent that was born in the future, by more than the skew of two clocks,
// was dated by a wrong clock; its schedule row was corrected, so it is ripe.
func OrphanRipe(d *core.Dials, x *format.Intent, now core.Ms) bool {
	if !x.Condemned {
		return now >= x.Birth+d.OrphanGrace || x.Birth > now+2*d.Skew
	}
	return x.Look == format.LookNone || now >= x.JudgedAt+d.ReadGrace || LookedAhead(d, x, now)
}

// LookedAhead reports whether the first look at a condemned intent has a time from a
// wrong clock, in the future. Then the duty looks a first time again, and the read
// grace begins anew.
func LookedAhead(d *core.Dials, x *format.Intent, now core.Ms) bool {
	return x.Condemned && x.Look != format.LookNone && x.JudgedAt > now+2*d.Skew
}
