package main

import (
	"fmt"
	"path"
	"regexp"
	"slices"
	"strings"
	"testing"

	"nova/internal/remedy"
	"nova/internal/testkit/tier"
	"nova/prod/s2"
)

// objectKind is a kind of object that Nova stores, and what an operator sees and does if one is harmed.
type objectKind struct {
	name    string
	make    func(c *simulated, stream string) (object string) // in the home; it may create the stream
	inBoth  bool                                              // the second bucket's copy is harmed too
	namedBy string                                            // a command; "": Nova mends it by itself
	advice  []string                                          // commands that its output has, and that are run in this order
	audited bool                                              // the advice needs an auditor
	keyOnly bool                                              // its bytes are never read, so damage goes unnoticed
	lost    bool                                              // so is the record that it held
}

var twoBackups = []string{"backup now", "backup now"}

var objectKinds = []objectKind{
	{name: "cluster", make: newest("nova/cluster"), namedBy: "status", advice: []string{"bucket repair-identity " + homeBucket}},
	{name: "generation", make: newest("nova/gen/0*"), namedBy: "verify", advice: []string{"bucket repair"}, keyOnly: true},
	{name: "term", make: newTerm, inBoth: true, namedBy: "verify", advice: twoBackups},
	{name: "result of a probe", make: newest("nova/probe/copies")},
	{name: "manifest", make: newerManifest, inBoth: true, namedBy: "verify", advice: twoBackups},
	{name: "part", make: newest("nova/part/*"), inBoth: true, namedBy: "verify", advice: twoBackups},
	{name: "log object", make: newLogObject, inBoth: true, namedBy: "verify", advice: twoBackups},
	{name: "replica of a slot", make: newSlot, namedBy: "verify", advice: []string{"verify --report"}, audited: true},
	{name: "slot", make: newSlot, inBoth: true, namedBy: "verify --report", advice: []string{"lost accept --all"}, audited: true, lost: true},
	{name: "settled object", make: newSettled, namedBy: "verify --report", advice: []string{"bucket repair --rebuild"}},
}

func newest(pattern string) func(*simulated, string) string {
	return func(c *simulated, _ string) string { return slices.Max(c.objects(pattern)) }
}

// newerManifest leaves two backups, as an auditor would.
func newerManifest(c *simulated, _ string) string {
	manifests := c.objects("nova/backup/*")
	older := path.Base(manifests[len(manifests)-2])
	for _, bucket := range []string{homeBucket, secondBucket} {
		for _, object := range append(c.objectsIn(bucket, "nova/part/*"), c.objectsIn(bucket, "nova/backup/*")...) {
			if path.Base(object) < older {
				c.remove(object)
			}
		}
	}
	return slices.Max(manifests)
}

func newTerm(c *simulated, _ string) string {
	c.says(true, "", "backup now") // It takes a term.
	return slices.Max(c.objects("nova/gen/term-*"))
}

// newLogObject returns the only one that has the creation of a stream.
func newLogObject(c *simulated, stream string) (object string) {
	newSlot(c, stream) // The star has logged its chain.
	isLogged := func() bool { return len(c.rows("change/")) == len(c.rows("change/nova/log/")) }
	c.await("all is logged", isLogged)
	before := c.objects("nova/log/*")
	c.add(stream+"-logged", 0)
	c.await("both buckets have the object", func() bool {
		object = slices.Max(c.objects("nova/log/*"))
		return c.content(inSecond(object)) != "" && !slices.Contains(before, object) && isLogged()
	})
	return object
}

func newSlot(c *simulated, stream string) string {
	refs := len(c.rows("ref/"))
	c.add(stream, 1)
	c.await("the slot is absorbed", func() bool { return len(c.rows("ref/")) > refs })
	return slices.Max(c.objects(anySlot))
}

func newSettled(c *simulated, stream string) string {
	c.says(true, "", "pause trimcheck --for=1h --reason=test")
	newSlot(c, stream)
	defer c.start("auditor").stop()
	c.awaitRewrite()
	return slices.Max(c.objects(anySettled))
}

func (kind *objectKind) harmAndRepair(c *simulated, stream string, harm func(object string) func(), noticed bool) {
	object := kind.make(c, stream)
	was := c.content(object)
	if harm(object); kind.inBoth {
		harm(inSecond(object))
	}
	if kind.namedBy == "" {
		if c.star.restart(); c.content(object) != was {
			c.Fatalf("after a start %s has %q", object, c.content(object))
		}
	} else if noticed {
		kind.followAdvice(c, object)
	}
	if out := c.says(true, "every record has an intact copy", "verify"); strings.Contains(out, "COPY") {
		c.Fatalf("verify still lists a copy:\n%s", out)
	}
	if strings.Contains(object, "/nova/") {
		return
	}
	if c.star.restart(); kind.lost {
		c.readsExcept(stream, 0, 1, s2.CodeLost)
	} else {
		c.reads(stream)
	}
}

func (kind *objectKind) followAdvice(c *simulated, object string) {
	key := keyOf(object)
	out := c.output(kind.namedBy) // A bad copy beside an intact one is no failure.
	if kind.audited {
		defer c.start("auditor").stop()
	}
	if kind.lost && c.content(object) == "" { // An earlier acceptance covers the record, and not the slot.
		c.awaitStatus("missing in every store")
	}
	for _, command := range kind.advice {
		named := regexp.MustCompile("nova " + strings.Replace(command, " --for", " --local-dials .*--for", 1)) // The user's flags come first.
		if remedy.Command("nova "+command).Loss() != "" {
			named = regexp.MustCompile(`the command "` + command + `", which gives up`)
		}
		if !strings.Contains(out, key) || !named.MatchString(out) {
			c.Fatalf("nova %s does not name %s and nova %s:\n%s", kind.namedBy, key, command, out)
		}
		c.says(true, "", command)
	}
	if kind.audited {
		c.awaitRewrite()
	}
}

// The auditor runs only on demand.
func TestEveryKindOfObjectIsNamedAndRepaired(t *testing.T) {
	tier.Computing(t)
	simulate(t, localDials+bothBuckets, func(c *simulated) {
		c.star.stop()
		c.loseMetastore()
		c.says(true, "as generation", "restore --force"+c.flags)
		c.star.start()
		newSlot(c, "first") // Both buckets have the star's term and chain before one is harmed.
		for i, kind := range objectKinds {
			c.Log("removed:", kind.name)
			kind.harmAndRepair(c, fmt.Sprint("removed-", i), c.remove, true)
			c.Log("damaged:", kind.name)
			kind.harmAndRepair(c, fmt.Sprint("damaged-", i), func(object string) func() { return c.flip(object, 0) }, !kind.keyOnly)
		}
		c.start("auditor")
		c.awaitStatus("HEALTHY")
	})
}
