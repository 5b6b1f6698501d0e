package seeds

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"path"
	"slices"
	"strings"
	"testing"
	"time"

	"pgregory.net/rapid"

	"nova/core"
	coreadmin "nova/core/admin"
	"nova/core/backup"
	"nova/core/keys"
	"nova/internal/shipped"
	"nova/internal/testkit/steptest"
	"nova/prod/admin"
	"nova/prod/admin/verify"
	"nova/prod/cluster"
	"nova/prod/star"
)

// Objects are lost, damaged and misplaced. Operators find out which records suffer, repair them, or accept their loss.
//
// Spec L14.
func TestSeedsOfDamage(t *testing.T) {
	coverage := steptest.Cover(t)
	rapid.Check(t, steptest.Property(func(c *steptest.Case) {
		s := newClusterSeed(c, "a/a", "a/a", "ab/x")
		s.coverage = coverage
		if s.oneIn(3, "only slots") {
			oneOf(s, "slots", s.loseSlots, s.loseSlots, s.loseSlots, s.damageUnabsorbed)()
			return
		}
		s.drawHistory()
		s.verifyOneChange()
		if s.oneIn(3, "a repair stops halfway") && s.repairPartly() {
			return
		}
		for range s.below("damages", 5) {
			s.damageRecords()
		}
		read := func() { s.query(s.inSession(s.readAll)) }
		oneOf(s, "finder", s.scrub, s.audit)()
		for range 3 {
			oneOf(s, "step", s.scrub, s.verify, read, s.shorten, s.putBack, s.listMissing, s.acceptLoss, s.acceptLoss, s.repair, s.reclaim)()
		}
		s.once(s.inSession(s.readAll))
	}))
}

func (s *clusterSeed) damageRecords() {
	b := oneOf(s, "batch", s.batches...)
	how := oneOf(s, "damage", "delete", "delete", "delete", "change", "change", "overwrite", "cut", "misplace")
	for _, o := range b.replicas[s.below("spared replicas", len(b.replicas)):] {
		text := s.object(o)
		if how == "misplace" && b.isSettled() && !s.isDamaged(o) && len(s.config.AllBuckets()) > 1 {
			s.setObject(core.Obj{Store: "b", Key: o.Key}, text)
		}
		s.damage(o, map[string]string{
			"change": strings.Replace(text, b.body, strings.ToUpper(b.body), 1), "overwrite": strings.Repeat("?", len(text)),
			"cut": text[:min(len(text), 3)],
		}[how])
	}
}

func (s *clusterSeed) putBack() {
	if all := s.live(unreadable); len(all) > 0 {
		o := oneOf(s, "batch", all...).replicas[0]
		s.damage(o, s.originals[o])
	}
}

func (s *clusterSeed) scrub() {
	stream := oneOf(s, "stream", s.streams...)
	o := oneOf(s, "scope", admin.ScrubOptions{}, admin.ScrubOptions{}, admin.ScrubOptions{}, admin.ScrubOptions{Basin: stream.Bucket},
		admin.ScrubOptions{Basin: stream.Bucket, Stream: stream.Name}, admin.ScrubOptions{Basin: oneOf(s, "basin", "", "none")})
	o.Report, o.BytesPerSecond = !s.oneIn(4, "read only"), oneOf(s, "rate", 0, 0, 1e6)
	noteOptions(s, &o, "Progress")
	covers := func(x *seedStream) bool {
		return !x.deleted && cmp.Or(o.Basin, x.Bucket) == x.Bucket && cmp.Or(o.Stream, x.Name) == x.Name
	}
	var saved admin.Scrubbed
	o.Progress = func(at *admin.Scrubbed) error {
		if !s.disturbed() {
			saved = *at
		}
		return nil
	}
	s.change(50, s.inCluster(func(ctx context.Context, c *cluster.Cluster) error {
		found, recorded := saved, s.rowsUnder("damage/")
		if saved.Scope != "" {
			s.must(s.refusal(admin.Scrub(ctx, c, admin.ScrubOptions{Basin: "other"}, &found), "unfinished scrub"))
		}
		err := admin.Scrub(ctx, c, o, &found)
		s.expect(o.Report || slices.Equal(recorded, s.rowsUnder("damage/")), "a scrub records without Report")
		if o.Basin != "" && !slices.ContainsFunc(s.streams, covers) {
			return s.refusal(err, "there is no basin or stream")
		} else if err != nil {
			return err
		}
		s.expect(s.disturbed() || found.Unchecked+found.Unanswered+found.Unrecorded == 0, "a scrub is incomplete: %+v", found)
		s.expect(len(s.originals) > 0 || len(found.Copies) == 0, "a scrub of intact buckets finds %v", found.Copies)
		listed := s.missing(c.Metadata)
		for _, b := range s.live(intact, unreadable) {
			want, got := covers(b.stream) && b.state == unreadable, b.isAmong(found.Missing)
			s.expect((got == want || want && found.Unchecked > 0) && (!want || !found.Intact()), "%v, and a scrub finds %+v", b, found)
			s.expect(!got || !o.Report || b.isAmong(listed), "%v is not recorded: %+v", b, listed)
			if covers(b.stream) && !b.isSettled() {
				s.checkCopies(b.replicas, &found)
			}
		}
		return nil
	}))
}

