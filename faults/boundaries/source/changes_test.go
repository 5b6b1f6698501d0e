package source

import (
	"slices"
	"strings"
	"testing"

	"nova/internal/testkit/tier"
)

func TestCompareFindsTheStepsThatDiffer(t *testing.T) {
	tier.Long(t)
	const parts = "duty.sendParts:copy-part duty.sendParts:upload-part"
	earlier := strings.Replace(machine, "t.Now > 0", "t.Now > begin", 1) + "\nconst begin = 0\n\nfunc unused() int { return 1 }\n"
	for _, c := range []struct {
		name, old, new string
		edited         string // the boundaries
		differs        bool   // the machine registrar
	}{
		{"a comment", "// lookup sends", "// lookup reads and sends", "", false},
		{"the layout", `lookup(&m.call, t, "a")`, "lookup(&m.call,\n\tt, \"a\",\n)", "", false},
		{"a function that no machine uses", "return 1", "return 2", "", false},
		{"a step", `t, "a")`, `t, "b")`, "duty.readRow:get", true},
		{"a generic function", "string(key)", `string(key) + "x"`, "duty.readRow:get", true},
		{"a constant of a function", "begin = 0", "begin = 1", parts, true},
		{"a step without a case, and not its caller", "core.Wait(0)", "core.Wait(1)", "duty.readBeside:wait", true},
		{"code beside the steps", "Step(t core.Turn) bool {", "Step(t core.Turn) bool {\n_ = t.Now", "", true},
	} {
		now := strings.Replace(earlier, c.old, c.new, 1)
		if now == earlier {
			t.Fatalf("%s: the machine lacks %q", c.name, c.old)
		}
		change, err := Compare(with(t, earlier), with(t, now))
		if err != nil {
			t.Fatalf("%s: %v", c.name, err)
		}
		if got := strings.Join(change.Edited, " "); got != c.edited || slices.Contains(change.All, "duty.writeRow:txn") != c.differs {
			t.Errorf("%s: %q are edited among %q, want %q", c.name, got, change.All, c.edited)
		}
	}
}
