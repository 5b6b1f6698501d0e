package seeds

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"pgregory.net/rapid"

	"nova/core"
	"nova/core/format"
	"nova/core/keys"
	corerestore "nova/core/restore"
	"nova/core/serve"
	"nova/internal/testkit/steptest"
	"nova/prod/admin"
	"nova/prod/admin/verify"
	"nova/prod/auditor"
	"nova/prod/cluster"
	"nova/prod/restore"
	"nova/prod/star"
	"nova/prod/star/records"
)

// Restores, recoveries and repairs follow one another in any order, between the work of clients and auditors. Each
// works on what the earlier ones have left, and its result and its report must be those of the model.
func TestSeedsOfSequences(t *testing.T) {
	rapid.Check(t, steptest.Property(func(c *steptest.Case) {
		s := &sequenceSeed{clusterSeed: newClusterSeed(c, "a/a", "a/a", "ab/x"), generation: 1, harmed: map[*seedBatch]bool{}}
		s.drawHistory()
		for range 4 + s.below("steps", 5) {
			s.remember()
			oneOf(s.clusterSeed, "step", s.restoreAnew, s.restoreAnew, s.recoverPast, s.recoverPast, s.loseAndRepair, s.loseAndRepair,
				s.appendMore, s.write, s.shorten, s.shorten, s.audit, s.auditLong, s.backUp)()
			s.once(s.inSession(func(ctx context.Context, session *star.Session) error {
				if err := s.compareStreams(ctx, session, s.now()); err != nil {
					return err
				}
				return s.readAll(ctx, session)
			}))
		}
		s.once(s.inCluster(func(ctx context.Context, c *cluster.Cluster) error {
			v, err := admin.Verify(ctx, c, verify.Options{Again: time.Millisecond})
			s.expect(err != nil || v.OK, "the invariants must hold after all commands: %v", v.Breaches)
			return err
		}))
	}))
}

type sequenceSeed struct {
	*clusterSeed
	generation uint32
	pasts      []modelPast
	harmed     map[*seedBatch]bool // an object with its records was lost
}

// modelPast is the model at one time. Later streams and batches are missing in it.
type modelPast struct {
	at      core.Ms
	streams []seedStream
	states  []batchState
}

func (s *sequenceSeed) now() modelPast {
	p := modelPast{at: cluster.WallClock()}
	for _, stream := range s.streams {
		p.streams = append(p.streams, *stream)
	}
	for _, b := range s.batches {
		p.states = append(p.states, b.state)
	}
	return p
}

// remember keeps the present as a time to recover. No change lies within the clocks' skew of it.
func (s *sequenceSeed) remember() {
	time.Sleep(50 * time.Millisecond)
	s.pasts = append(s.pasts, s.now())
	time.Sleep(50 * time.Millisecond)
}

// compareStreams requires that a session has exactly the streams of a time, with their first and last records.
func (s *sequenceSeed) compareStreams(ctx context.Context, session *star.Session, then modelPast) error {
	for i, stream := range s.streams {
		want := seedStream{deleted: true}
		if i < len(then.streams) {
			want = then.streams[i]
		}
		in, err := session.Info(ctx, stream.id)
		if err != nil && records.Reason(err) != serve.NoStream && records.Reason(err) != serve.Deleted {
			return err
		}
		isGone := err != nil || in.Stream.Deleted
		same := in.Stream.Name == want.Name && in.First == want.first && in.End == want.end
		s.expect(isGone == want.deleted && (isGone || same), "a stream must be as the model has it: %+v is %+v, %v", want, in, err)
	}
	return nil
}

// appendMore goes on with an earlier stream, whose next record must follow its last.
func (s *sequenceSeed) appendMore() {
	stream := oneOf(s.clusterSeed, "stream", s.streams...)
	if stream.deleted {
		return
	}
	s.once(s.inCluster(func(ctx context.Context, c *cluster.Cluster) error {
		star, err := star.Start(c, star.Config{ID: "again-" + stream.Class.String(), Class: stream.Class})
		s.must(err)
		s.must(errorOf(star.Open(ctx, stream.id)))
		s.appendTo(ctx, star, stream)
		return star.Close(ctx)
	}))
}

// auditLong runs an auditor until dead slots and objects are deleted, and old backups with them.
func (s *sequenceSeed) auditLong() {
	s.once(s.inCluster(func(ctx context.Context, c *cluster.Cluster) error {
		a, err := auditor.Start(c, auditor.Config{ID: "a"})
		s.must(err)
		time.Sleep(3 * time.Duration(c.Dials.ReadGrace) * time.Millisecond)
		return a.Close(ctx)
	}))
}

// restoreAnew loses the metastore. The buckets lack nothing that a restore needs, so it must report no loss.
func (s *sequenceSeed) restoreAnew() {
	var o restore.Options
	o.Quick, s.unjudged = s.oneIn(2, "quick"), true
	s.useEmptyMetastore()
	s.change(oneOf(s.clusterSeed, "requests", 40, 120), func(ctx context.Context) error {
		if s.membership().ID != "" { // The run before has only missed its last answer.
			return nil
		}
		newest, objects := s.newestBackup()
		r, err := restore.Restore(ctx, s.config, o)
		s.expect(len(r.Losses)+len(r.Damaged) == 0, "a restore from intact backups must report no loss: %+v", r.Report)
		if err != nil {
			return err
		}
		row, _ := format.DecodeRestored(s.row(keys.Restored(r.Generation))) // Without the row, nothing fits.
		s.expect(r.Phase == corerestore.Finished && r.Rows == r.TotalRows, "a restore must load all of its backup: %+v", r.Report)
		s.expect(r.Backup == newest || s.hidesOneOf(objects), "a restore must load the newest backup if it can read it: %+v, not %v", r.Report, newest)
		s.expect(row.Generation == r.Backup.Generation && row.Rev == r.Backup.Rev && !row.Lossy,
			"a restore's row must be as its report: %+v, and %+v", row, r.Report)
		return nil
	})
	generation, _ := format.DecodeNumber(s.row(keys.GenerationKey)) // Without the row it is 0.
	s.expect(uint32(generation) > s.generation, "a restore must begin a later generation: %d after %d", generation, s.generation)
	s.generation, s.unjudged = uint32(generation), false
	s.checkRecords()
}

