package cmdio

import (
	"cmp"
	"encoding/json"
	"fmt"
	"io"
	"time"

	"github.com/spf13/cobra"

	"nova/internal/human"
)

func EscapedLines(lines []string) (text string) {
	for _, line := range lines {
		text += human.EscapeLine(line) + "\n"
	}
	return text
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

func Warn(c *cobra.Command, layout string, values ...any) {
	c.PrintErrln("nova: warning:", fmt.Sprintf(layout, values...))
}