// checkCopies requires that a scrub has named exactly the damaged replicas of an object.
func (s *clusterSeed) checkCopies(replicas []core.Obj, found *admin.Scrubbed) {
	for _, o := range replicas {
		named := slices.ContainsFunc(found.Copies, func(d admin.DamagedObject) bool { return d.Object == o.Key && slices.Contains(d.Bad, o.Store) })
		s.expect(named == s.isDamaged(o) || !named && s.disturbed(), "%v is damaged: %t; a scrub finds %+v", o, s.isDamaged(o), found)
	}
}

func (s *clusterSeed) verify() {
	o := verify.Options{Quick: s.oneIn(3, "quick"), Report: s.oneIn(2, "report"), Again: time.Millisecond}
	o.BytesPerSecond = oneOf(s, "rate", 0, 1e7)
	noteOptions(s, &o, "Again", "Position")
	run := s.inCluster(func(ctx context.Context, c *cluster.Cluster) error {
		o.Position = cmp.Or(o.Position, &verify.Position{}) // A run goes on from one that has failed.
		v, err := admin.Verify(ctx, c, o)
		if err != nil {
			return err
		}
		o.Position = nil
		s.expect(v.OK || len(s.originals) > 0, "an intact cluster violates %v", v.Breaches)
		s.expect(!v.OK || o.Quick || len(s.live(unreadable)) == 0, "verify overlooks %v", s.live(unreadable))
		var text strings.Builder
		s.must(v.Print(&text))
		s.expect(strings.Contains(text.String(), "every invariant holds") == v.OK, "%+v is printed as %s", v, &text)
		recorded, err := admin.RecordedViolations(ctx, c.Metadata)
		if o.Report && !s.disturbed() && len(s.rows(keys.DamagedRecordsRange())) == 0 {
			s.expect(int(recorded.Count) == len(v.Breaches), "%v is recorded as %+v", v.Breaches, recorded)
		}
		return err
	})
	if s.oneIn(4, "only chunks cannot be read") {
		s.attempt(s.lastingFault(lostRequest, "open", oneOf(s, "folder", keys.SlotsPrefix, "data/")), run)
	}
	s.query(run)
}

// verifyOneChange changes one batch for a while. No other damage then explains a breach.
func (s *clusterSeed) verifyOneChange() {
	b := oneOf(s, "batch", s.batches...)
	s.once(s.inCluster(func(ctx context.Context, c *cluster.Cluster) error {
		for _, o := range b.replicas {
			defer s.setObject(o, s.object(o))
			s.setObject(o, strings.Replace(s.object(o), b.body, strings.ToUpper(b.body), 1))
		}
		v, err := admin.Verify(ctx, c, verify.Options{Again: time.Millisecond})
		s.expect(err != nil || !v.OK, "verify overlooks a change of %v", b)
		return err
	}))
}

func (s *clusterSeed) missing(c *cluster.Metadata) (all []admin.MissingRange) {
	s.spared(func() {
		s.must(admin.Missing(s.Context(), c, func(m admin.MissingRange) error { all = append(all, m); return nil }))
	})
	return all
}

