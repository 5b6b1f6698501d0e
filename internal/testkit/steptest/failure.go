package steptest

import (
	"flag"
	"fmt"
	"regexp"
	"runtime/debug"
	"strconv"

	"pgregory.net/rapid"

	"nova/internal/failures"
)

// violation is the first failure of a case. Later ones are mostly its consequences, and are only logged.
type violation struct {
	rule    string // the message without its details
	message string
}

// address matches a printed pointer. Rapid shrinks a failure only if a second run has the same message.
var address = regexp.MustCompile(`\b0x[0-9a-f]{9,12}\b`)

// Errorf fails the case at the end of the step. Begin the message with the rule that is broken.
func (c *Case) Errorf(format string, args ...any) {
	c.Helper()
	c.violate(format, fmt.Sprintf(format, args...))
}

// Error is Errorf for a fixed message, or for an error that must not occur.
func (c *Case) Error(args ...any) {
	c.Helper()
	if rule, ok := args[0].(string); ok {
		c.violate(rule, fmt.Sprint(args...))
		return
	}
	c.Errorf("a call that must succeed fails: %s", fmt.Sprint(args...))
}

// Fatalf is Errorf, and ends the case at once.
func (c *Case) Fatalf(format string, args ...any) {
	c.Helper()
	c.Errorf(format, args...)
	panic(c.violation.Load().message)
}

// Fatal is Error, and ends the case at once.
func (c *Case) Fatal(args ...any) {
	c.Helper()
	c.Error(args...)
	panic(c.violation.Load().message)
}

func (c *Case) violate(rule, message string) {
	c.Helper()
	isFirst := c.violation.CompareAndSwap(nil, &violation{rule, address.ReplaceAllString(message, "0x…")})
	c.T.Error(message)
	if tail := c.logTail.String(); isFirst && tail != "" {
		c.Logf("the log of the code under test ends with:\n%s", tail)
	}
}

// failOnPanic is deferred in a client, whose panic would end the process before the case is shrunk. The client may
// leave a mutex locked, and only the seeded runtime notices the deadlock that follows.
func (c *Case) failOnPanic() {
	if !isSeeded {
		return
	}
	if cause := recover(); cause != nil && !c.Failed() {
		line := failures.PanicCallers()[0].Line // A panic must not shrink into one at another line.
		c.violate("panic at "+line, fmt.Sprint("a client panics: ", cause, " at ", line))
		c.Logf("%s", debug.Stack())
	}
}

// underSeeds lets Go's stack dump name the seed of a case that never ends, or kills its process. Rapid prints a seed
// only after the case. So this follows rapid's sequence, in which the distance between seeds grows by one with each
// case. While rapid shrinks a violation, the seed stays that of the case that had it. The first seed is 0 if it is not known.
func underSeeds(seed uint64, property func(*rapid.T)) func(*rapid.T) {
	isKnown, hasFailed, passed := seed != 0, false, uint64(0)
	return func(t *rapid.T) {
		if !isKnown {
			property(t)
			return
		}
		hasPassed := false
		defer func() {
			failures.ClearLabels() // Rapid recovers every panic.
			hasFailed = hasFailed || t.Failed()
			isKnown = hasPassed || hasFailed // After a panic, rapid may skip the case or shrink it.
			if !hasFailed {
				passed++
				seed += passed
			}
		}()
		failures.UnderSeed(seed, "", func() { property(t) })
		hasPassed = true
	}
}

// firstSeed returns the seed of the first case under make components, and else 0. A plain go test may begin with the
// files of old failures.
func firstSeed() uint64 {
	if !isSeeded {
		return 0
	}
	seed, _ := strconv.ParseUint(flag.Lookup("rapid.seed").Value.String(), 10, 64) // It was printed from this type.
	return seed
}
