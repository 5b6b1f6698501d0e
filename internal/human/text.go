// Package human parses the durations, times, numbers and addresses that people type or paste, and
// makes untrusted text safe to print. A parser refuses what is ambiguous, and says what to write.
package human

import (
	"strconv"
	"strings"
	"unicode"
	"unicode/utf8"
)

// Quote returns a name or other text of a client, for a terminal. Ordinary text is unchanged. Text
// that could be misread is quoted, with escapes that a shell takes between $' and '.
func Quote(s string) string {
	if Escape(s) != s || strings.ContainsAny(s, "\t\n") || strings.TrimSpace(s) != s || strings.HasPrefix(s, `"`) {
		return strconv.QuoteToGraphic(s)
	}
	return s
}

// Escape replaces control characters and invalid UTF-8 by escapes. It keeps tabs and newlines.
func Escape(s string) string {
	var b strings.Builder
	for len(s) > 0 {
		r, size := utf8.DecodeRuneInString(s)
		joiner := r == '\u200c' || r == '\u200d' // Persian words and emoji need them.
		if r == '\t' || r == '\n' || joiner || unicode.IsGraphic(r) && (r != utf8.RuneError || size > 1) {
			b.WriteString(s[:size])
		} else {
			b.WriteString(strings.Trim(strconv.Quote(s[:size]), `"`))
		}
		s = s[size:]
	}
	return b.String()
}

var oneLine = strings.NewReplacer("\n", `\n`, "\t", `\t`)

// EscapeLine is Escape for a sentence that must stay on one line, or in one cell of a table.
func EscapeLine(s string) string { return oneLine.Replace(Escape(s)) }

var pasted = strings.NewReplacer("\ufeff", "", "\u200b", "", "\u2212", "-")

// Clean removes what pasting adds to a value: quotes around it, and odd or repeated spaces.
func Clean(s string) string {
	return strings.Trim(strings.Join(strings.Fields(pasted.Replace(s)), " "), " \"'`“”‘’")
}