// newestBackup also returns every copy of the backup's manifest and parts.
func (s *sequenceSeed) newestBackup() (keys.Backup, []core.Obj) {
	manifests := s.objects(keys.ManifestsPrefix)
	newest, err := keys.ParseManifest(manifests[len(manifests)-1].Key)
	s.must(err)
	parts := slices.DeleteFunc(s.objects(keys.PartsPrefix), func(o core.Obj) bool {
		of, _, err := keys.ParsePart(o.Key)
		return err != nil || of != newest
	})
	return newest, append(parts, s.objects(newest.Manifest())...)
}

// hidesOneOf reports whether the command's fault lasts, and fails the reads of all copies of some object.
func (s *sequenceSeed) hidesOneOf(copies []core.Obj) bool {
	s.Lock()
	defer s.Unlock()
	readable := map[string]bool{}
	for _, o := range copies {
		readable[o.Key] = readable[o.Key] || !s.fault.hits(string(o.Store)+" read "+s.folder+o.Key)
	}
	return slices.ContainsFunc(copies, func(o core.Obj) bool { return !readable[o.Key] })
}

// recoverPast reads the cluster as it was at an earlier step, across the restores and repairs since.
func (s *sequenceSeed) recoverPast() {
	then := oneOf(s.clusterSeed, "time", s.pasts...)
	var o restore.Options
	o.Until = then.at
	defer s.unchanged()()
	s.change(60, func(ctx context.Context) error {
		p, err := restore.OpenPast(ctx, s.config, o, restore.Hold{})
		if err != nil && cluster.WallClock()-then.at > s.config.Dials.ReadGrace {
			return s.refusal(err, "the possible times are from")
		} else if err != nil {
			return err
		}
		defer p.Close()
		s.expect(len(p.Losses) == 0, "a recovery from intact slots and backups must report no loss: %q", p.Losses)
		if err := s.compareStreams(ctx, p.Session, then); err != nil {
			return err
		}
		for i, stream := range then.streams {
			if stream.deleted {
				continue
			}
			if err := s.checkSlotsBefore(ctx, p, s.streams[i]); err != nil {
				return err
			}
		}
		return s.compareRecords(ctx, p, then)
	})
}

func (s *sequenceSeed) compareRecords(ctx context.Context, p *restore.Past, then modelPast) error {
	for i, state := range then.states {
		b := s.batches[i]
		stream := then.streams[slices.Index(s.streams, b.stream)]
		first := max(b.end-2, stream.first)
		if stream.deleted || first >= b.end {
			continue
		}
		var got string
		_, err := p.Read(ctx, stream.id, first, b.end, func(r *records.Record) error { got += string(r.Body); return nil })
		if err != nil && records.Reason(err) != serve.Lost {
			return err
		}
		whole := err == nil && state == intact && got == strings.Repeat(b.body, int(b.end-first))
		s.expect(whole || (err != nil && s.harmed[b]), "a recovery must have each record of its time: %v was %s, and reads as %q, %v", b, state, got, err)
	}
	return nil
}

// loseAndRepair loses a settled object, perhaps the metastore as well, and accepts the loss. Records that a slot
// still has must come back. The repair and its dry run must count exactly the others.
func (s *sequenceSeed) loseAndRepair() {
	settled := slices.DeleteFunc(s.live(intact), func(b *seedBatch) bool { return !b.isSettled() })
	if len(settled) == 0 {
		s.audit()
		return
	}
	object := oneOf(s.clusterSeed, "batch", settled...).replicas[0]
	for _, b := range s.batches {
		s.harmed[b] = s.harmed[b] || b.isIn(s.object(object))
	}
	s.damage(object, "")
	if s.oneIn(3, "a restore comes first") {
		s.restoreAnew()
	}
	var lost uint64
	s.allowLoss(func(b *seedBatch) bool {
		if b.state != unreadable || s.hasSlot(b, "") {
			return false
		}
		lost += b.end - b.first()
		return true
	})
	defer s.allowLoss(noBatch)
	for _, dryRun := range []bool{true, false} {
		first := true
		s.change(60, s.inCluster(func(ctx context.Context, c *cluster.Cluster) error {
			defer func() { first = dryRun }()
			r, err := admin.RepairBuckets(ctx, c, admin.RepairOptions{AcceptLoss: true, DryRun: dryRun})
			if err == nil && r.Refusal != "" {
				err = fmt.Errorf("the repair would be refused: %s", r.Refusal)
			}
			s.expect(err != nil || !first || r.Loss.Records == lost, "a repair must count the records without a copy: %d, and it says %+v", lost, r)
			return err
		}))
	}
	s.expect(len(s.live(unreadable)) == 0, "a repair must leave no unreadable record: %v", s.live(unreadable))
}
