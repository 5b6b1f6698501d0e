//go:build unix

package soak

import (
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"nova/internal/tier"
	"nova/prod/s2"
)

// objectKind is a kind of object that Nova stores, and what an operator sees and does if one is harmed.
type objectKind struct {
	name    string
	make    func(*objectLosses) (file string) // in the home
	inBoth  bool                              // the second bucket's copy is harmed too
	namedBy string                            // a command; "": Nova mends it by itself
	advice  []string                          // commands that its output has, and that are run in this order
	audited bool                              // the advice needs an auditor
	keyOnly bool                              // its bytes are never read, so damage goes unnoticed
	lost    bool                              // so is the record that it held
}

var twoBackups = []string{"backup now", "backup now"}

var objectKinds = []objectKind{
	{name: "cluster", make: newest("nova/cluster"), namedBy: "status", advice: []string{"bucket repair-identity " + homeBucket}},
	{name: "generation", make: newest("nova/gen/0*"), namedBy: "verify", advice: []string{"bucket repair"}, keyOnly: true},
	{name: "term", make: (*objectLosses).term, inBoth: true, namedBy: "verify", advice: twoBackups},
	{name: "result of a probe", make: newest("nova/probe/copies")},
	{name: "manifest", make: (*objectLosses).manifest, inBoth: true, namedBy: "verify", advice: twoBackups},
	{name: "part", make: newest("nova/part/*"), inBoth: true, namedBy: "verify", advice: twoBackups},
	{name: "log object", make: (*objectLosses).logObject, inBoth: true, namedBy: "verify", advice: twoBackups},
	{name: "replica of a slot", make: (*objectLosses).slot, namedBy: "verify", advice: []string{"verify --report"}, audited: true},
	{name: "slot", make: (*objectLosses).slot, inBoth: true, namedBy: "verify --report", advice: []string{"lost accept --all"}, audited: true, lost: true},
	{name: "settled object", make: (*objectLosses).settled, namedBy: "verify --report",
		advice: []string{"pause all --for 1h --reason rebuild", "bucket repair --rebuild", "resume all"}},
}

// objectLosses is a cluster whose objects a test removes or damages. Its auditor runs only on demand.
type objectLosses struct {
	*twoBuckets
	stream string // the one that a case may create
}

func newest(pattern string) func(*objectLosses) string {
	return func(h *objectLosses) string { return slices.Max(h.Objects(pattern)) }
}

func inSecond(file string) string {
	return strings.Replace(file, "/"+homeBucket+"/", "/"+secondBucket+"/", 1)
}

// manifest leaves two backups, as an auditor would.
func (h *objectLosses) manifest() string {
	manifests := h.Objects("nova/backup/*")
	older := filepath.Base(manifests[len(manifests)-2])
	for _, file := range append(h.Objects("nova/part/*"), manifests...) {
		if filepath.Base(file) < older {
			h.must(os.RemoveAll(file))
			h.must(os.RemoveAll(inSecond(file)))
		}
	}
	return slices.Max(manifests)
}

func (h *objectLosses) term() string {
	h.says(true, "", "backup", "now") // It takes a term.
	return newest("nova/gen/term-*")(h)
}

// logObject returns the only one that has the creation of a stream.
func (h *objectLosses) logObject() (file string) {
	h.slot() // The star has logged its chain.
	await(h.t, "all is logged", func() bool { return h.Rows("change/") == 0 })
	before := h.Objects("nova/log/*")
	h.add(h.stream+"-logged", 0, 0)
	await(h.t, "both buckets have the object", func() bool {
		file = newest("nova/log/*")(h)
		_, err := os.Stat(inSecond(file))
		return err == nil && !slices.Contains(before, file) && h.Rows("change/") == 0
	})
	return file
}

func (h *objectLosses) slot() string {
	refs := h.Rows("ref/")
	h.add(h.stream, 0, 1)
	await(h.t, "the slot is absorbed", func() bool { return h.Rows("ref/") > refs })
	return newest(anySlot)(h)
}

func (h *objectLosses) settled() string {
	h.says(true, "", "pause", "trimcheck", "--for=1h", "--reason=test")
	h.slot()
	defer h.Auditor(h.nova, "auditor", localDials, bothBuckets).Stop()
	h.awaitRewrite()
	return newest(anySettled + "/*")(h)
}

func flipFirstBit(file string) error {
	body, err := os.ReadFile(file)
	if err != nil {
		return err
	}
	body[0] ^= 1
	return os.WriteFile(file, body, 0o600)
}

func (h *objectLosses) output(command string) (string, error) {
	return h.Run(h.nova, append(strings.Fields(command), localDials, bothBuckets)...)
}

func (h *objectLosses) harmAndRepair(kind *objectKind, harm func(file string) error, noticed bool) {
	file := kind.make(h)
	was, err := os.ReadFile(file)
	h.must(err)
	h.must(harm(file))
	if kind.inBoth {
		h.must(harm(inSecond(file)))
	}
	if kind.namedBy == "" {
		h.star.Restart(h.nova)
		if now, err := os.ReadFile(file); !slices.Equal(now, was) {
			h.t.Fatalf("after a start %s has %q: %v", file, now, err)
		}
	} else if noticed {
		h.followAdvice(kind, file)
	}
	if out := h.says(true, "every record has an intact copy", "verify"); strings.Contains(out, "COPY") {
		h.t.Fatalf("verify still lists a copy:\n%s", out)
	}
	if kind.lost {
		h.reads(h.stream, 0, 0, s2.CodeLost)
	} else if !strings.Contains(file, "/nova/") {
		h.reads(h.stream, 0, 1, "")
	}
}

