package main

import (
	"cmp"
	"fmt"
	"regexp"
	"slices"
	"strings"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"
)

// commandGroups are the headings of nova --help, the everyday ones first.
var commandGroups = []struct{ heading, names string }{
	{"Run a server", "dev|serve"},
	{"Work with streams", "stream|basin|token|copy"},
	{"Watch a cluster", "status|why|deletions|verify|incident"},
	{"Back up and upgrade", "backup|restore|upgrade"},
	{"Repair", "bucket|lost|parked|reclaim|pause|resume"},
	{"Run stars and auditors separately", "init|star|auditor|cache|node"},
	{"Test and measure", "demo|bench|sim"},
}

// flagGroups are the headings of a long help, after that of its main flags. A flag is under the first
// whose pattern matches its whole name.
var flagGroups = []struct{ heading, names string }{
	{"Flags for clients", "listen|tokens|tenant-limits|insecure|tls-.*|allow-origin|domain|location|max-connections|init-file"},
	{"Flags for several servers", "url|peer-.*|spread-streams|shutdown-delay"},
	{"Flags for buckets", "bucket|(standard|express)-bucket|express-directory|s3|s3-.*|min-replicas|object-cache-instances"},
	{"Flags for PostgreSQL", "postgres.*"},
	{"Flags for etcd", "etcd.*"},
	{"Flags for restores", "restore|cluster|lost-bucket|accept-loss|issued-tokens"},
	{"Flags for monitoring", "metrics-listen|log-.*|journal.*|pprof|price-.*"},
	{"Flags for speed, cost and memory", "memory-mib|append-linger|slot-.*|staging-.*|.*-per-second|fetch-cache-mib|nice"},
	{"Flags for background work", "auditor-.*|(express-)?denorm-.*|erasure-delay|backup-every|guard|local-dials"},
}

// mainFlags are the flags of flagGroups that most users of a command need. Flags that match no group
// are the command's own, and count as main ones too.
func mainFlags(c *cobra.Command) string {
	const fleet = "etcd|postgres|s3|standard-bucket|express-bucket"
	switch c.Name() {
	case "serve":
		return "postgres|bucket|s3|listen|tokens|tls-cert|tls-key|metrics-listen|memory-mib|restore"
	case "star", "auditor":
		return fleet + "|listen|tokens|metrics-listen|memory-mib"
	case "dev":
		return "listen|tokens|allow-origin"
	}
	return fleet + "|bucket|cluster|lost-bucket|accept-loss|issued-tokens"
}

// examples are those of the commands with the most flags.
var examples = map[string]string{
	"serve": `  # On one disk, for clients on this machine
  nova serve --data data

  # One server on a bucket; add --s3 URL unless the store is Amazon's
  nova serve --data data --bucket my-streams --tokens tokens --listen :7070 --tls-cert tls.crt --tls-key tls.key

  # With failover, behind a proxy that ends TLS: run this on two machines or more
  nova serve --postgres postgres://nova@db/nova --bucket my-streams --restore --tokens tokens --listen http://:7070`,
	"init":    "  nova init --name main " + exampleFleet,
	"star":    "  nova star --tokens tokens --listen :7070 --tls-cert tls.crt --tls-key tls.key " + exampleFleet,
	"auditor": "  nova auditor " + exampleFleet,
	"restore": `  nova restore --postgres postgres://nova@db/nova --bucket my-streams --dry-run
  nova restore --etcd http://etcd:2379 --standard-bucket my-streams`,
	"status": `  nova status --data data
  nova status --postgres postgres://nova@db/nova --bucket my-streams --watch`,
	"verify": `  nova verify --data data
  nova verify --postgres postgres://nova@db/nova --bucket my-streams --quick`,
}

const exampleFleet = "--etcd http://etcd:2379 --standard-bucket my-streams --express-bucket my-streams"

// shortHelp is the most flags that are listed without groups.
const shortHelp = 20

func init() { cobra.AddTemplateFunc("groupedFlags", groupedFlags) }

// groupHelp gives the commands below the root their headings and examples, and groups their flags.
func groupHelp(root *cobra.Command) {
	root.SetUsageTemplate(strings.Replace(root.UsageTemplate(), ".LocalFlags.FlagUsages", "groupedFlags .", 1))
	for _, group := range commandGroups {
		root.AddGroup(&cobra.Group{ID: group.heading, Title: group.heading + ":"})
	}
	for _, c := range root.Commands() {
		c.Example = cmp.Or(c.Example, examples[c.Name()])
		for _, group := range commandGroups {
			if slices.Contains(strings.Split(group.names, "|"), c.Name()) {
				c.GroupID = group.heading
			}
		}
	}
}

// fullHelp is the command line that lists every flag of a command.
func fullHelp(c *cobra.Command) string {
	return "nova help" + strings.TrimPrefix(c.CommandPath(), c.Root().Name())
}

// groupedFlags lists a command's flags. If they are many, --help lists only the main ones.
func groupedFlags(c *cobra.Command) string {
	all := c.LocalFlags().FlagUsages()
	if strings.Count(all, "\n") <= shortHelp {
		return all
	}
	patterns := []*regexp.Regexp{wholeName(mainFlags(c))}
	for _, group := range flagGroups {
		patterns = append(patterns, wholeName(group.names))
	}
	sets := make([]pflag.FlagSet, len(patterns))
	c.LocalFlags().VisitAll(func(f *pflag.Flag) {
		group := slices.IndexFunc(patterns, func(p *regexp.Regexp) bool { return p.MatchString(f.Name) })
		sets[max(group, 0)].AddFlag(f)
	})
	text := sets[0].FlagUsages()
	if others := strings.Count(all, "\n") - strings.Count(text, "\n"); others > 0 && c.Flags().Changed("help") {
		return text + fmt.Sprintf("\nThese are the everyday flags. For %d more, run: %s\n", others, fullHelp(c))
	}
	for i, group := range flagGroups {
		if set := &sets[i+1]; set.HasAvailableFlags() {
			text += "\n" + group.heading + ":\n" + set.FlagUsages()
		}
	}
	return text
}

func wholeName(pattern string) *regexp.Regexp { return regexp.MustCompile("^(" + pattern + ")$") }
