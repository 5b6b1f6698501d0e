package cmdio

import (
	"cmp"
	"encoding/json"
	"fmt"
	"io"
	"log/slog"
	"strings"
	"time"

	"nova/cmd/internal/cli"
	"nova/internal/human"
)

func EscapedLines(lines []string) string {
	var text strings.Builder
	for _, line := range lines {
		text.WriteString(human.EscapeLine(line) + "\n")
	}
	return text.String()
}

func OrDash(text string) string { return cmp.Or(text, "-") }

// PrintJSON writes a value as indented JSON.
func PrintJSON(w io.Writer, v any) error {
	e := json.NewEncoder(w)
	e.SetIndent("", "  ")
	e.SetEscapeHTML(false)
	return e.Encode(v)
}

func TimeCell(t *time.Time) string {
	if t == nil {
		return "-"
	}
	return t.UTC().Format(time.RFC3339)
}

// Warn prints a warning of a command, or of a Call.
func Warn(c interface{ ErrOrStderr() io.Writer }, layout string, values ...any) {
	cli.Say(c.ErrOrStderr(), slog.LevelWarn, "nova: warning:", fmt.Sprintf(layout, values...))
}
