package host

import (
	"slices"
	"strings"
	"time"

	"nova/core"
	"nova/core/format"
	"nova/core/keys"
	"nova/internal/testkit/memstores"
	"nova/sim/world"
)

// startCopy restarts a star, and perhaps an auditor, on a copy of the metastore, while the other
// processes go on with the original. The judges follow the copy from its first term or stamp.
// It reports whether one of the two can go on without a restore.
func (r *run) startCopy() (usable bool) {
	defer r.net.open(metastoreLost, "")()
	s, original := r.s, r.s.address
	restarted := []*node{pick(r.rng, r.stars...), pick(r.rng, r.auditors...)}[:1+r.rng.IntN(2)]
	old := r.processes()
	quiet := time.Duration(r.rng.IntN(500)) * time.Millisecond // A logged change leaves the copy no chance.
	for _, p := range old {
		if !slices.ContainsFunc(restarted, func(n *node) bool { return n.p.Load() == p }) {
			p.freeze(quiet)
		}
	}
	for i, n := range restarted {
		r.die(n, [...]fault{starKilled, auditorKilled}[i])
	}
	time.Sleep(20 * time.Millisecond)

	copied := &metaAddress{connection: 1}
	// An exception (docs/losses.md): until it has its term, the copy reaches the log and the terms in the standard buckets.
	s.spares.Store(new(func(p *process, q *memstores.Request) (starting bool) {
		s.locked(func() { starting = p != nil && p.address == copied && copied.unjudged != nil })
		_, isData := memstores.OwnKey(q.Key)
		return r.net.allows(sparedCopy, starting && !isData && slices.Contains(r.shape.buckets[core.Standard], q.Bucket))
	}))
	defer s.spares.Store(nil)
	s.locked(func() {
		copied.unjudged = &world.World{Meta: snapshotFrom(&s.world.Meta, s.world.Meta.Rev())}
		meta := &copied.unjudged.Meta
		proposed, rev := termIn(meta).Proposed, meta.Rev()
		copied.changed = func() {
			if stamp, _ := meta.Lookup(keys.StampKey); termIn(meta).Current > proposed || stamp.Rev > rev {
				original.unjudged, copied.unjudged = &world.World{Meta: s.world.Meta}, nil
				s.address, copied.changed = copied, nil
				r.follow(*meta)
			}
		}
		s.address, r.told.stale = copied, r.told.tick()
	})
	time.Sleep(2 * time.Second)

	s.locked(func() {
		if copied.unjudged != nil { // Its processes may still win.
			s.address = original
		}
	})
	r.eventually("the processes of one of two metastores have ended", func() (ended bool) {
		s.locked(func() {
			ended = !slices.ContainsFunc(slices.Concat(r.stars, r.auditors), func(n *node) bool { return n.p.Load().address != s.address })
		})
		return ended
	})
	s.locked(func() {
		copied.down = s.address != copied
		if usable = !copied.down || s.hasTermOf(&s.world.Meta); usable {
			r.told.stale = 0
		}
	})
	r.log.Info("a copy of the metastore was started", "won", !copied.down, "usable", usable)
	return usable
}

func termIn(meta *world.Meta) format.Term {
	row, _ := meta.Lookup(keys.TermKey)
	term, _ := format.DecodeTerm(row.Val) // No fault damages the row.
	return term
}

// hasTermOf reports whether a metastore has proposed the newest term in the buckets, and has begun each
// term that has a log object. s.mu is held.
func (s *stores) hasTermOf(meta *world.Meta) bool {
	row := termIn(meta)
	for _, b := range s.beside.Buckets() {
		for i := range b.Len() {
			object := b.Object(i)
			_, key, _ := strings.Cut(object.Key, "/")
			if generation, _, term, err := keys.ParseLogInTerm(key); err == nil && generation == s.generation && keys.LogTermOf(row.Current).Before(term) {
				return false
			}
			generation, term, err := keys.ParseTermObject(key)
			if err != nil || generation != s.generation {
				continue
			}
			if term > row.Proposed || term == row.Proposed && object.Tail(object.Size()) != format.Seal(key, row.Nonce) {
				return false
			}
		}
	}
	return true
}
