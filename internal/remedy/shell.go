package remedy

import (
	"fmt"
	"strconv"
	"strings"
)

// ShellWord quotes a text for a shell, unless it is plain. What a terminal would not show becomes escapes.
func ShellWord(text string) string {
	switch {
	case text != "" && text[0] != '~' && text[0] != '=' && strings.Trim(text, "abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ0123456789/._-:,~=") == "":
		return text
	case !strings.ContainsFunc(text, func(r rune) bool { return !strconv.IsPrint(r) }):
		return "'" + strings.ReplaceAll(text, "'", `'\''`) + "'"
	}
	word := "$'"
	for _, b := range []byte(text) {
		if b < ' ' || b > '~' || b == '\'' || b == '\\' || b == '!' {
			word += fmt.Sprintf(`\x%02x`, b)
		} else {
			word += string(rune(b))
		}
	}
	return word + "'"
}

// ShellWords joins the ShellWord of each text.
func ShellWords(texts []string) string {
	words := make([]string, len(texts))
	for i, text := range texts {
		words[i] = ShellWord(text)
	}
	return strings.Join(words, " ")
}

// Argument is ShellWord for the last word of a command, which must not be taken for a flag.
func Argument(text string) string {
	if strings.HasPrefix(text, "-") {
		return "-- " + ShellWord(text)
	}
	return ShellWord(text)
}
