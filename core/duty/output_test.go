package duty

import (
	"slices"
	"strings"
	"testing"

	"nova/core"
	"nova/core/keys"
)

// Without that read a byte budget would delay no output. A second one could stall an output under its intent.
func TestEachOutputBeginsOnceBeforeItsIntent(t *testing.T) {
	stepsOf := func(l *lab, q keys.Queue, start func() *labProc) (steps string) {
		announces := func(w core.Write) bool { return w.Verb == core.VPut && strings.HasPrefix(w.Version.Key, "due/orphan/") }
		l.deny = func(op *core.Op) (core.Outcome, bool) {
			if op.Kind == core.KGet && BeginsOutput(core.Path{}.Then(core.Branch(q)), op.Key) {
				steps += "begin "
			} else if slices.ContainsFunc(op.Txn, announces) {
				steps += "intent "
			}
			return core.OK, false
		}
		start().RunUntilWait()
		return steps
	}
	l := rewriteWorld(t)
	l.ripe(core.Express)
	l.Dials.MemberWidth = 1
	if got := stepsOf(l, keys.Denorm, l.settleRewrite); got != strings.Repeat("begin intent ", 3) {
		t.Errorf("the settle rewrite of three streams: %s", got)
	}
	l, _ = gcWorld(t)
	if got := stepsOf(l, keys.GC, l.gc); got != "begin intent " {
		t.Errorf("a GC rewrite: %s", got)
	}
}
