package seeds

import (
	"context"
	"errors"
	"slices"
	"time"

	"nova/core/keys"
	corerestore "nova/core/restore"
	"nova/prod/cluster"
	"nova/prod/restore"
	"nova/prod/star"
)

// checkLostRange requires that the error of a lost batch names its records, and none that could be read. A copy skips them.
func (s *clusterSeed) checkLostRange(b *seedBatch, err error) {
	lost, named := errors.AsType[*star.RecordsError](err)
	s.expect(named && lost.First < b.end && lost.Last >= b.end-1, "an error must name the lost records: %v gets %v", b, err)
	for _, other := range s.live(intact) {
		overlaps := other.stream == b.stream && lost.First < other.end && lost.Last >= other.first()
		s.expect(!overlaps, "an error must name no intact record as lost: %v, and %v", other, err)
	}
}

// checkSlotsBefore supposes that each slot is lost. None may count as harmless in which a stream of the past could have ended.
func (s *clusterSeed) checkSlotsBefore(ctx context.Context, p *restore.Past, stream *seedStream) error {
	in, err := p.Session.Info(ctx, stream.id)
	if err != nil {
		return err
	}
	var later []corerestore.SlotLoss
	for _, o := range s.objects(keys.SlotsPrefix) {
		text := s.object(o)
		if slices.ContainsFunc(s.batches, func(b *seedBatch) bool { return b.stream == stream && b.end >= in.End && b.isIn(text) }) {
			star, epoch, slot, err := keys.ParseSlot(o.Key)
			s.must(err)
			later = append(later, corerestore.SlotLoss{Star: star, Class: stream.Class, Epoch: epoch, Slot: slot},
				corerestore.SlotLoss{Star: star, Class: stream.Class, Epoch: epoch + 1},
				corerestore.SlotLoss{Star: star, Class: 1 - stream.Class}, corerestore.SlotLoss{Star: "another", Class: stream.Class})
		}
	}
	harmless, err := p.SlotsBefore(ctx, &in, later)
	s.expect(len(harmless) == 0, "a slot that may follow a stream's last record must count as a loss: %+v of %+v", harmless, stream)
	return err
}

// readPastWithoutSlots loses slots that only a later backup knows. A stream may end early only by a loss that is reported.
func (s *clusterSeed) readPastWithoutSlots() {
	time.Sleep(100 * time.Millisecond)
	var o restore.Options
	o.Until = cluster.WallClock()
	time.Sleep(100 * time.Millisecond)
	s.once(s.inCluster(func(ctx context.Context, c *cluster.Cluster) error { return errorOf(restore.BackUp(ctx, c)) }))
	for range 1 + s.below("slots", 2) {
		for _, slot := range oneOf(s, "batch", s.batches...).replicas {
			s.damage(slot, "")
		}
	}
	s.query(func(ctx context.Context) error {
		p, err := restore.OpenPast(ctx, s.config, o, restore.Hold{})
		if err != nil {
			return err
		}
		defer p.Close()
		for _, l := range p.OfSlots {
			isTrue := slices.ContainsFunc(s.live(unreadable), func(b *seedBatch) bool {
				return b.replicas[0].Key == keys.Slot(l.Star, l.Epoch, l.Slot) && b.stream.Class == l.Class
			})
			s.expect(isTrue && slices.Contains(p.Losses, l.What), "a lost slot must be absent, and among the losses: %+v, %q", l, p.Losses)
		}
		for _, stream := range s.streams {
			in, unread := p.Session.Info(ctx, stream.id)
			harmless, unplaced := p.SlotsBefore(ctx, &in, p.OfSlots)
			if err := errors.Join(unread, unplaced); err != nil {
				return err
			}
			s.expect(in.End == stream.end || len(harmless) < len(p.OfSlots), "no stream may end early unreported: %+v ends at %d", stream, in.End)
		}
		return nil
	})
}
