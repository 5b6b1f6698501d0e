// Package poll lets a test wait for a condition, in real or in simulated time.
package poll

import (
	"errors"
	"fmt"
	"regexp"
	"testing"
	"time"
)

// Within is the time after which a wait fails the test.
type Within time.Duration

// Check repeats a check until it returns nil. A slow check, such as a command, is repeated less often.
func (w Within) Check(tb testing.TB, check func() error) {
	tb.Helper()
	for deadline := time.Now().Add(time.Duration(w)); ; {
		began := time.Now()
		err := check()
		if err == nil {
			return
		}
		if time.Now().After(deadline) {
			tb.Fatalf("after %v: %v", time.Duration(w), err)
		}
		time.Sleep(min(50*time.Millisecond+4*time.Since(began), time.Second))
	}
}

// Until is Check for a condition.
func (w Within) Until(tb testing.TB, what string, holds func() bool) {
	tb.Helper()
	w.Check(tb, func() error {
		if !holds() {
			return errors.New("still waiting until " + what)
		}
		return nil
	})
}

// Match is Check for a text that must match a regular expression. It returns that text.
func (w Within) Match(tb testing.TB, pattern string, read func() string) (text string) {
	tb.Helper()
	wanted := regexp.MustCompile(pattern)
	w.Check(tb, func() error {
		if text = read(); !wanted.MatchString(text) {
			return fmt.Errorf("nothing matches %s in:\n%s", pattern, text)
		}
		return nil
	})
	return text
}
