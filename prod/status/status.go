package status

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"sync"
	"time"

	"nova/core"
	"nova/core/duty"
	"nova/core/format"
	"nova/core/keys"
	"nova/internal/human"
	"nova/internal/remedy"
	"nova/prod/admin"
	"nova/prod/auditlog"
	"nova/prod/auditor"
	"nova/prod/cluster"
	"nova/prod/meta"
	"nova/prod/proof"
	"nova/prod/restore"
	"nova/prod/s2"
)

// Verdict is what a status comes to.
type Verdict string

const (
	Healthy  Verdict = "healthy"
	Look     Verdict = "look here" // Reasons says where
	NoAnswer Verdict = "no answer" // etcd does not answer, and nothing else is known
)

// Status is a cluster at one moment.
type Status struct {
	At       core.Ms         `json:"time_ms"`
	Verdict  Verdict         `json:"verdict"`
	Reasons  []string        `json:"reasons"` // why it is not healthy, and what to do
	Name     string          `json:"cluster"`
	ID       string          `json:"cluster_id"`
	Etcd     []meta.Member   `json:"etcd"`
	Stores   []Store         `json:"stores"`
	Stars    []admin.Node    `json:"stars"`
	Auditors []Auditor       `json:"auditors"`
	Duties   []Duty          `json:"duties"`
	Pauses   []auditor.Pause `json:"pauses"`
	Space    Space           `json:"space"`
	Usage    Usage           `json:"usage"`
	Parked   int64           `json:"parked"`  // markers that failed for good
	Missing  int64           `json:"missing"` // slots that every store calls absent
	Unread   []string        `json:"unread"`  // what could not be read in time

	Metastore string `json:"metastore"` // etcd, also for Pebble, or PostgreSQL; the fields with etcd in their names describe it

	Servers []Server `json:"servers"`

	Backups Backups `json:"backups"`
	Copy    Copy    `json:"copy"`
	Damage  Damage  `json:"damage"`
	Scrub   Scrub   `json:"scrub"`
	Cuts    int64   `json:"cuts"` // chains that may have dropped slots

	Erasure s2.ErasureTime `json:"erasure"`

	Holds  []restore.Held `json:"holds,omitempty"`          // of unfinished recoveries
	Closed []Closed       `json:"closed,omitempty"`         // their results
	Delays []string       `json:"garbage_delays,omitempty"` // what keeps the garbage, and the remedies

	Violations admin.Violations `json:"violations"`

	Format format.Version `json:"format"`

	UnservedClasses []string `json:"unserved_classes"` // their streams are served by stars of another class

	spell  remedy.Speller
	silent string // what the metastore is called if nothing is known of it
	single bool   // one server is the whole cluster, so texts for people leave out what does not apply to it
}

// Auditor is an auditor that lives, and the part of every queue that it works on.
type Auditor struct {
	Name   string `json:"name"`
	Shards []int  `json:"shards"`
}

// readWithin bounds all that is read of etcd for one status.
const readWithin = 15 * time.Second

// NoAnswerOf is the status of a cluster whose etcd does not answer.
func NoAnswerOf(members []meta.Member, err error) Status {
	return Status{At: cluster.WallClock(), Verdict: NoAnswer, Reasons: []string{err.Error()}, Etcd: members}
}

// StatusOf looks at a cluster: at its etcd first, and if that answers, at everything else.
func StatusOf(ctx context.Context, c Config) Status {
	s := statusOf(ctx, c)
	s.Metastore = c.metastoreName()
	if s.Verdict == NoAnswer {
		s.silent = c.silentName()
	}
	return s
}

func statusOf(ctx context.Context, c Config) Status {
	meta, err := c.Meta(ctx)
	if err != nil {
		return NoAnswerOf(nil, c.Spell.Error(err, c.Setup))
	}
	members, err := meta.Health(ctx)
	if err != nil {
		return NoAnswerOf(members, c.Spell.Error(c.noMember(members, err), c.Setup))
	}
	o, err := Open(ctx, c)
	if err != nil {
		return NoAnswerOf(members, c.Spell.Error(err, c.Setup))
	}
	defer o.Close()
	return o.status(ctx, members)
}

