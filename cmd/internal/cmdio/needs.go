package cmdio

import (
	"slices"
	"strconv"
	"strings"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"nova/cmd/internal/target"
	"nova/internal/remedy"
)

// Declare says how a command reaches its cluster. Without that it goes through --server, or needs none.
func Declare(c *cobra.Command, n target.Needs) {
	c.Annotations = map[string]string{ // Cobra keeps only text with a command.
		"kind": strconv.Itoa(int(n.Kind)), "copy": strconv.FormatBool(n.Copy), "offline": strconv.FormatBool(n.Offline),
	}
}

// needsOf returns what a command has declared.
func needsOf(c *cobra.Command) target.Needs {
	kind, _ := strconv.Atoi(c.Annotations["kind"]) // None is target.Other.
	return target.Needs{
		Kind: target.Kind(kind), Copy: c.Annotations["copy"] == "true", Offline: c.Annotations["offline"] == "true",
		Has: func(flag string) bool { return c.Flag(flag) != nil },
	}
}

const address = "address"

// MarkAddress says that the flags of this name lead to a cluster, so that an advised command repeats them.
func MarkAddress(f *pflag.Flag) { annotate(f, address) }

func annotate(f *pflag.Flag, annotation string) {
	if f.Annotations == nil {
		f.Annotations = map[string][]string{}
	}
	f.Annotations[annotation] = []string{}
}

// needsByPath describes commands, each with only those of its flags that lead to a cluster.
type needsByPath map[string]target.Needs

// needsOfAll describes a tree of commands in advance, because cobra changes a command when it is searched.
func needsOfAll(root *cobra.Command) needsByPath {
	all, isAddress := needsByPath{}, map[string]bool{}
	for queue := []*cobra.Command{root}; len(queue) > 0; queue = append(queue[1:], queue[0].Commands()...) {
		c, flags := queue[0], []string(nil)
		note := func(f *pflag.Flag) {
			if f.Annotations[NoEffect] == nil {
				flags = append(flags, f.Name)
			}
			if f.Annotations[address] != nil {
				isAddress[f.Name] = true
			}
		}
		c.Flags().VisitAll(note)
		for p := c; p != nil; p = p.Parent() {
			p.PersistentFlags().VisitAll(note)
		}
		n := needsOf(c)
		n.Has = func(flag string) bool { return isAddress[flag] && slices.Contains(flags, flag) }
		all[c.CommandPath()] = n
	}
	return all
}

// find ignores the arguments of a command. An unknown command has no flags.
func (all needsByPath) find(advised remedy.Command) target.Needs {
	for words := strings.Fields(string(advised)); len(words) > 0; words = words[:len(words)-1] {
		if n, ok := all[strings.Join(words, " ")]; ok {
			return n
		}
	}
	return target.Needs{Has: func(string) bool { return false }}
}
