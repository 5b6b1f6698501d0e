package main

import (
	"regexp"
	"testing"

	"github.com/spf13/cobra"
)

// codeWord matches the names in the code for which the manual has other words (docs/words.md).
// Flags and paths keep their names.
var codeWord = regexp.MustCompile(`(?i)(?:^|[^\w/-])(laws?|breach(es)?|struck|strikes?|excuse[ds]?|abreast|` +
	`stands?|standing|anew|planted|small\s+worlds?|diary|looks|verbs?)\b`)

func TestHelpUsesTheWordsOfTheManual(t *testing.T) {
	commands := []*cobra.Command{newRoot()}
	for i := 0; i < len(commands); i++ {
		c := commands[i]
		commands = append(commands, c.Commands()...)
		help := c.Short + "\n" + c.Long + "\n" + c.UsageString()
		for _, m := range codeWord.FindAllStringSubmatch(help, -1) {
			t.Errorf("the help of %s says %q: see the end of docs/words.md", c.CommandPath(), m[1])
		}
	}
	if len(commands) < 50 {
		t.Errorf("only %d commands were read", len(commands))
	}
}
