package main

import (
	"io"
	"log/slog"
	"regexp"
	"strings"
	"sync"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"nova/internal/remedy"
)

// A message names a command without the flags that lead to the cluster, which its author does not know.
// They are added here, where the message leaves the process.

// flagsOfCommands returns the flags of every command that has no subcommands, by its path. They are only read.
var flagsOfCommands func() map[string]*pflag.FlagSet

func init() { // An initializer would refer to itself through newRoot.
	flagsOfCommands = sync.OnceValue(func() map[string]*pflag.FlagSet {
		all := map[string]*pflag.FlagSet{}
		for commands := []*cobra.Command{newRoot()}; len(commands) > 0; commands = commands[1:] {
			c := commands[0]
			if commands = append(commands, c.Commands()...); !c.HasSubCommands() {
				c.Flags().AddFlagSet(c.InheritedFlags())
				all[c.CommandPath()] = c.Flags()
			}
		}
		return all
	})
}

// opensCluster reports whether a command reaches a cluster through its metastore and buckets.
func opensCluster(f *pflag.FlagSet) bool { return f.Lookup("etcd-prefix") != nil }

// completer adds the flags of the running command to the commands that its messages name.
type completer struct{ remedy.Speller }

var (
	commandWords = regexp.MustCompile(`(?:^|[\s(])(nova [a-z][a-z-]*)( [a-z][a-z-]*)?`)
	// These match before and after a command that is spoken of, as in "the last nova backup copy".
	beforeNoun = regexp.MustCompile(`(?i)\b(a|another|the|last|whole|that|of|by|before) $`)
	afterNoun  = regexp.MustCompile(`^ (can|found|has changed|into) `)
	// An indented line is a whole command, and so is one that says where it works.
	beforeWhole = regexp.MustCompile(`(^|\n)  $`)
	afterWhole  = regexp.MustCompile(`^( \S+)?( --\S+( [^-\s]\S*)?)* --(data|server|help)\b`)
	nextFlag    = regexp.MustCompile(`^ (?:all|--([a-z0-9-]+))\b`)
)

// advisedCommand is a command that a text advises to run.
type advisedCommand struct {
	path       string
	start, end int // of the path in the text
}

func advisedIn(text string) (all []advisedCommand) {
	for _, at := range commandWords.FindAllStringSubmatchIndex(text, -1) {
		start, end := at[2], at[1]
		if flagsOfCommands()[text[start:end]] == nil {
			end = at[3]
		}
		if path := text[start:end]; flagsOfCommands()[path] != nil && !endsInQuotes(text[:start]) && !beforeNoun.MatchString(text[:start]) && !afterNoun.MatchString(text[end:]) {
			all = append(all, advisedCommand{path, start, end})
		}
	}
	return all
}

// quoted matches a name of the user's that a message quotes.
var quoted = regexp.MustCompile(`"(?:[^"\\]|\\.)*"`)

// endsInQuotes reports whether the last line of a text ends inside such a name.
func endsInQuotes(text string) bool {
	return strings.Contains(quoted.ReplaceAllString(text[strings.LastIndexByte(text, '\n')+1:], ""), `"`)
}

// complete returns a message whose commands address the same cluster as the running one.
func (p completer) complete(text string) string {
	if !strings.Contains(text, "nova ") {
		return text
	}
	var b strings.Builder
	done := 0
	for _, c := range advisedIn(text) {
		if beforeWhole.MatchString(text[:c.start]) || afterWhole.MatchString(text[c.end:]) {
			continue
		}
		flags, end := flagsOfCommands()[c.path], c.end
		// Nothing tells an argument from the rest of the sentence, so the flags go before it.
		for next := nextFlag.FindStringSubmatch(text[end:]); next != nil; next = nextFlag.FindStringSubmatch(text[end:]) {
			if f := flags.Lookup(next[1]); next[1] != "" && (f == nil || f.Value.Type() != "bool") {
				break
			}
			end += len(next[0])
		}
		b.WriteString(text[done:end])
		if added := p.Command(remedy.Command(c.path))[len(c.path):]; !strings.HasPrefix(text[end:], added) {
			b.WriteString(added)
		}
		done = end
	}
	return b.String() + text[done:]
}

// attr completes a log's message, errors and advice, after remedy.Setup.Attr has chosen their words.
func (p completer) attr(a slog.Attr) slog.Attr {
	if _, isError := a.Value.Any().(error); isError || a.Key == slog.MessageKey || a.Key == "advice" {
		return slog.String(a.Key, p.complete(a.Value.String()))
	}
	return a
}

// completingWriter completes each write by itself.
type completingWriter struct {
	completer
	to io.Writer
}

func (w completingWriter) Write(text []byte) (int, error) {
	if _, err := io.WriteString(w.to, w.complete(string(text))); err != nil {
		return 0, err
	}
	return len(text), nil
}

// completeOutput completes what a command prints for people. Records, JSON and files stay as they are.
func completeOutput(c *cobra.Command) {
	p, root := completer{spellerOf(c.Flags())}, c.Root()
	if p.Speller("nova stream recover") == nil { // Progress lines then still see a terminal.
		return
	}
	root.SetErr(completingWriter{p, root.ErrOrStderr()})
	if asJSON, _ := c.Flags().GetBool("json"); opensCluster(c.Flags()) && !asJSON && c.CommandPath() != "nova incident get" {
		root.SetOut(completingWriter{p, root.OutOrStdout()})
	}
}