func (o *Overview) status(ctx context.Context, members []meta.Member) Status {
	ctx, cancel := context.WithTimeout(ctx, readWithin)
	defer cancel()
	s := Status{At: cluster.WallClock(), Name: o.Identity().Name, ID: o.Identity().ID, Etcd: members, Reasons: []string{}, Unread: []string{}, Duties: make([]Duty, keys.Queues)}
	s.spell = o.Spell
	var mu sync.Mutex
	var all sync.WaitGroup
	read := func(what string, f func() error) {
		all.Go(func() {
			if err := f(); err != nil {
				mu.Lock()
				defer mu.Unlock()
				s.Unread = append(s.Unread, fmt.Sprintf("%s: %v", what, err))
			}
		})
	}
	membership := o.Identity()
	read("the format", func() error { // A console outlives the switch.
		m, _, err := o.ReadMembership(ctx)
		if err == nil {
			membership = m
		}
		return err
	})
	var works []auditlog.Work
	read("the stores", func() error { s.Stores = o.lookAtStores(ctx); return nil })
	read("servers and auditors", func() (err error) { s.Stars, s.Auditors, err = o.nodes(ctx); return err })
	read("the auditors' audit logs", func() (err error) { works, err = o.Works(ctx); return err })
	var ofServers []string
	read("the servers", func() (err error) { s.Servers, ofServers, err = o.servers(ctx); return err })
	var ofGarbage outlook
	read("the backups", func() (err error) { s.Backups, ofGarbage, err = o.backups(ctx); return err })
	read("the closed streams", func() (err error) { s.Closed, err = o.closed(ctx); return err })
	var ofCopies []string
	read("the copy", func() error { s.Copy, ofCopies = o.copyOfRecords(ctx, s.At); return nil })
	read("damage", func() (err error) { s.Damage, err = o.damage(ctx); return err })
	read("the last check of the invariants", func() (err error) { s.Violations, err = admin.RecordedViolations(ctx, o.Metadata); return err })
	read("the scrub", func() (err error) { s.Scrub, err = o.scrub(ctx, s.At); return err })
	read("the erasure time", func() (err error) { s.Erasure, err = proof.Time(ctx, o.Metadata); return err })
	read("the ended write-ahead logs", func() (err error) { s.Cuts, err = admin.CountCuts(ctx, o.Metadata); return err })
	read("pauses", func() (err error) { s.Pauses, err = auditor.Pauses(ctx, o.Metadata); return err })
	for q := range keys.Queue(keys.Queues) {
		read("queue "+q.String(), func() (err error) { s.Duties[q], err = o.duty(ctx, q); return err })
	}
	read("parked tasks", func() (err error) {
		from, end := keys.ParkRange()
		s.Parked, err = o.Count(ctx, from, end)
		return err
	})
	var refs refRows
	read("live data and garbage", func() (err error) { s.Space, s.Missing, err = o.space(ctx, s.At, &refs); return err })
	read("the use of the metastore", func() (err error) { s.Usage, err = o.usage(ctx, members); return err })
	all.Wait()
	s.single = (o.config.Setup == remedy.Directory || isPebble(members)) && len(s.Servers) <= 1 && len(s.Auditors) <= 1
	s.Usage.Partial = s.unread("the use of the metastore") || s.unread("live data and garbage")
	s.Usage.addRows("spans", refs.spans)
	s.Usage.addRows("catalog", refs.catalog)
	s.Usage.explainRewrites(auditlog.RewritesOfLastDay(works, s.At), &o.config)
	slices.Sort(s.Unread)
	for q := range s.Duties {
		s.Duties[q].follow(s.At, works, s.Auditors, s.Pauses, &ofGarbage.dials)
	}
	s.Holds = ofGarbage.holds
	s.estimateGarbage(ofGarbage)
	o.judgeRecoveries(&s)
	for i := range s.Space.Garbage {
		g := &s.Space.Garbage[i]
		g.Late = slices.ContainsFunc(s.Duties, func(d Duty) bool { return d.Name == g.Duty && d.State == Behind })
	}
	s.Reasons = append(append(s.Reasons, ofServers...), ofCopies...)
	s.UnservedClasses = unservedClasses(s.Stars)
	s.Format = membership.Format()
	if !membership.IsCurrent() {
		s.Reasons = append(s.Reasons, "the cluster has "+membership.Upgrade.String()+", which this release does not serve: stop every process, and run "+
			s.spell.Command("nova upgrade")+", unless it is running")
	}
	s.judgeBackups(&ofGarbage.dials)
	s.judgeTasks(works)
	s.judge(&o.config)
	if len(s.Auditors) == 0 && !errors.Is(o.noStores, ErrNotWanted) { // They would have ended.
		if err := o.Outdated(ctx); err != nil { // Then no other remedy applies.
			s.Verdict, s.Reasons = Look, []string{"no server or auditor starts on this metastore, and the rest of this status is out of date: " +
				o.config.Spell.Error(err, o.config.Setup).Error()}
		}
	}
	return s
}

