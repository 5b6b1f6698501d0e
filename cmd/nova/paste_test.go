package main

import (
	"errors"
	"fmt"
	"log/slog"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"nova/cmd/internal/target"
	"nova/internal/datadir"
)

var (
	// printedArgument matches a placeholder, or the place of a value that is added to the text.
	printedArgument = regexp.MustCompile(`^([A-Z]{2,}|%.*|all|)$`)
	// requiredInUse matches the flags in a command's usage line that complete does not add.
	requiredInUse = regexp.MustCompile(`--(at|to)\b`)
)

// wrongInCommand says what keeps the words after a command from working. A reference needs no arguments.
func wrongInCommand(c *cobra.Command, after string, isReference bool) (wrong []string) {
	c.InitDefaultHelpFlag()
	c.Flags().AddFlagSet(c.InheritedFlags())
	var given []string
	hasArgument := false
	for words := strings.Split(after, " "); len(words) > 1 && !strings.ContainsAny(words[0], ",;:.)\n"); {
		words = words[1:]
		word := strings.TrimRight(strings.Split(words[0], "\n")[0], ",;:.)")
		if printedArgument.MatchString(word) {
			hasArgument = true
			continue
		} else if !strings.HasPrefix(word, "-") {
			break
		}
		name, _, hasValue := strings.Cut(strings.TrimLeft(word, "-"), "=")
		f := c.Flags().Lookup(name)
		if len(name) == 1 {
			f = c.Flags().ShorthandLookup(name)
		}
		if f == nil {
			return append(wrong, "has no "+word)
		}
		if given = append(given, f.Name); f.NoOptDefVal == "" && !hasValue && len(words) > 1 && word == words[0] {
			words = words[1:]
		}
	}
	if isReference || slices.Contains(given, "help") {
		return nil
	}
	if !hasArgument && c.ValidateArgs(nil) != nil {
		wrong = append(wrong, "needs an argument")
	}
	c.Flags().VisitAll(func(f *pflag.Flag) {
		required := f.Annotations[cobra.BashCompOneRequiredFlag] != nil || slices.Contains(requiredInUse.FindAllString(c.Use, -1), "--"+f.Name)
		if required && !slices.Contains(given, f.Name) {
			wrong = append(wrong, "needs --"+f.Name)
		}
	})
	return wrong
}

// onlyNamed are parts of messages that name a command without advising a command line.
var onlyNamed = []string{"since the backup: run them again", "holds no whole copy, since", "nova copy keeps the numbers", "nova token issue, ls or revoke"}

// Every text is checked, whether or not a test can provoke it.
func TestPrintedCommandsExistAndHaveTheirArguments(t *testing.T) {
	root, help, checked := newRoot(), "", 0
	for commands := []*cobra.Command{root}; len(commands) > 0; commands = commands[1:] {
		commands = append(commands, commands[0].Commands()...)
		help += commands[0].Long + commands[0].UsageString()
	}
	imperative := regexp.MustCompile(`(?:\b(?:[Rr]un|[Ss]ee|then):? |^  |\n  )nova((?: [a-z][a-z-]*){1,2})`)
	for file, texts := range messagesIn(t, "cmd/nova", "cmd/internal", "core", "internal", "prod") {
		for _, text := range texts {
			for _, m := range imperative.FindAllStringSubmatch(text, -1) {
				c, rest, _ := root.Find(strings.Fields(m[1]))
				if c.HasSubCommands() && len(rest) > 0 && c.ValidateArgs(rest) != nil && rest[0] != "as" {
					t.Errorf("%s: there is no nova%s, in %q", file, m[1], text)
				}
			}
			isProse := strings.Contains(help, text) || strings.Count(text, "\n") > 1 || flagsOfCommands()[text] != nil ||
				slices.ContainsFunc(onlyNamed, func(part string) bool { return strings.Contains(text, part) })
			for _, a := range advisedIn(text) {
				c, _, _ := root.Find(strings.Fields(a.path)[1:])
				inParentheses := strings.HasSuffix(text[:a.start], "(") || strings.HasSuffix(text[:a.start], "(see ")
				if checked++; strings.HasPrefix(a.path, "nova sim ") { // These print their commands in pieces.
					continue
				}
				if wrong := wrongInCommand(c, text[a.end:], isProse || inParentheses); wrong != nil {
					t.Errorf("%s: %s %s, in %q", file, a.path, strings.Join(wrong, " and "), text)
				}
			}
		}
	}
	if checked < 150 {
		t.Errorf("only %d commands were found", checked)
	}
}

