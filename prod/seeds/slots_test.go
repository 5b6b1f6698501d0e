package seeds

import (
	"context"
	"slices"
	"strings"
	"time"

	coreadmin "nova/core/admin"
	"nova/core/keys"
	"nova/core/serve"
	"nova/prod/admin"
	"nova/prod/cluster"
	"nova/prod/star"
)

// loseSlots deletes many slots. An auditor finds all of them, and an acceptance covers only those that it names.
func (s *clusterSeed) loseSlots() {
	s.once(s.create)
	s.write()
	for _, b := range s.batches {
		if !s.oneIn(3, "stays") {
			for _, o := range b.replicas {
				s.damage(o, "")
			}
		}
	}
	s.audit()
	s.shorten()
	s.listMissing()
	named := oneOf(s, "batch", s.batches...).replicas[0].Key
	s.once(s.inSession(func(ctx context.Context, session *star.Session) error {
		if star, epoch, slot, err := keys.ParseSlot(named); err == nil {
			soon, cancel := context.WithTimeout(ctx, time.Second)
			defer cancel()
			ranges, err := admin.AcceptLost(soon, session, coreadmin.Loss{Star: star, Epoch: epoch, From: slot, To: slot + 1})
			s.expect(ranges == nil, "%+v is given up without an auditor: %v", ranges, err)
		}
		listed := s.missing(session.Cluster.Metadata)
		accepted := slices.DeleteFunc(slices.Clone(listed), func(m admin.MissingRange) bool { return !m.Accepted })
		for _, b := range s.live(unreadable) {
			s.expect(b.isAmong(listed) && b.isAmong(accepted) == (b.replicas[0].Key == named), "%v; %s is accepted: %+v", b, named, listed)
		}
		return nil
	}))
	if s.oneIn(3, "one is put back") {
		s.putBack()
	}
	s.acceptLossIn("")
	s.once(s.inSession(s.readAll))
}

// damageUnabsorbed damages a slot of a crashed star, which no ref names. Its chain waits for the operator.
func (s *clusterSeed) damageUnabsorbed() {
	s.once(s.create)
	s.unjudged = true
	s.once(s.inSession(func(ctx context.Context, session *star.Session) error {
		star, err := star.Start(session.Cluster, star.Config{ID: "s"})
		s.must(err)
		defer star.Kill()
		stream := s.addStream(ctx, session, star, serve.Spec{Bucket: "one"})
		for range 1 + s.below("slots", 3) {
			s.appendTo(ctx, star, stream)
		}
		return nil
	}))
	last := s.batches[len(s.batches)-1]
	if len(s.rows(keys.RefRange(last.stream.id, last.end-1))) > 0 {
		return
	}
	for _, o := range s.objects(keys.SlotsPrefix) {
		if text := s.object(o); last.isIn(text) {
			s.originals[o] = text
			s.setObject(o, strings.Repeat("?", len(text)))
		}
	}
	time.Sleep(5 * time.Second)
	s.audit()
	s.query(s.inCluster(func(ctx context.Context, c *cluster.Cluster) error {
		var found admin.Scrubbed
		err := admin.Scrub(ctx, c, admin.ScrubOptions{Basin: "one"}, &found)
		s.expect(err != nil || len(found.Missing) == 1 && found.Missing[0].Problem() == "missing or damaged", "a scrub finds %+v", found)
		return err
	}))
	if s.oneIn(2, "the slot is put back") {
		for o, text := range s.originals {
			s.setObject(o, text)
		}
	} else {
		s.batches = s.batches[:len(s.batches)-1]
	}
	s.change(20, s.inSession(func(ctx context.Context, session *star.Session) error {
		defer auditSoon(ctx, session.Cluster)()
		return errorOf(admin.AcceptLost(ctx, session, coreadmin.Loss{}))
	}))
	time.Sleep(5 * time.Second)
	s.unjudged = false
	s.audit()
	s.once(s.inSession(s.readAll))
}
