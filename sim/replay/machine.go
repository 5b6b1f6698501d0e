package replay

import (
	"fmt"
	"slices"
	"sort"

	"nova/core"
	"nova/core/plain"
	"nova/core/transcript"
)

// sentEffect is an effect in flight.
type sentEffect struct {
	op     core.Op
	serial uint64 // of the turn that emitted it
}

// rootMachine is a machine of the journal, after its last turn.
type rootMachine struct {
	begin        transcript.Begin
	machine      transcript.Machine // nil, in a scene: it starts again
	exchange     core.Exchange
	turns        uint64 // how many it has taken
	lastTime     core.Ms
	pending      map[core.Path]sentEffect // nil: the machine has ended
	turnsMissing bool                     // it can go on only from its next recorded state
	strayReply   bool                     // its last reply found no call
}

// step steps the machine through a recorded turn. If the machine panics, panicText says why.
func (c *rootMachine) step(t *transcript.Turn) (panicText string, done bool) {
	defer func() {
		if why := recover(); why != nil {
			panicText = fmt.Sprint("panic: ", why)
		}
	}()
	c.exchange.Now = t.Now
	turn := c.exchange.Start()
	if !t.First {
		turn = c.exchange.Deliver(t.At, t.Reply)
	}
	done = c.machine.Step(turn)
	dropHints(c.exchange.Effects)
	return "", done
}

// dropHints removes from effects what a transcript omits.
func dropHints(effects []core.Effect) {
	for i := range effects {
		body := slices.Clone(effects[i].Op.Body)
		for k := range body {
			body[k].FooterOff, body[k].FooterLen, body[k].Stream = 0, 0, 0
		}
		effects[i].Op.Body = body
	}
}

// difference says how the turn differs from the recorded one, or returns "".
func (c *rootMachine) difference(t *transcript.Turn, panicText string, done bool) string {
	switch {
	case panicText != "" && t.Panic == "":
		return "it panics: " + panicText
	case panicText != t.Panic:
		return fmt.Sprintf("it panicked (%s), and now: %q", t.Panic, panicText)
	case panicText != "":
		return ""
	case !sameEffects(t.Out, c.exchange.Effects):
		return "it asks for something else"
	case done && !t.Done:
		return "it is done, but the recorded machine went on"
	case !done && t.Done:
		return "it goes on, but the recorded machine was done"
	}
	return ""
}

// noteTurn notes which effects are in flight after the turn, and what its reply tells of the
// world.
func (c *rootMachine) noteTurn(t *transcript.Turn, k *knowledge) {
	if !t.First {
		if e, ok := c.pending[t.At]; ok && k != nil {
			k.noteOutcome(&c.begin, t.At, &e, t.Reply.Outcome)
			k.learn(&c.begin, &e, &t.Reply, t.Serial)
		}
		delete(c.pending, t.At)
	}
	for i := range t.Out {
		c.pending[t.Out[i].Path] = sentEffect{t.Out[i].Op, t.Serial}
		if k != nil {
			k.noteSent(&c.begin, &t.Out[i], t.Serial)
		}
	}
	if t.Done {
		c.pending = nil
	}
}

// inFlight returns the effects in flight, in the order of their paths.
func (c *rootMachine) inFlight() (all []core.Effect) {
	for at, e := range c.pending {
		all = append(all, core.Effect{Path: at, Op: e.op})
	}
	sort.Slice(all, func(i, j int) bool { return all[i].Path.Less(all[j].Path) })
	return all
}

// sameEffects reports whether two sets of effects are equal. The order does not matter.
func sameEffects(a, b []core.Effect) bool {
	if len(a) != len(b) {
		return false
	}
	inOrder := true
	for i := 0; inOrder && i < len(a); i++ {
		inOrder = plain.Equal(&a[i], &b[i])
	}
	if inOrder {
		return true
	}
	want, got := effectDifference(a, b)
	return len(want) == 0 && len(got) == 0
}

// effectDifference returns the effects that only one of two sets has.
func effectDifference(a, b []core.Effect) (onlyA, onlyB []string) {
	left := map[string][]int{}
	for i := range b {
		k := string(plain.Append(nil, &b[i]))
		left[k] = append(left[k], i)
	}
	for i := range a {
		k := string(plain.Append(nil, &a[i]))
		if of := left[k]; len(of) > 0 {
			left[k] = of[1:]
		} else {
			onlyA = append(onlyA, effectText(&a[i]))
		}
	}
	for i := range b {
		if slices.Contains(left[string(plain.Append(nil, &b[i]))], i) {
			onlyB = append(onlyB, effectText(&b[i]))
		}
	}
	return onlyA, onlyB
}

// effectText returns an effect with all of its fields.
func effectText(e *core.Effect) string {
	return e.Path.String() + " " + e.Op.String() + " " + plain.Print(&e.Op)
}
