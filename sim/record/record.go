package record

import (
	"strings"

	"nova/core"
	"nova/core/law"
	"nova/faults"
	"nova/sim"
	"nova/sim/world"
)

// Record is a run as data: what the run was given, every choice in it, and how it ended. A
// choice names what it was about. So a record repeats its run to the byte while the code is the
// same, and as far as the names still fit when the code has changed (player).
type Record struct {
	Seed    uint64
	Plan    faults.Plan
	Effects int  // as given: 0 if drawn
	Instant bool // as given
	Dials   core.Dials
	Options *sim.Options // nil in a record of release 0.4 or older
	Dialect world.Dialect
	Commit  string // of the source that ran, or ""
	Go      string // version
	Planted string // the planted bug that it found, or ""

	Sum    uint64 // the run's fingerprint
	Breach *law.Breach
	Origin []sim.OriginLine // nil: the run began in an empty cluster
	Actors []sim.CastMember
	Lines  []*Line
	Tape   []uint32 // the raw choices; nil in a record that was edited
}

// options returns the options of the run.
func (r *Record) options() *sim.Options {
	if r.Options == nil {
		return new(sim.OptionsByDials(&r.Dials))
	}
	return r.Options
}

// ID is the identity of an effect: the process that sent it, the path in its machine, the kind
// of operation, and the key without its numbers, because numbers change when an earlier choice
// is left out. N tells apart the effects that have all of this in common, from 1.
//
// A line with a fault may instead name any such effect (Anywhere): the first one of the actor,
// with the kind and the key, that moves at the line's time or later.
type ID struct {
	Proc string // the actor, and which of its starts: "star-0/2"
	Path string // or Anywhere
	Kind core.Kind
	Noun string
	N    int
}

// Anywhere is the path of a line that names an effect only by what the effect does.
const Anywhere = "*"

// Do is what a line says. The set is closed.
type Do uint8

const (
	DoAsk      Do = iota + 1 // a client asks for something
	DoStart                  // a process starts
	DoLand                   // an effect lands, or is struck
	DoReply                  // the effect's reply is delivered
	DoHold                   // the reply is kept for a process that is paused
	DoSlow                   // the effect cannot land for Num ms
	DoNudge                  // a wait ends early, after Num ms
	DoInFlight               // the effect's process is cut; Num is the effect's sim.Fate
	DoBack                   // the actor of a process that was cut starts another after Num ms
	DoStop                   // at the end, a star is cut instead of closed
	DoCalm                   // faults stop
	DoLeft                   // the effect had not moved when its process, or the run, ended
	DoEnd                    // the run ended
	DoDelete                 // a client deletes a stream because the star that led it was cut
	dos
)

var doNames = [dos]string{"?", "ask", "start", "land", "reply", "hold", "slow", "nudge", "in-flight", "back", "stop", "calm", "left", "end", "delete"}

// Line is one choice.
type Line struct {
	At    core.Ms // true time, since the run began
	Do    Do
	ID    ID     // of the effect
	Key   string // of the effect, with its numbers
	Proc  string // DoStart, DoBack, DoDelete: which process; DoStop: which actor
	Num   int64  // DoStart: the number in its name
	Fault faults.Kind
	Args  []uint32 // the details that were drawn about the fault
	Early bool     // DoLand, DoInFlight: the store admitted the request as early as it could have
	Reply bool     // DoLand: the reply is delivered at once
	Skews bool     // DoStart: the process's clock is off, by Skew
	Skew  core.Ms
	Mark  bool // DoLand, DoReply: a CutAfter was to cut the process after this turn, and a CutMark did so first
	Ask   *sim.Request
}

// moves reports whether the line moves an effect that it names exactly.
func (l *Line) moves() bool {
	return (l.Do == DoLand || l.Do == DoReply || l.Do == DoHold) && l.ID.Path != Anywhere
}

// Loosen returns the line with its effect named only by what the effect does.
func (l *Line) Loosen() *Line {
	x := *l
	x.ID.Path, x.ID.N = Anywhere, 1
	return &x
}

// Of returns the process that the line is about, or "".
func (l *Line) Of() string {
	if l.Proc != "" {
		return l.Proc
	}
	return l.ID.Proc
}

// Actor returns the actor that the line is about, or the star that is asked, or "".
func (l *Line) Actor() string {
	if l.Ask != nil && l.Ask.Star != "" {
		return l.Ask.Star
	}
	name, _, _ := strings.Cut(l.Of(), "/")
	return name
}

// Noun returns a key with # in the place of each number.
func Noun(key string) string {
	var b strings.Builder
	digit := false
	for i := range len(key) {
		c := key[i]
		if c >= '0' && c <= '9' {
			if !digit {
				b.WriteByte('#')
			}
			digit = true
			continue
		}
		digit = false
		b.WriteByte(c)
	}
	return b.String()
}

// KeyOf returns the key that an operation is about. For a transaction this is the first key
// that it writes.
func KeyOf(op *core.Op) string {
	switch {
	case op.Kind == core.KTxn:
		for i := range op.Txn {
			if op.Txn[i].Verb != core.VIf {
				return op.Txn[i].Version.Key
			}
		}
		if len(op.Txn) > 0 {
			return op.Txn[0].Version.Key
		}
		return ""
	case op.IsStore():
		return string(op.Store) + "/" + op.Key
	}
	return op.Key
}
