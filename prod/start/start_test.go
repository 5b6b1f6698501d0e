package start

import (
	"slices"
	"testing"
)

// everyCase yields every combination of facts, also those that cannot be.
func everyCase(yield func(Facts, Decision) bool) {
	for n := range int(modes) * int(failures) * int(metastores) * int(places) * int(answers) * int(attempts) * 4 {
		digit := func(base uint8) (d uint8) {
			d, n = uint8(n%int(base)), n/int(base)
			return d
		}
		f := Facts{
			Mode: Mode(digit(uint8(modes))), Failure: Failure(digit(uint8(failures))), Metastore: Metastore(digit(uint8(metastores))),
			Place: Place(digit(uint8(places))), Others: Others(digit(uint8(answers))), Served: digit(2) == 1, Expected: digit(2) == 1,
			Attempt: Attempt(digit(uint8(attempts))),
		}
		if !yield(f, Decide(f)) {
			return
		}
	}
}

func isAny[T comparable](v T, of ...T) bool { return slices.Contains(of, v) }

// neverServed restates the fourth rule's subject.
func neverServed(f Facts) bool {
	return f.Mode == Recover && (isAny(f.Metastore, Empty, Lost) || f.Place != Original && !f.Served)
}

func isNew(f Facts) bool   { return f.Metastore == Empty && !f.Served }
func isPlain(f Facts) bool { return f.Metastore == Current && isAny(f.Place, Unmarked, Original) }
func isTold(f Facts) bool {
	return f.Mode == TakeOver && !f.Served && (f.Metastore == Lost || f.Metastore == Unfinished && f.Attempt == Later)
}

// endsNobody reports whether a directory's own restore has ended all other metastores already.
func endsNobody(f Facts) bool {
	return isAny(f.Mode, RestoreOnce, TakeOver) && f.Metastore == Unfinished && f.Attempt == Newest
}

func isBarred(f Facts) bool {
	return neverServed(f) && f.Place == Excluded && !isNew(f)
}

func takesOver(f Facts, d Decision) bool {
	return d.Action == Restore || d.Action == Serve && !isPlain(f)
}

