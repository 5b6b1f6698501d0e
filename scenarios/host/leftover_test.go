package host

import (
	"bytes"
	"regexp"
	"runtime"
	"testing"
	"testing/synctest"
)

var bubbleOfStack = regexp.MustCompile(`^goroutine .*(, synctest bubble \d+)[] ]`)

// inBubble is synctest.Test, which fails if a goroutine is left behind. Those of Pebble may be: after a failed
// write they wait for the end of a process that is only simulated here.
func inBubble(t *testing.T, f func(*testing.T)) {
	var bubble []byte
	defer func() {
		cause := recover()
		if cause == nil {
			return
		}
		if ofPebble, others := leftBehind(bubble); bubble == nil || ofPebble == 0 || others != nil {
			t.Errorf("%v\n%s", cause, others)
		}
	}()
	synctest.Test(t, func(t *testing.T) {
		f(t)
		stack := make([]byte, 1<<10)
		bubble = bubbleOfStack.FindSubmatch(stack[:runtime.Stack(stack, false)])[1]
	})
}

// leftBehind counts the goroutines of a bubble that are Pebble's, and returns the stacks of the others.
func leftBehind(bubble []byte) (ofPebble int, others []byte) {
	all := make([]byte, 32<<20)
	for stack := range bytes.SplitSeq(all[:runtime.Stack(all, true)], []byte("\n\n")) {
		switch in := bubbleOfStack.FindSubmatch(stack); {
		case in == nil || (bubble != nil && !bytes.Equal(in[1], bubble)):
		case pebblesGoroutine.Match(stack):
			ofPebble++
		default:
			others = append(append(others, stack...), "\n\n"...)
		}
	}
	return ofPebble, others
}

var pebblesGoroutine = regexp.MustCompile(`created by github.com/cockroachdb/pebble/|nova/prod/meta/pebble\.(\(\*writer\)\.run|Open|\(\*Database\)\.Close|\(\*Session\)\.expire)\(`)
