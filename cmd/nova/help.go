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
	{"Run servers and auditors as separate processes", "init|star|auditor|cache|node"},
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

// examples has the examples of the help, by the path of each command below nova.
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
	"stream": `  nova stream create logs
  echo hello | nova stream append logs
  nova stream read logs`,
	"stream create": `  nova stream create logs
  nova stream create -b agent-runs run-1 --max-age 7d`,
	"stream append": `  echo hello | nova stream append logs
  # Keep the output of a program, through any outage of the server
  ./agent | nova stream append -b agent-runs run-1 --patience 0`,
	"stream read": `  nova stream read logs
  # The last ten minutes, and then each new record, through any outage of the server
  nova stream read -b agent-runs run-1 --since 10m --follow --patience 0
  # Export one user's streams
  nova stream read -b app-users --prefix users/42/ --json
  # Pass each new record of all users to a program
  nova stream read -b app-users --prefix users/ --positions positions --follow --exec ./bill`,
	"stream trim": `  nova stream trim logs 2500`,
	"stream fence": `  nova stream fence jobs worker-2
  # The server refuses this append of the earlier writer
  echo result | nova stream append jobs --fencing-token worker-1`,
	"stream set": `  nova stream set logs --max-age 30d
  nova stream set -b app-users --prefix users/42/ --max-age 30d`,
	"stream delete": `  nova stream delete logs
  nova stream delete -b app-users --prefix users/42/`,
	"basin": `  nova basin create agent-runs --create-on-append --max-age 7d --delete-on-empty 1h
  nova basin ls
  nova basin show agent-runs
  # Keep the records of streams that are created from now on for longer
  nova basin set agent-runs --max-age 30d
  nova basin delete agent-runs --with-streams`,
	"basin create": `  nova basin create agent-runs --create-on-append --max-age 7d --delete-on-empty 1h
  # Clients must give a key for each stream of this basin
  nova basin create private-data --cipher aes-256-gcm`,
	"token": `  # An administrator's token, in the file that the servers get as --tokens
  nova token admin --file tokens --basin '*' --may read,append,manage
  # With that token in NOVA_TOKEN: a token for one user's streams, for a day
  nova token issue user-42 --basin app-users --prefix users/42/ --may read,append --expires 1d`,
	"bench": `  nova bench
  # Many small streams, at a fixed rate
  nova bench --streams 2000 --rate 1000 --for 5m`,
	"backup copy": `  nova backup copy --data data --to /mnt/backup/nova
  nova backup copy --data data --to 's3://my-copy?region=eu-west-1'`,
	"bucket check": `  nova bucket check s3://my-streams
  nova bucket check s3://my-streams --s3 https://s3.example.com`,
	"why": `  nova why --data data nova-default/logs@17`,
	"pause": `  # Stop every deletion for an hour
  nova pause all --for 1h --reason 'looking into a mistake' --data data
  # Stop compaction
  nova pause denorm --for 30m --reason 'load test' --data data`,
	"sim run": `  nova sim run --seeds 0..100
  # Also crash a process at a row of the crash table
  nova sim run --at put-before-commit
  # Lose the reply to one step's delete, whenever a reap-check gets there
  nova sim run --at duty.reapDelete:delete@reap=every-lost-reply`,
	"sim replay": `  # Every event of a seed, as text
  nova sim replay 7
  # A web page with each object's watchers, and each process's effects
  nova sim replay 7 --html run.html
  # A picture of the life of one slot
  nova sim replay 2 --picture life.svg`,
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
	addExamples(root)
	for _, c := range root.Commands() {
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

// addExamples gives a command and those below it their entries of examples.
func addExamples(c *cobra.Command) {
	c.Example = cmp.Or(c.Example, examples[strings.TrimPrefix(c.CommandPath(), c.Root().Name()+" ")])
	for _, sub := range c.Commands() {
		addExamples(sub)
	}
}
