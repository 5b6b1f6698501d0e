package main

import (
	"context"
	"errors"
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

func TestAnInterruptedShrinkKeepsItsSmallestFailure(t *testing.T) {
	results := []outcome{{"lost", []string{"a", "b", "c", "d"}}, {}, {"lost", []string{"c", "d"}}}
	without, last, err := shrink(func([]string) (outcome, error) {
		if len(results) == 0 {
			return outcome{failure: "killed"}, context.Canceled
		}
		next := results[0]
		results = results[1:]
		return next, nil
	})
	if !errors.Is(err, context.Canceled) || !slices.Equal(without, []string{"a", "b"}) || !slices.Equal(last.parts, []string{"c", "d"}) {
		t.Errorf("%q are left out, and %q remain: %v", without, last.parts, err)
	}
}

func TestPanicsAtTwoLinesAreOfTwoKinds(t *testing.T) {
	kind := func(index, line string) string {
		return kindOfFailure("panic: index out of range [" + index + "]\n\ngoroutine 7 [running]:\nnova/prod/api.f()\n\t/src/prod/api/read.go:" + line + " +0x2\n")
	}
	if kind("1", "36") != kind("2", "36") || kind("1", "36") == kind("1", "37") {
		t.Errorf("the kinds are %s, %s and %s", kind("1", "36"), kind("2", "36"), kind("1", "37"))
	}
}