// listMissing needs only the metastore. Records that were put back stay listed until somebody looks.
func (s *clusterSeed) listMissing() {
	s.query(func(ctx context.Context) error {
		c, err := cluster.OpenMetastore(ctx, s.config.Meta, shipped.Dials(), s.config.Log)
		if err != nil {
			return err
		}
		defer c.Close()
		s.expect(c.UndoWindow() == s.config.Dials.ReadGrace && c.Dials.Shards == 1, "the cluster's dials are not adopted")
		var all []admin.MissingRange
		if err := admin.Missing(ctx, c, func(m admin.MissingRange) error { all = append(all, m); return nil }); err != nil {
			return err
		}
		s.expect(slices.Equal(all, s.missing(c)), "a fault shortens the list to %+v", all)
		for i, m := range all {
			s.expect(m.Handle() != "" && (m.Problem() == "damaged") == m.Damaged, "%+v is %s as %q", m, m.Problem(), m.Handle())
			for _, b := range s.live(intact, unreadable) {
				s.expect(!b.isAmong(all[i:i+1]) || s.originals[b.replicas[0]] != "" && m.Name == b.stream.Name, "%v is listed in %+v", b, m)
			}
		}
		left, err := admin.LeftOf(ctx, c)
		if err != nil {
			return err
		}
		for _, m := range all {
			s.expect(m.Row != "" || strings.Contains(left[m.Slots.Star].Hindrance(nil), "missing"), "%+v hinders no star", m)
		}
		return admin.DamagedObjects(ctx, c, func(d admin.DamagedObject) error {
			s.expect(s.originals[core.Obj{Store: d.Bad[0], Key: d.Object}] != "", "an intact object is listed: %v", d)
			return nil
		})
	})
}

// acceptLoss accepts all that is listed, or what the object of one batch has.
func (s *clusterSeed) acceptLoss() {
	var only string
	if all := s.live(unreadable); len(all) > 0 && s.oneIn(2, "one object") {
		only = oneOf(s, "batch", all...).replicas[0].Key
	}
	s.acceptLossIn(only)
}

func (s *clusterSeed) acceptLossIn(only string) {
	defer s.allowLoss(noBatch)
	s.change(30, s.inSession(func(ctx context.Context, session *star.Session) (err error) {
		listed := s.missing(session.Cluster.Metadata)
		s.allowLoss(func(b *seedBatch) bool {
			return b.mayBeLost || b.state == unreadable && b.isAmong(listed) && (only == "" || only == b.replicas[0].Key)
		})
		defer auditSoon(ctx, session.Cluster)()
		var ranges []admin.AcceptedRange
		if object, notSettled := keys.ParseSettled(only); notSettled == nil {
			ranges, err = admin.AcceptDamage(ctx, session, object)
		} else {
			star, epoch, slot, _ := keys.ParseSlot(only) // No star means all.
			ranges, err = admin.AcceptLost(ctx, session, coreadmin.Loss{Star: star, Epoch: epoch, From: slot, To: slot + 1})
		}
		if err != nil {
			return err
		}
		s.expectBackup(ctx, session.Cluster, len(ranges) > 0)
		s.checkRecords()
		for _, b := range s.live(unreadable) {
			s.expect(!b.mayBeLost, "%v, although its loss is accepted: %+v", b, ranges)
		}
		for _, r := range ranges {
			var lost uint64
			for _, b := range s.live(givenUp) {
				if b.isAmong([]admin.MissingRange{r.MissingRange}) {
					lost += b.end - b.first()
				}
			}
			s.expect(r.Lost == lost, "%d records are given up of %+v", lost, r)
		}
		return nil
	}))
}

func (s *clusterSeed) repair() {
	o := oneOf(s, "repair", admin.RepairOptions{}, admin.RepairOptions{AcceptLoss: true}, admin.RepairOptions{Rebuild: true})
	o.DryRun, o.DropDamaged, o.Rebuild = s.oneIn(4, "dry run"), s.oneIn(8, "drop damaged"), s.oneIn(10, "rebuild") || o.Rebuild
	noteOptions(s, &o)
	s.Logf("%+v", o)
	running, silent := s.oneIn(5, "an auditor is registered"), len(s.config.AllBuckets()) > 1 && o != admin.RepairOptions{} && s.oneIn(4, "silent")
	if running {
		defer s.withRow(keys.Auditor("idle"), "x")()
	}
	if silent {
		defer s.takeDown("x")()
	}
	causes := thatApply(map[string]bool{
		"without --accept-loss": o.Rebuild && o.AcceptLoss, "needs --rebuild": o.DropDamaged && !o.Rebuild,
		"is running":      running && o.AcceptLoss,
		"does not answer": silent && (o.Rebuild || o.AcceptLoss),
	})
	if o.DryRun || causes != nil {
		defer s.unchanged()()
	}
	isAbsent := func(b *seedBatch) bool { return b.isSettled() && s.object(b.replicas[0]) == "" }
	isMisplaced := func(b *seedBatch) bool {
		return isAbsent(b) && s.object(core.Obj{Store: "b", Key: b.replicas[0].Key}) != ""
	}
	s.allowLoss(func(b *seedBatch) bool { return o.AcceptLoss && isAbsent(b) && !isMisplaced(b) && !s.hasSlot(b, "") })
	defer s.allowLoss(noBatch)
	s.change(60, s.inCluster(func(ctx context.Context, c *cluster.Cluster) error {
		listed := s.missing(c.Metadata)
		r, err := admin.RepairBuckets(ctx, c, o)
		if r.Refusal != "" && o.DryRun {
			err = errors.New(r.Refusal)
		}
		switch {
		case causes != nil:
			return s.refusal(err, causes...)
		case err != nil || o.DryRun || r.Left > 0 && s.disturbed():
			return err
		}
		s.checkRecords()
		for _, b := range s.live(unreadable) {
			replaceable := o.AcceptLoss || o.Rebuild && b.isAmong(listed) && s.hasSlot(b, "")
			s.expect(!isMisplaced(b) && (!isAbsent(b) || !replaceable), "%v after the repair %+v", b, r)
		}
		return nil
	}))
}

