// Package incident is what an auditor keeps of a lasting objection of its guard: a file with the
// job's evidence, in the home bucket. The simulator makes a record of such a file (sim/replay).
package incident

import (
	"errors"
	"fmt"
	"strings"

	"nova/core"
	"nova/core/guard"
	"nova/core/transcript"
)

// File is an incident. It holds rows, keys and footers, and no record data.
type File struct {
	Build     string // of the auditor
	Env       core.Env
	Objection guard.Objection // with its Job, Rule, Why, At, Effect and Evidence
}

// A file begins with a header that people can read. A segment of a journal follows: the auditor's
// environment, a turn for each exchange, and a turn without a reply for the mutation.
const (
	magic  = "nova-incident "
	header = magic + "1\nbuild %q\ntime %d\njob %q\nrule %d\nwhy %q"
)

// MaxSize is above the size of any file.
const MaxSize = guard.MaxEvidence + 2*core.TxnBytes

// Is reports whether some bytes begin as an incident file does.
func Is(text string) bool { return strings.HasPrefix(text, magic) }

// Encode returns the bytes of the file.
func (f *File) Encode() string {
	o := &f.Objection
	b := fmt.Appendf(nil, header+"\n\n%s", f.Build, o.At, o.Job, o.Rule, o.Why, transcript.Magic)
	b = transcript.AppendFrame(b, &transcript.Record{Kind: transcript.KBegin, Begin: transcript.Begin{Role: transcript.Auditor, Env: f.Env}})
	for i := range o.Evidence {
		x := &o.Evidence[i]
		turn := transcript.Turn{N: x.Sent, Serial: x.Answered, Reply: x.Reply, Out: []core.Effect{x.Effect}}
		b = transcript.AppendFrame(b, &transcript.Record{Kind: transcript.KTurn, Turn: turn})
	}
	last := transcript.Turn{First: true, Out: []core.Effect{o.Effect}}
	last.Out[0].Op.Body = nil // Its pieces can be larger than all evidence.
	return string(transcript.AppendFrame(b, &transcript.Record{Kind: transcript.KTurn, Turn: last}))
}

// ErrDamaged is wrapped by every error of Decode.
var ErrDamaged = errors.New("the incident file is damaged or incomplete: get it again with nova incident get, as binary data")

// Decode is the inverse of Encode.
func Decode(text string) (*File, error) {
	f := &File{}
	o := &f.Objection
	head, segment, _ := strings.Cut(text, "\n\n")
	if _, err := fmt.Sscanf(head, header, &f.Build, &o.At, &o.Job, &o.Rule, &o.Why); err != nil {
		return nil, fmt.Errorf("%w (its header: %w)", ErrDamaged, err)
	}
	var begun, ended bool
	_, err := transcript.Scan(segment, func(_ int, r *transcript.Record) error {
		switch t := &r.Turn; {
		case r.Kind == transcript.KBegin && !begun:
			f.Env, begun = r.Begin.Env, true
		case r.Kind != transcript.KTurn || len(t.Out) != 1 || !begun || ended:
			return errors.New("a record is out of place")
		case t.First:
			o.Effect, ended = t.Out[0], true
		default:
			o.Evidence = append(o.Evidence, guard.Exchange{Effect: t.Out[0], Reply: t.Reply, Sent: t.N, Answered: t.Serial})
		}
		return nil
	})
	if err == nil && !ended {
		err = transcript.ErrTorn
	}
	if err != nil {
		return nil, fmt.Errorf("%w (%w)", ErrDamaged, err)
	}
	return f, nil
}