func TestEveryCombinationKeepsTheRules(t *testing.T) {
	unattended := func(f Facts) bool { return isAny(f.Mode, Recover, TakeOver) }
	rules := []struct {
		name        string
		where, then func(Facts, Decision) bool
	}{
		{"a working metastore that nobody opposes comes to serve",
			func(f Facts, _ Decision) bool {
				return unattended(f) && f.Failure == None && f.Metastore != Foreign && !isBarred(f) && isAny(f.Others, Nobody, Disconnected) && !f.Expected
			},
			func(_ Facts, d Decision) bool { return isAny(d.Action, Serve, Create, Restore) }},
		{"a question is asked once",
			func(_ Facts, d Decision) bool { return d.Action == Ask },
			func(f Facts, _ Decision) bool { return f.Others == NotAsked }},
		{"a process that has served ends only by a fatal failure",
			func(f Facts, d Decision) bool { return unattended(f) && f.Served && d.Action == Refuse },
			func(f Facts, _ Decision) bool { return f.Failure == Fatal }},
		{"a new process is refused only for what needs a person",
			func(f Facts, d Decision) bool { return unattended(f) && d.Action == Refuse },
			func(f Facts, d Decision) bool {
				return isAny(f.Failure, Lasting, Fatal) || f.Failure == None && (f.Metastore == Foreign || isBarred(f) || d.Mark)
			}},
		{"every server waits for a metastore or a bucket",
			func(f Facts, _ Decision) bool { return f.Failure == Unanswered },
			func(_ Facts, d Decision) bool { return d.Action == Wait }},
		{"an attended server waits for nothing else",
			func(f Facts, d Decision) bool { return !unattended(f) && d.Action == Wait },
			func(f Facts, _ Decision) bool { return f.Failure == Unanswered }},
		{"nothing is done after a failure",
			func(f Facts, _ Decision) bool { return f.Failure != None },
			func(_ Facts, d Decision) bool { return isAny(d.Action, Wait, Refuse) && !d.Mark }},
		{"only a new process with --take-over ends another metastore that is at work",
			func(f Facts, d Decision) bool { return takesOver(f, d) && !isTold(f) && !endsNobody(f) },
			func(f Facts, _ Decision) bool {
				return f.Others == Nobody && (!f.Expected || !unattended(f)) || f.Others == Disconnected && !f.Expected && unattended(f)
			}},
		{"--take-over asks nobody, and neither does a restore that has the newest generation",
			func(f Facts, _ Decision) bool { return (isTold(f) || endsNobody(f)) && f.Failure == None },
			func(_ Facts, d Decision) bool { return d.Action == Restore }},
		{"a bystander never takes over",
			func(f Facts, _ Decision) bool { return isBarred(f) },
			func(_ Facts, d Decision) bool { return isAny(d.Action, Wait, Refuse) }},
		{"a database that never served remembers that another did",
			func(f Facts, _ Decision) bool {
				return neverServed(f) && f.Others == Serving && f.Failure == None && f.Metastore != Foreign && !isNew(f) && !isPlain(f)
			},
			func(f Facts, d Decision) bool { return d.Mark || f.Place == Excluded }},
		{"no other is marked",
			func(_ Facts, d Decision) bool { return d.Mark },
			func(f Facts, _ Decision) bool { return neverServed(f) && f.Others == Serving }},
		{"only current rows are served",
			func(_ Facts, d Decision) bool { return d.Action == Serve },
			func(f Facts, _ Decision) bool { return f.Metastore == Current }},
		{"the usual start just serves",
			func(f Facts, _ Decision) bool { return isPlain(f) && f.Failure == None },
			func(_ Facts, d Decision) bool { return d.Action == Serve }},
		{"a cluster is made by a new process on an empty metastore, and by no other",
			func(f Facts, d Decision) bool { return d.Action == Create || isNew(f) && f.Failure == None },
			func(f Facts, d Decision) bool { return d.Action == Create && isNew(f) }},
		{"a restore needs a flag, and replaces only outdated rows of an unattended server's own cluster",
			func(_ Facts, d Decision) bool { return d.Action == Restore },
			func(f Facts, _ Decision) bool {
				return f.Mode != Plain && isAny(f.Metastore, Empty, Lost, Unfinished) || unattended(f) && isAny(f.Metastore, SetBack, Forked, Superseded)
			}},
		{"a database is restored quickly only if it was set back",
			func(f Facts, d Decision) bool { return d.Action == Restore && f.Mode == Recover },
			func(f Facts, d Decision) bool { return d.Quick == (f.Metastore == SetBack) }},
		{"every decision has a reason",
			func(Facts, Decision) bool { return true },
			func(_ Facts, d Decision) bool { return d.Reason != "" }},
	}
	for _, rule := range rules {
		applied := 0
		for f, d := range everyCase {
			if !rule.where(f, d) {
				continue
			}
			if applied++; !rule.then(f, d) {
				t.Errorf("%s: but %+v gives %+v", rule.name, f, d)
				break
			}
		}
		if applied == 0 {
			t.Errorf("%s: no case has tested that", rule.name)
		}
	}
}

// An old format changes only the decision to serve, so an upgrade follows every other check. A server on a shared
// metastore also leaves it to nova upgrade to ask whether that is a copy.
func TestOnlyAServerThatWouldServeUpgrades(t *testing.T) {
	for f, d := range everyCase {
		for format, want := range map[Format]Action{OldOwn: Upgrade, OldShared: Wait} {
			f.Format = format
			isChanged := d.Action == Serve || (d.Action == Ask && f.Metastore == Current && format == OldShared)
			if got := Decide(f); (isChanged && got.Action != want) || (!isChanged && got != d) {
				t.Fatalf("%+v: %+v, and %+v in the newest format", f, got, d)
			}
		}
	}
}
