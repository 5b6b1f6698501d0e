package steptest

import (
	"os"
	"os/exec"
	"strings"
	"testing"
	"time"

	"pgregory.net/rapid"

	"nova/internal/testkit/tier"
)

// The first violation has an address in its message, and a second one and a deadlock follow it.
func TestAFailureShrinksAndBeginsWithItsFirstViolation(t *testing.T) {
	tier.Long(t)
	const isChild = "NOVA_STEPTEST_FAILS"
	if os.Getenv(isChild) != "" {
		rapid.Check(t, Property(func(c *Case) {
			count := new(int)
			c.Step("idle", 5, func() {})
			c.WaitingStep("count", 1, func() {
				time.Sleep(time.Second)
				*count++
				c.Logger().Info("counted")
			})
			c.Run(func() {
				if *count == 2 {
					c.Errorf("the count must stay below 2: %p", count)
					go func() { <-make(chan int) }()
					c.Fatal("a consequence")
				}
			})
		}))
		return
	}
	cmd := exec.Command(os.Args[0], "-test.run=^"+t.Name()+"$", "-rapid.seed=1", "-rapid.nofailfile", "-rapid.shrinktime=1h")
	cmd.Env = append(cmd.Environ(), isChild+"=1")
	out, err := cmd.CombinedOutput()
	if err == nil || !strings.Contains(string(out), "tests: the count must stay") || strings.Count(string(out), "draw action") != 2 {
		t.Errorf("want the first violation after two steps, got %v:\n%s", err, out)
	}
	if !strings.Contains(string(out), "time=2s level=INFO msg=counted") {
		t.Errorf("want the component's log with simulated times, got:\n%s", out)
	}
}
