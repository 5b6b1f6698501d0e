package transcript

import (
	"cmp"
	"errors"
	"fmt"
	"hash/fnv"
	"reflect"

	"nova/core"
	"nova/core/wire"
)

// ErrDials is wrapped by Decode's error where a machine had other dials than this
// build has: other names, not other values.
var ErrDials = errors.New("recorded by a build that has other dials")

// dialNames is a hash of the names of the dials, in their order. Dials are numbers
// in that order: a build with others must not take one for another.
var dialNames = hashDialNames(allDials)

// A journal of an earlier release has only the first dials. CompleteDials gives it the others.
const format1Dials, format2Dials, format3Dials, release08Dials, release012Dials, release013Dials = 49, 59, 66, 67, 68, 69

var (
	allDials            = reflect.TypeFor[core.Dials]().NumField()
	format1DialNames    = hashDialNames(format1Dials)
	format2DialNames    = hashDialNames(format2Dials)
	format3DialNames    = hashDialNames(format3Dials)
	release08DialNames  = hashDialNames(release08Dials)
	release012DialNames = hashDialNames(release012Dials)
	release013DialNames = hashDialNames(release013Dials)
)

func hashDialNames(fields int) uint64 {
	h := fnv.New64a()
	t := reflect.TypeFor[core.Dials]()
	for i := range fields {
		fmt.Fprint(h, t.Field(i).Name, " ", t.Field(i).Type, ";")
	}
	return h.Sum64()
}

// eachDial calls f for every number in the first fields of the dials.
func eachDial(d *core.Dials, fields int, f func(reflect.Value)) {
	v := reflect.ValueOf(d).Elem()
	for i := range fields {
		if x := v.Field(i); x.Kind() == reflect.Array {
			for k := range x.Len() {
				f(x.Index(k))
			}
		} else {
			f(x)
		}
	}
}

func (w *writer) dials(d *core.Dials) {
	w.Uint(dialNames)
	var n writer
	eachDial(d, allDials, func(v reflect.Value) { n.Int(v.Int()) })
	w.Text(string(n.Writer))
}

// dials reports whether the dials have the names that this build's have.
func (p *reader) dials(d *core.Dials) (known bool) {
	names, in := p.Uint(), reader{wire.Reader{Rest: p.Text()}}
	fields := allDials
	switch {
	case p.Bad:
		return false
	case names == format1DialNames:
		fields = format1Dials
	case names == format2DialNames:
		fields = format2Dials
	case names == format3DialNames:
		fields = format3Dials
	case names == release08DialNames:
		fields = release08Dials
	case names == release012DialNames:
		fields = release012Dials
	case names == release013DialNames:
		fields = release013Dials
	case names != dialNames:
		return false
	}
	eachDial(d, fields, func(v reflect.Value) { v.SetInt(in.Int()) })
	p.Need(in.Whole())
	if fields < allDials {
		CompleteDials(d)
	}
	return true
}

// CompleteDials gives values to the dials that a journal or a replay file of an earlier release lacks. They are those
// with which the machines come closest to that release's.
func CompleteDials(d *core.Dials) {
	spec := core.SpecDials()
	d.SpreadSlots, d.DenseStreams, d.ManySlots = cmp.Or(d.SpreadSlots, spec.SpreadSlots), cmp.Or(d.DenseStreams, spec.DenseStreams), cmp.Or(d.ManySlots, spec.ManySlots)
	d.TailFillFloor, d.TrimBucket = cmp.Or(d.TailFillFloor, d.OutputCap), cmp.Or(d.TrimBucket, d.GateRetry)
	d.StreamIdle, d.SlotsAhead = cmp.Or(d.StreamIdle, spec.StreamIdle), cmp.Or(d.SlotsAhead, 1)
	d.GCEvery = cmp.Or(d.GCEvery, d.AgeCap[core.Standard])
	if d.AbsorbRate == 0 { // No batch waits for longer than AbsorbEvery, or is longer than SettleBatch.
		d.AbsorbRate, d.AbsorbAtMost, d.BacklogSlots, d.BacklogBytes = spec.AbsorbRate, d.AbsorbEvery, max(d.SettleBatch, 2), spec.BacklogBytes
	}
}