func (h *objectLosses) followAdvice(kind *objectKind, file string) {
	key := strings.SplitN(file[len(h.BucketsDir())+1:], "/", 3)[2]
	if strings.HasPrefix(key, "nova/log/") { // Only the object itself knew its last field.
		key = key[:strings.LastIndex(key, "-")]
	}
	out, _ := h.output(kind.namedBy) // A bad copy beside an intact one is no failure.
	if kind.audited {
		defer h.Auditor(h.nova, "auditor", localDials, bothBuckets).Stop()
	}
	if _, absent := os.Stat(file); kind.lost && absent != nil { // An earlier acceptance covers the record, and not the slot.
		h.awaitStatus("missing in every store")
	}
	for _, command := range kind.advice {
		if !strings.Contains(out, key) || !strings.Contains(out, "nova "+command) {
			h.t.Fatalf("nova %s does not name %s and nova %s:\n%s", kind.namedBy, key, command, out)
		}
		if said, err := h.output(command); err != nil {
			h.t.Fatalf("nova %s: %v\n%s", command, err, said)
		}
	}
	if kind.audited {
		h.awaitRewrite()
	}
}

func TestEveryKindOfObjectIsNamedAndRepaired(t *testing.T) {
	tier.Idle(t)
	t.Parallel()
	h := &objectLosses{twoBuckets: newTwoBuckets(t, "")}
	h.star.Stop()
	h.DeleteEtcd()
	h.StartEtcd()
	h.says(true, "as generation", "restore", "--force")
	h.must(h.star.Start(h.nova))
	h.stream = "first"
	h.slot() // Both buckets have the star's term and chain before one is harmed.
	for i, kind := range objectKinds {
		t.Log("removed:", kind.name)
		h.stream = fmt.Sprint("removed-", i)
		h.harmAndRepair(&kind, os.Remove, true)
		t.Log("damaged:", kind.name)
		h.stream = fmt.Sprint("damaged-", i)
		h.harmAndRepair(&kind, flipFirstBit, !kind.keyOnly)
	}
	h.Auditor(h.nova, "auditor", localDials, bothBuckets)
	h.awaitStatus("HEALTHY")
}

func TestServeBeginsNoClusterBesideOneThatLostItsObject(t *testing.T) {
	tier.Idle(t)
	s := newServed(t, localDials)
	s.must(s.server.Start(s.nova))
	b := &twoBuckets{disaster: disaster{Fleet: s.Fleet, t: t, nova: s.nova}, star: s.server, c: s.Client(time.Minute, s.server)}
	b.add("s", 0, 3)
	s.server.Stop()
	s.must(os.RemoveAll(s.dir))
	objects, err := filepath.Glob(filepath.Join(s.BucketsDir(), "served", "*", "nova", "cluster"))
	s.must(err)
	repair := []string{"bucket", "repair-identity", "served", "--from-backup"}
	for _, harm := range []func(string) error{os.Remove, flipFirstBit} {
		s.must(harm(objects[0]))
		s.refused("this is not its metastore")
		s.refused("nova bucket repair-identity served, with --from-backup", "--restore")
		s.run(true, "again", repair...)
	}
	s.run(true, "nothing was changed", repair...)
	b.star = s.with("--restore")
	s.must(b.star.Start(s.nova))
	b.reads("s", 0, 3, "")

	s.run(false, "does not use bucket empty", "bucket", "repair-identity", "empty")
	s.must(os.RemoveAll(filepath.Dir(s.Objects("nova")[0]))) // The fleet's own bucket is now like a volume that is not mounted.
	s.run(false, "holds nothing of", "bucket", "repair-identity", homeBucket)
}

func TestDryRunsSeeTheLastSlotsOfADeadStar(t *testing.T) {
	tier.Idle(t)
	l := newLossySlots(t, localDials, bothBuckets)
	slots := l.killDuringAbsorb(false) // They hold the records 1 to 4.
	await(t, "the star's lease ends", func() bool { return l.Rows("star/") == 0 })
	retire := append([]string{"bucket", "retire", secondBucket, "--force"}, l.flags...)
	dryRun := append(slices.Clip(retire), "--dry-run")
	l.run(true, "no record would be lost\nnothing was changed", dryRun...)
	l.must(flipFirstBit(slots[1]))
	l.run(true, "would be lost: records 2 to 2 ", dryRun...)
	l.must(os.Remove(slots[1]))
	l.run(true, "would be refused: it has the only copy", dryRun...)
	l.run(false, "would be lost: records 2 to 4 ", retire...)

	l.DeleteEtcd()
	l.StartEtcd()
	l.run(true, "5 records in 5 slots", "restore", "--dry-run")
	l.must(os.Truncate(inSecond(slots[1]), 1))
	const loss = "0002 is missing or damaged in every store"
	l.run(false, loss, "restore", "--dry-run")
	if begun := l.Objects("nova/gen/0*"); len(begun) > 0 || l.Rows("") > 0 {
		t.Errorf("the dry runs have left %q and %d rows", begun, l.Rows(""))
	}
	l.run(false, loss, "restore", "--force")
}
