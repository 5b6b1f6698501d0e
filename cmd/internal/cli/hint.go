package cli

import (
	"errors"
	"slices"
	"strings"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"
)

// maxSuggestions is the most names that a hint offers. If more are equally near, it offers none.
const maxSuggestions = 4

// hintFor says what a mistyped command line may have meant, or returns "".
func hintFor(c *cobra.Command, err error) string {
	usage, _ := errors.AsType[usageError](err)
	unknown, isUnknownFlag := errors.AsType[*pflag.NotExistError](err)
	var meant []string
	switch {
	case c.HasSubCommands() && c.Flags().NArg() > 0: // The flags of a mistyped command are unknown too.
		meant = nearCommands(c, c.Flags().Arg(0))
	case isUnknownFlag:
		meant = nearFlags(c, unknown)
	case usage.ofArgs:
		return "Usage: " + c.UseLine()
	}
	if len(meant) == 0 || len(meant) > maxSuggestions {
		return ""
	}
	return "Did you mean " + strings.Join(meant, " or ") + "?"
}

// nearCommands prefers commands of exactly that name one level further down, as for "nova append".
func nearCommands(c *cobra.Command, typed string) []string {
	var deeper []string
	for _, sub := range c.Commands() {
		if path, ok := visibleCommands(sub)[typed]; ok && sub.IsAvailableCommand() {
			deeper = append(deeper, path)
		}
	}
	if len(deeper) > 0 {
		return deeper
	}
	return nearest(typed, visibleCommands(c))
}

// visibleCommands returns the paths of a command's subcommands, by name and alias.
func visibleCommands(c *cobra.Command) map[string]string {
	paths := map[string]string{}
	for _, sub := range c.Commands() {
		if sub.IsAvailableCommand() || sub.Name() == "help" {
			for _, name := range append([]string{sub.Name()}, sub.Aliases...) {
				paths[name] = sub.CommandPath()
			}
		}
	}
	return paths
}

// nearFlags also considers subcommands, as for "nova --version".
func nearFlags(c *cobra.Command, unknown *pflag.NotExistError) []string {
	typed := unknown.GetSpecifiedName()
	if letters := unknown.GetSpecifiedShortnames(); letters != "" { // It may be a long flag with one dash.
		typed, _, _ = strings.Cut(letters, "=")
	}
	known := visibleCommands(c)
	c.Flags().VisitAll(func(f *pflag.Flag) {
		if !f.Hidden {
			known[f.Name] = "--" + f.Name
		}
	})
	return nearest(typed, known)
}

// nearest returns the values of the keys that differ least from a word: by one edit, by two if the word is long,
// or else by a whole beginning or end.
func nearest(typed string, known map[string]string) (values []string) {
	typed = strings.ToLower(typed)
	maxEdits := min((len(typed)+1)/3, 2)
	least := maxEdits + 1
	for name, value := range known {
		distance := editDistance(typed, name)
		if distance > maxEdits && !isPartOf(typed, name) && !isPartOf(name, typed) {
			continue
		}
		switch distance = min(distance, maxEdits+1); {
		case distance < least:
			least, values = distance, []string{value}
		case distance == least:
			values = append(values, value)
		}
	}
	slices.Sort(values)
	return slices.Compact(values)
}

func isPartOf(part, name string) bool {
	return len(part) >= 3 && (strings.HasPrefix(name, part) || strings.HasSuffix(name, "-"+part))
}

// editDistance counts the insertions, deletions, replacements and swaps of neighbouring bytes that turn a into b.
func editDistance(a, b string) int {
	d := make([][]int, len(a)+1) // between each two beginnings
	for i := range d {
		d[i] = make([]int, len(b)+1)
		for j := range d[i] {
			switch {
			case i == 0 || j == 0:
				d[i][j] = i + j
			case a[i-1] == b[j-1]:
				d[i][j] = d[i-1][j-1]
			default:
				d[i][j] = 1 + min(d[i-1][j], d[i][j-1], d[i-1][j-1])
				if i > 1 && j > 1 && a[i-1] == b[j-2] && a[i-2] == b[j-1] {
					d[i][j] = min(d[i][j], 1+d[i-2][j-2])
				}
			}
		}
	}
	return d[len(a)][len(b)]
}
