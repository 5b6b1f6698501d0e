package incident

import (
	"errors"
	"reflect"
	"slices"
	"testing"

	"nova/core"
	"nova/core/guard"
	"nova/internal/testkit/machinetest"
)

var stores = core.Stores{ByClass: [core.Classes][]core.Store{{"home"}, {"fast"}}}

func example() *File {
	at := core.Path{}.Then(3).Then(1)
	return &File{Build: "nova devel", Env: core.Env{Dials: core.SpecDials(), Stores: stores, Process: "a", Generation: 2}, Objection: guard.Objection{
		Rule: guard.Dead, Why: "a name with \"quotes\"\n\nand lines", Job: "reap of data/b", At: 1234,
		Effect: core.Effect{Path: at, Op: core.Delete(core.Obj{Store: "home", Key: "data/b"})},
		Evidence: []guard.Exchange{
			{Effect: core.Effect{Op: core.Get("due/reap/x")}, Reply: core.Reply{Rev: 5, Val: "\x00\xff"}},
			{Effect: core.Effect{Path: at, Op: core.Get("stream/1")}, Reply: core.Reply{Outcome: core.Absent}, Sent: 7, Answered: 9},
		},
	}}
}

func TestAFileIsReadWholeOrNotAtAll(t *testing.T) {
	text := example().Encode()
	if f, err := Decode(text); err != nil || !Is(text) || !reflect.DeepEqual(f, example()) {
		t.Fatalf("%+v, %v", f, err)
	}
	for n := range len(text) {
		if _, err := Decode(text[:n]); !errors.Is(err, ErrDamaged) {
			t.Fatalf("%d of %d bytes: %v", n, len(text), err)
		}
	}
}

func FuzzDecode(f *testing.F) {
	f.Add(example().Encode())
	f.Fuzz(func(t *testing.T, text string) {
		file, err := Decode(text)
		if err != nil {
			return
		}
		if again, err := Decode(file.Encode()); err != nil || again.Encode() != file.Encode() {
			t.Errorf("it does not encode as it decodes: %v", err)
		}
	})
}

func TestOnlyTheNewestFilesAreKept(t *testing.T) {
	c := machinetest.New(t, core.SpecDials(), stores)
	c.Unchecked = true // The invariants are about objects with records.
	other := core.Obj{Store: "home", Key: "nova/incidental"}
	c.PutObject(other, "x")
	var written []core.Obj
	for n := range Kept + 3 {
		var keep Keep
		name := Name(&guard.Objection{Job: "reap of x", At: core.Ms(990 + n)})
		p, v := c.StartJob(name, func(t core.Turn, e *core.Env) core.Verdict { return keep.Step(t, e, name, "text") })
		if c.Until("the file is written", p.Over); *v != core.Done {
			t.Fatal(*v)
		}
		written = append(written, core.Obj{Store: "home", Key: Prefix + name})
	}
	if kept := c.Objects(Prefix); !slices.Equal(kept, written[3:]) || !c.HasObject(other) {
		t.Errorf("%v are kept of %v", kept, written)
	}
}

func TestOneFileAnHourForAQueueAndRule(t *testing.T) {
	w, first := Written{}, example().Objection
	w.Add(&first)
	for name, c := range map[string]struct {
		change func(*guard.Objection)
		wants  bool
	}{
		"another job":      {func(o *guard.Objection) { o.Job, o.At = "reap of data/c", o.At+every-1 }, false},
		"an hour later":    {func(o *guard.Objection) { o.At += every }, true},
		"another rule":     {func(o *guard.Objection) { o.Rule++ }, true},
		"another queue":    {func(o *guard.Objection) { o.Effect.Path = core.Path{}.Then(4) }, true},
		"without evidence": {func(o *guard.Objection) { o.Rule, o.Evidence = 1, nil }, false},
	} {
		o := first
		if c.change(&o); w.Wants(&o) != c.wants {
			t.Errorf("%s: wanted is %t", name, !c.wants)
		}
	}
}
