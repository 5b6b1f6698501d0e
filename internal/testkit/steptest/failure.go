package steptest

import (
	"fmt"
	"regexp"
	"runtime/debug"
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
		c.violate(fmt.Sprintf("panic with %T", cause), fmt.Sprint("a client panics: ", cause))
		c.Logf("%s", debug.Stack())
	}
}