// nodes lists the stars, and the auditors with the shards that they hold.
func (o *Overview) nodes(ctx context.Context) (stars []admin.Node, auditors []Auditor, err error) {
	all, err := admin.Nodes(ctx, o.Metadata)
	if err != nil {
		return nil, nil, err
	}
	var names []string
	for i := range all {
		if all[i].Kind == "auditor" {
			names = append(names, all[i].Name)
		} else {
			stars = append(stars, all[i])
		}
	}
	for _, name := range names {
		auditors = append(auditors, Auditor{name, duty.Shards(names, name, o.Dials.Shards)})
	}
	return stars, auditors, nil
}

// judge says whether somebody must look, and where.
func (s *Status) judge(c *Config) {
	look := func(format string, args ...any) { s.Reasons = append(s.Reasons, fmt.Sprintf(format, args...)) }
	for i := range s.Etcd {
		m := &s.Etcd[i]
		if !m.Answers {
			look("%s at %s does not answer: %s", c.memberName(m), m.Address, m.Problem)
		}
		for _, a := range m.Alarms {
			look("%s: %s", c.memberName(m), a)
		}
	}
	s.Reasons = append(s.Reasons, s.Usage.problems(c)...)
	for i := range s.Stores {
		if x := &s.Stores[i]; !x.Answers && !x.Retired {
			look("store %s: %s", x.Name, x.Problem)
		}
	}
	for i := range s.Stars {
		if n := &s.Stars[i]; len(n.Replicas) < n.ConfiguredReplicas {
			look("server %s writes %s. It uses a bucket again once that bucket accepts writes. If a bucket is lost for good, run %s BUCKET",
				n.Name, replicasOf(n), s.spell.Command("nova bucket retire"))
		}
	}
	if s.Auditors == nil && !s.unread("servers and auditors") {
		look("no auditor runs: nothing is compacted, and no garbage is deleted. %s", c.Spell.Advice(remedy.StartAuditor, c.Setup))
	}
	if !slices.ContainsFunc(s.Stars, func(n admin.Node) bool { return n.Alive }) && !s.unread("servers and auditors") {
		look("no server runs: nobody can append or read. %s", c.Spell.Advice(remedy.StartStar, c.Setup))
	}
	for i := range s.Duties {
		if d := &s.Duties[i]; d.State == Still || d.State == Failing || d.State == Behind {
			look("the background job %s %s: %s", d.Name, d.State, d.Why)
		}
	}
	if s.Parked > 0 {
		look("%s failed for good: %s says why", human.Count(s.Parked, "task"), s.spell.Command("nova parked ls"))
	}
	if s.Missing > 0 {
		look("%s missing in every store: %s names the records",
			count(s.Missing, "shared object is", "shared objects are"), s.spell.Command("nova lost ls"))
	}
	s.Reasons = append(s.Reasons, s.Damage.problems(s.spell)...)
	s.Reasons = append(s.Reasons, s.violationProblems()...)
	s.Reasons = append(s.Reasons, s.scrubProblems()...)
	for _, what := range s.Unread {
		look("not read: %s", what)
	}
	if s.Verdict = Healthy; len(s.Reasons) > 0 {
		s.Verdict = Look
	}
}

func (s *Status) unread(what string) bool {
	return slices.ContainsFunc(s.Unread, func(u string) bool { return strings.HasPrefix(u, what+":") })
}

// errEnough ends a scan of rows of which enough was seen.
var errEnough = errors.New("enough was seen")

// sample calls f for the rows of a range: for all of them if there are at most most, and
// otherwise for the first most. share is how many rows each of them stands for.
func (o *Overview) sample(ctx context.Context, from, end string, most int, f func(r core.Row, share float64)) (exact bool, err error) {
	n, err := o.Count(ctx, from, end)
	if err != nil || n == 0 {
		return err == nil, err
	}
	seen, share := 0, max(1, float64(n)/float64(most))
	_, err = o.Rows(ctx, 0, from, end, func(r core.Row) error {
		if seen++; seen > most {
			return errEnough
		}
		f(r, share)
		return nil
	})
	return !errors.Is(err, errEnough), unlessEnough(err)
}

func unlessEnough(err error) error {
	if errors.Is(err, errEnough) {
		return nil
	}
	return err
}
