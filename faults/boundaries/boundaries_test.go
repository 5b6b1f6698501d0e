package boundaries_test

import (
	"errors"
	"slices"
	"testing"

	"nova/core"
	"nova/core/keys"
	"nova/core/serve"
	"nova/faults/boundaries"
)

// The roles of a boundary follow from what the root machines of each role call.
//
// Spec I2.
func TestRoles(t *testing.T) {
	roles := map[string]int{}
	for i, p := range boundaries.CrashPoints() {
		roles[p.Role]++
		if boundaries.CrashPointIndex(p.Boundary, p.Role) != i {
			t.Errorf("%s is not found", p)
		}
	}
	for q := range keys.Queue(keys.Queues) {
		if roles[q.String()] < 15 {
			t.Errorf("%s passes %d boundaries", q, roles[q.String()])
		}
	}
	if len(roles) != keys.Queues+24 {
		t.Errorf("%v", roles)
	}
	for _, c := range []struct {
		boundary, role string
		passes         bool
	}{
		{"protocol.walkRetireRefs:txn", "teardown", true},
		{"protocol.walkRetireRefs:txn", "retention", true},
		{"protocol.walkRetireRefs:txn", "reap", false},
		{"protocol.partSendBytes:copy-part", "gc", true},
		{"protocol.partSendBytes:upload-part", "denorm", true},
		{"duty.teardownRipenMarkers:txn", "teardown", true},
		{"duty.teardownRipenMarkers:txn", "gc", false},
		{"protocol.settlementPublishCut:txn", "star", true},
		{"duty.rewriteCloseMarker:txn", "star", false},
	} {
		if got := boundaries.CrashPointIndex(boundaries.IndexNamed(c.boundary), c.role) >= 0; got != c.passes {
			t.Errorf("%s passes %s: %v", c.role, c.boundary, got)
		}
	}
}

// A machine that is stepped tells its steps, and a step with a kind of operation is found
// in the list.
//
// Spec I2.
func TestNumber(t *testing.T) {
	x := core.Exchange{Number: boundaries.StepNumber}
	var plan serve.ReadPlan
	plan.Step(x.Start(), &core.Env{}, 1, 0, 1)
	if len(x.Effects) != 1 || len(x.Steps) != 1 {
		t.Fatalf("%d effects of %d steps", len(x.Effects), len(x.Steps))
	}
	at := boundaries.IndexAt(x.Steps[0], x.Effects[0].Op.Kind)
	if at < 0 || boundaries.All()[at].Name != "serve.planReadStream:get" || boundaries.StepName(x.Steps[0]) != "serve.planReadStream" {
		t.Errorf("the plan's first read is boundary %d, step %q", at, boundaries.StepName(x.Steps[0]))
	}
	if boundaries.IndexAt(x.Steps[0], core.KTxn) != -1 || boundaries.IndexAt(x.Steps[0]+200, core.KGet) != -1 || boundaries.IndexAt(1<<30, core.KGet) != -1 {
		t.Error("a boundary is found that there is not")
	}
	type strange uint8
	if n := boundaries.StepNumber(strange(3)); n != 0 || boundaries.IndexAt(n, core.KGet) != -1 || boundaries.StepName(n) != "" {
		t.Errorf("a step that the list does not have is number %d", n)
	}
}

func TestList(t *testing.T) {
	for i, b := range boundaries.All() {
		if boundaries.IndexNamed(b.Name) != i || len(b.Roles) == 0 || !slices.IsSorted(b.Roles) {
			t.Errorf("%s stands twice, or has no role: %v", b.Name, b.Roles)
		}
	}
	if i := boundaries.IndexNamed("duty.reapDelete:delete"); i < 0 || !boundaries.All()[i].Changes() || boundaries.IndexNamed("no") != -1 {
		t.Error("Index does not find what there is, or finds what there is not")
	}
	for _, text := range []string{"duty.trimRaiseTrimmed:txn\n", "duty.trimRaiseTrimmed trimcheck\n", "duty.trimRaiseTrimmed:raise trimcheck\n", "duty.trimStep =\n"} {
		if l, err := boundaries.ParseList(text); !errors.Is(err, boundaries.ErrList) {
			t.Errorf("%q: %v, %v", text, l, err)
		}
	}
}
