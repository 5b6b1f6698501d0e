// Package tier says when a test runs. A test calls one of these functions as its first statement. A test
// that calls none is quick: it takes less than a processor second, and make test runs it.
//
// The variable NOVA_TEST_TIER selects one tier by its name in lower case, or "all". Without it, go test
// leaves out the tiers Idle, Tools and Soak. The command run runs one tier of the whole module.
package tier

import (
	"os"
	"sync"
	"testing"
)

// Variable is the environment variable that selects a tier.
const Variable = "NOVA_TEST_TIER"

// Long marks a test that is like a quick one, but takes a processor second or more.
func Long(t *testing.T) { t.Helper(); require(t, "long", true) }

// Computing marks a test that computes for long, and gives the same result however slow the machine is.
func Computing(t *testing.T) { t.Helper(); require(t, "computing", true) }

// Processes marks a test that runs real servers, and mostly waits for them.
func Processes(t *testing.T) { t.Helper(); require(t, "processes", true) }

// Mutants marks a test that compiles the program again with mutants.
func Mutants(t *testing.T) { t.Helper(); require(t, "mutants", true) }

// Idle marks a test that races real timers, and so needs an idle machine.
func Idle(t *testing.T) { t.Helper(); require(t, "idle", false) }

// Tools marks a test that needs more than Go, such as PostgreSQL, a browser or the git history.
func Tools(t *testing.T) { t.Helper(); require(t, "tools", false) }

// Soak marks a test that takes too long for a push. It may need all that Tools does, and root.
func Soak(t *testing.T) { t.Helper(); require(t, "soak", false) }

// Selected reports whether a tier was asked for, by its name or by "all". If a test itself asks for "soak",
// it has a long form, which make soak runs.
func Selected(tier string) bool { return selected() == tier || selected() == "all" }

// selected removes the variable, so that it does not skip the tests that a test runs in other processes.
var selected = sync.OnceValue(func() string {
	defer func() { _ = os.Unsetenv(Variable) }()
	return os.Getenv(Variable)
})

func require(t *testing.T, tier string, byDefault bool) {
	t.Helper()
	if !Selected(tier) && (selected() != "" || !byDefault) {
		t.Skipf("set %s=%s to run it", Variable, tier)
	}
}