// printedBy runs a command line whose command only prints a text: to standard output, as its error, and in a log.
func printedBy(t *testing.T, text string, line ...string) (out, errs, logged string) {
	t.Helper()
	var o, e, l strings.Builder
	root := newRoot()
	c, _, err := root.Find(line)
	if err != nil {
		t.Fatal(err)
	}
	c.RunE = func(c *cobra.Command, _ []string) error {
		_, _ = fmt.Fprint(c.OutOrStdout(), text)
		l.WriteString(completer{spellerOf(c.Flags())}.attr(slog.String(slog.MessageKey, text)).Value.String())
		return errors.New(text)
	}
	execute(t.Context(), root, line, strings.NewReader(""), &o, &e)
	return o.String(), e.String(), l.String()
}

func TestPrintedCommandsAddressTheSameCluster(t *testing.T) {
	dir := t.TempDir()
	if err := datadir.WriteSettings(dir, map[string]string{"etcd": "unix:///socket", target.ServerURL: "http://127.0.0.1:7071"}); err != nil {
		t.Fatal(err)
	}
	t.Setenv("NOVA_S3_REGION", "of-this-shell")
	data := "--data " + shellWord(dir)
	for _, c := range []struct{ line, text, want string }{
		{"status", "see nova lost ls", ""},
		{"status --data DIR", "see nova lost ls --dropped, then nova resume all.", "see nova lost ls --dropped " + data + ", then nova resume all " + data + "."},
		{"why x --data DIR", "nova stream ls -b b lists", "nova stream ls --server http://127.0.0.1:7071 -b b lists"},
		{"status --etcd http://a:1,http://b:1 --etcd-prefix it's --local-dials --no-stores", "nova why KEY", `nova why --etcd http://a:1,http://b:1 --etcd-prefix 'it'\''s' --local-dials KEY`},
		{"status --postgres postgres://u@db:5/n --bucket b", "nova verify, nova reclaim", "nova verify --bucket b --postgres 'postgres://u@db:5/n', nova reclaim --bucket b --postgres 'postgres://u@db:5/n'"},
		{"status --postgres postgres://u:secret@db/n", "run nova verify", "run nova verify --postgres URL"},
		{"status --postgres postgres://db/n?password=secret", "run nova verify", "run nova verify --postgres URL"},
		{"status --etcd-password secret", "run nova verify", ""},
		{"status --postgres postgres://db/n --bucket b", "nova stream ls lists", ""},
		{"status --data DIR", `stream "\"my nova status": see nova verify`, `stream "\"my nova status": see nova verify ` + data},
		{"status --data DIR", "the last nova backup copy failed: see nova bucket retire --help, or nova verify --data copy", ""},
		{"serve --data DIR --bucket b", "see nova status", "see nova status " + data},
		{"dev --data DIR", "see nova status", ""},
		{"stream ls --server b:1 --bucket old", "nova basin ls, nova upgrade", "nova basin ls --server b:1, nova upgrade"},
		{"stream ls --server b:1", "run:\n  nova stream recover 'my nova' --at T", ""},
	} {
		line := strings.Fields(c.line)
		if i := slices.Index(line, "DIR"); i >= 0 {
			line[i] = dir
		}
		if c.want == "" {
			c.want = c.text
		}
		out, errs, logged := printedBy(t, c.text, line...)
		wantOut := c.want
		if line[0] == "stream" || line[0] == "serve" { // Standard output may hold records.
			wantOut = c.text
		}
		if out != wantOut || !strings.HasSuffix(errs, "nova: "+c.want+"\n") || logged != c.want {
			t.Errorf("nova %s prints %q, %q and %q; want %q", c.line, out, errs, logged, c.want)
		}
	}
	if out, _, _ := printedBy(t, "see nova lost ls", "status", "--data", dir, "--json"); out != "see nova lost ls" {
		t.Errorf("JSON became %q", out)
	}
}
