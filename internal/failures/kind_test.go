package failures

import "testing"

func TestFailuresAreToldApart(t *testing.T) {
	// The messages of a group are of one failure.
	groups := [][]string{{
		"invariant 1: std-b:chain/star-0/0000000000000001/0000000000000000: neither a batch marker nor a trim-check exists for the slot",
		"invariant 1: a restore at an acknowledgement: exp-a:chain/star-012/000000000000000c/00000000000000ff: neither a batch marker nor a trim-check exists for the slot",
	}, {
		"invariant 2: std-b:chain/star-0/0000000000000001/0000000000000000: neither a batch marker nor a trim-check exists for the slot",
	}, {
		"invariant 0: chain/star-0/0000000000000002/0000000000000001 commits blob 8 of stream 1026, which the model refuses: out of order",
	}, {
		"invariant 0: chain/star-0/0000000000000002/0000000000000001 commits blob 8 of stream 1026, which the model refuses: wrong sequence number",
	}, {
		"invariant 8: 146200 ms after the faults have stopped, work is left: due/settle/0000/0000000000001015122~star-0~0000000000000001 exists",
	}, {
		"invariant 8: 146200 ms after the faults have stopped, work is left: due/reap/0000/0000000000001015122~data~b exists",
	}, {
		`invariant 3: auditor-1#96 finds [0, 3) of "logs" in std-a damaged (the slots are [undecodable rewritten]), and goes on`,
		`invariant 3: star-0#2 finds [7, 9) of "a (b" in exp-c damaged (the slots are [absent]), and goes on`,
	}, {
		`invariant 3: star-0#2 finds [7, 9) of "logs" in exp-c damaged (the slots are [absent]), and ends`,
	}, {
		"invariant 0: panic: runtime error: index out of range [5] with length 3 at core/duty/gc.go:88",
		"invariant 0: panic: runtime error: index out of range [1] with length 0 at core/duty/gc.go:88",
	}, {
		"invariant 0: panic: runtime error: index out of range [5] with length 3 at core/duty/gc.go:120",
	}}
	groupOf := map[string]int{}
	for i, group := range groups {
		for _, what := range group {
			kind := Kind(what)
			if other, known := groupOf[kind]; (known && other != i) || kind != Kind(group[0]) {
				t.Errorf("%q is of the kind %q, which is that of another group, or not that of its own", what, kind)
			}
			groupOf[kind] = i
		}
	}
}

func TestTheMessageOfAProcessIsFound(t *testing.T) {
	const stack = "\n\ngoroutine 7 [running]:\nruntime.gopanic()\n\t/go/src/runtime/panic.go:8 +0x1\n" +
		"nova/prod/api.(*handler).read(0x1)\n\t/src/nova/prod/api/read.go:36 +0x2\n"
	for output, want := range map[string]string{
		"--- FAIL: TestX (1s)\n    host_test.go:12: a record is lost\n    host_test.go:19: its log is 7.log\n": "a record is lost",
		"--- FAIL: TestX (1s)\npanic: send on closed channel" + stack:                                          "panic: send on closed channel at api/read.go:36",
		"runtime: stack exceeds its limit\nfatal error: stack overflow" + stack:                                "fatal error: stack overflow",
		"panic: test timed out after 10m0s" + stack:                                                            "panic: test timed out after 10m0s",
		"Killed\n": "",
	} {
		if got := MessageIn(output); got != want {
			t.Errorf("got %q, want %q", got, want)
		}
	}
}