// repairPartly deletes the settled objects of several streams, and refuses the new ones of one stream.
// No restore may undo what a repair has done before it fails.
func (s *clusterSeed) repairPartly() (applies bool) {
	settled := slices.DeleteFunc(s.live(), func(b *seedBatch) bool { return !b.isSettled() })
	if !slices.ContainsFunc(settled, func(b *seedBatch) bool { return b.stream != settled[0].stream }) {
		return false
	}
	for _, b := range settled {
		s.damage(b.replicas[0], "")
	}
	s.once(s.inCluster(func(ctx context.Context, c *cluster.Cluster) error {
		return admin.Scrub(ctx, c, admin.ScrubOptions{Report: true}, &admin.Scrubbed{})
	}))
	o, before := oneOf(s, "repair", admin.RepairOptions{Rebuild: true}, admin.RepairOptions{AcceptLoss: true}), s.rows(keys.RefsRange())
	run := s.inCluster(func(ctx context.Context, c *cluster.Cluster) error {
		_, failure := admin.RepairBuckets(ctx, c, o)
		list, err := c.ListBackups(ctx)
		s.must(err)
		for _, ref := range s.rows(keys.RefsRange()) {
			s.expect(slices.Contains(before, ref) || ref.Rev <= list.Backups[backup.Retained-1].Rev, "a backup lacks %q: %v", ref.Key, failure)
		}
		return failure
	})
	s.attempt(s.lastingFault(rejection, "write", path.Dir(oneOf(s, "refused", settled...).replicas[0].Key)), run)
	s.once(run)
	s.expect(len(s.live(unreadable)) == 0, "a repeated repair leaves %v", s.live(unreadable))
	return true
}

// reclaim leaks a foreign object, and a copy of a settled one. Only a copy that no record needs may be taken.
func (s *clusterSeed) reclaim() {
	settled := slices.DeleteFunc(s.live(), func(b *seedBatch) bool { return !b.isSettled() })
	if len(settled) == 0 {
		return
	}
	source := oneOf(s, "batch", settled...).replicas[0]
	name, err := keys.ParseSettled(source.Key)
	s.must(err)
	name.Revision += 100 + uint32(len(s.originals))
	leak, foreign := core.Obj{Store: source.Store, Key: name.Key()}, core.Obj{Store: source.Store, Key: "data/foreign"}
	text := cmp.Or(s.originals[source], s.object(source))
	s.damage(leak, text)
	s.damage(foreign, "foreign")
	defer s.setObject(leak, "")
	defer s.setObject(foreign, "")
	needed := slices.ContainsFunc(s.live(unreadable, givenUp), func(b *seedBatch) bool { return b.isIn(text) })
	isTaken := func() bool {
		return strings.Contains(fmt.Sprint(s.rowsUnder("due/orphan/")), strings.Split(leak.Key, "@")[0])
	}
	o := admin.ReclaimOptions{DryRun: s.oneIn(3, "dry run"), BytesPerSecond: oneOf(s, "rate", 0, 1e7)}
	noteOptions(s, &o)
	s.change(100, s.inCluster(func(ctx context.Context, c *cluster.Cluster) error {
		wasTaken := isTaken()
		r, err := admin.Reclaim(ctx, c, o)
		s.expect(!isTaken() || !needed && !o.DryRun, "%v is taken: %+v", leak, r)
		if err != nil || wasTaken {
			return err
		}
		isKept := func(x core.Obj) bool {
			return slices.ContainsFunc(r.Kept, func(k admin.KeptObject) bool { return k.Key == x.Key })
		}
		taken := slices.Contains(r.Taken, leak.Key)
		s.expect(isKept(foreign) && (!needed || isKept(leak)), "%v is needed: %t; %+v", leak, needed, r)
		s.expect(s.disturbed() || needed || s.isDamaged(source) || taken && isTaken() != o.DryRun, "%v stays: %+v", leak, r)
		return nil
	}))
}
