package main

import (
	"slices"
	"strings"
	"testing"
)

func TestShrinkingKeepsWhatTheSameFailureNeeds(t *testing.T) {
	without, last, err := shrink(func(without []string) (outcome, error) {
		lacks := func(part string) bool { return slices.Contains(without, part) }
		o := outcome{failure: "the first", parts: slices.DeleteFunc(strings.Split("abcdefghijklmnopqrstuvwxyz", ""), lacks)}
		if lacks("d") {
			o.failure = ""
		} else if lacks("t") {
			o.failure = "another"
		}
		return o, nil
	})
	if err != nil || len(without) != 24 || !slices.Equal(last.parts, []string{"d", "t"}) {
		t.Errorf("%q are left out, and %q remain: %v", without, last.parts, err)
	}
}

func TestFailuresThatDifferInDetailsAreOfOneKind(t *testing.T) {
	kind := func(text string) string {
		return kindOfFailure("--- FAIL: Test\n    host_test.go:9: " + text + "\n  more")
	}
	first := kind(`00:01.200 stream 6: a read of seq_num=0 at star a: its record 0 is {0 94} "<batch 402> x"`)
	if same := kind(`00:07.100 stream 2: a read of count=3 at star b: its record 1 is {5 95} "y z"`); same != first {
		t.Errorf("%s differs from %s", same, first)
	}
	if other := kind(`00:01.200 stream 6: a read of seq_num=0 at star a: it is out of range`); other == first {
		t.Errorf("two failures are both %s", first)
	}
}
