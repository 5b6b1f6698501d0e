// Package failures tells the failures of seeded runs apart, and finds the seed and the source line of a run that has
// panicked or died. The simulator, host seeds and the tests of components share it.
package failures

import (
	"regexp"
	"strings"
)

var (
	invariant = regexp.MustCompile(`^invariant \d+: `)
	// trialRestore begins the message of a violation that a trial restore has met first.
	trialRestore = regexp.MustCompile(`^a restore [^:]*: `)
	quoted       = regexp.MustCompile(`"(\\.|[^"\\])*"`)
	// key finds what a key is of, behind the name of a store: "ref", "chain", or a queue such as "due/reap".
	key        = regexp.MustCompile(`^(?:[a-z]+-[a-z][:/])?(due/[a-z]+|[a-z]+)/`)
	word       = regexp.MustCompile(`^[A-Za-z]+('s|(-[a-z]{2,})*)$`)
	sourceLine = regexp.MustCompile(`[\w/]+\.go:\d+`)
)

// kindWords is how many words of a message count. Long messages end in details of their run.
const kindWords = 16

// Kind reduces a message to what two runs with the same failure have in common: the invariant, the
// words outside quotes and brackets, what the keys are of, and the source line of a panic. Numbers and
// the names of processes and stores are left out.
func Kind(what string) string {
	head := invariant.FindString(what)
	what = trialRestore.ReplaceAllString(what[len(head):], "")
	var words []string
	for field := range strings.FieldsSeq(withoutBrackets(quoted.ReplaceAllString(what, ""))) {
		field = strings.TrimRight(field, ".,:;")
		if m := key.FindStringSubmatch(field); m != nil {
			words = append(words, m[1]+"/")
		} else if word.MatchString(field) {
			words = append(words, field)
		}
	}
	return head + strings.Join(append(words[:min(len(words), kindWords)], sourceLine.FindString(what)), " ")
}

// withoutBrackets removes what is in brackets. Any bracket closes any other, as in "[3, 7)".
func withoutBrackets(s string) string {
	depth := 0
	return strings.Map(func(r rune) rune {
		switch {
		case strings.ContainsRune("([{", r):
			depth++
		case strings.ContainsRune(")]}", r):
			depth = max(0, depth-1)
		case depth == 0:
			return r
		}
		return -1
	}, s)
}

var (
	// firstComplaint is the first message of a test, or of the runtime as a process dies.
	firstComplaint = regexp.MustCompile(`(?m)^(?:\s+\w+\.go:\d+: (.*)|((?:panic|fatal error): .*))`)
	// firstFrame is the innermost frame of this module in a stack trace.
	firstFrame = regexp.MustCompile(`(?m)^nova/.*\n\t\S*?(\w+/\w+\.go:\d+)`)
)

// MessageIn returns the line of a process's output that says why it has failed, or "".
func MessageIn(output string) string {
	m := firstComplaint.FindStringSubmatch(output)
	if m == nil {
		return ""
	}
	if line := PanicLineIn(output); line != "" && m[2] != "" {
		return m[2] + " at " + line
	}
	return m[1] + m[2]
}

// PanicLineIn returns the source line at which a process has panicked, by its output, or "". A test that exceeds its
// time limit panics too, but at no line.
func PanicLineIn(output string) string {
	_, trace, _ := strings.Cut("\n"+output, "\npanic: ")
	frame := firstFrame.FindStringSubmatch(trace)
	if frame == nil || strings.HasPrefix(trace, "test timed out") {
		return ""
	}
	return frame[1]
}
