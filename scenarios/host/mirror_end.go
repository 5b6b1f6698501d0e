package host

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"nova/core"
	"nova/core/keys"
	"nova/core/law"
	"nova/prod/mirror"
)

// end judges the copy once all faults are over. If its last run was interrupted, it is restored as it is.
func (m *mirrored) end() {
	defer m.serving.end()
	m.working.Wait()
	time.Sleep(longestFault)
	ctx, p := context.Background(), &process{name: "last copy"}
	m.rivals = false
	for _, s := range m.snapshots {
		ctx := s.serving.start()
		s.serving.all.Go(func() { serve(ctx, s.door, s.server(true, 0)) })
		s.restore()
		s.serving.end()
	}
	for range m.rng.IntN(4) { // The source is at rest, so the copy needs all that is damaged.
		if m.mendOrRestore(p) {
			return
		}
		if m.rng.IntN(4) == 0 {
			m.copyMisreading()
		} else {
			m.damageNow(m.rng)
		}
	}
	if m.mendOrRestore(p) {
		return
	}
	m.restore()
	if m.rng.IntN(3) > 0 {
		return
	}
	if _, err := m.copy(ctx, p, false); err == nil {
		m.r.s.blame("a copy was written over a restored cluster")
	} else if h := m.history(p); len(h.Failures) != 1 || h.Failures[0].Why != err.Error() {
		m.r.s.blame(fmt.Sprintf("a run has failed with %q, and the status has %+v", err, h.Failures))
	}
}

// mendOrRestore makes the copy whole and intact, unless it is restored as it is.
func (m *mirrored) mendOrRestore(p *process) (restored bool) {
	ctx := context.Background()
	if m.mended < m.harms || m.rng.IntN(4) == 0 {
		m.verify(p)
	}
	if m.promised >= 0 && m.isDamaged() && m.rng.IntN(2) == 0 && m.tryRestore() == nil {
		return true // A restore that is refused must leave it a copy, which the next run mends.
	}
	vanishes := m.promised >= 0 && m.rng.IntN(8) == 0
	if vanishes {
		m.vanish()
		h := m.history(p)
		lackedRoom := len(h.Failures) > 0 && h.Failures[0].Full // Then it was removed to make room.
		if _, err := m.copy(ctx, p, false); err == nil && !lackedRoom {
			m.r.s.blame("the copy has vanished, and a new one is begun without a question")
		}
	}
	if vanishes || m.promised < 0 || m.mended < m.harms {
		result, err := m.copyAndJudge(ctx, p, vanishes)
		if h := m.history(p); err != nil || h.Newest() != result.Done || h.Failures != nil {
			m.r.s.blame(fmt.Sprintf("all faults are over, a run ends with %+v and %v, and the status has %+v", result, err, h))
		} else if m.isDamaged() {
			m.r.s.blame("a run after nova verify has not mended the copy")
		}
	}
	return false
}

// copyMisreading has a run find some kind of object damaged, in the source and in the copy. It must not report a
// whole copy unless it has met none of these, and must leave the earlier one intact unless it accepts the loss.
func (m *mirrored) copyMisreading() {
	var met atomic.Bool
	var misread sync.Map
	kind, acceptLoss := pick(m.rng, "data/", keys.SlotsPrefix), m.rng.IntN(2) == 0
	p := &process{name: "misreading copy", misreads: func(key string) bool {
		if i := strings.Index(key, kind); i >= 0 {
			met.Store(true)
			misread.Store(key[i:], true)
		}
		return strings.Contains(key, kind)
	}}
	result, err := m.copy(context.Background(), p, acceptLoss)
	reported := result.Lossy || err != nil          // An upload fails if a part is read differently the second time.
	if !reported && met.Load() && kind == "data/" { // It may leave out those that no ref names, which nova verify judges.
		state, listed := m.state()
		met.Store(slices.ContainsFunc(state.Among(listed), func(item core.Item) bool { _, ok := misread.Load(item.Key); return ok }))
		m.r.net.use(unnamedLeftOut)
		m.verify(&process{name: "verify"})
	}
	if reported != met.Load() || !acceptLoss && met.Load() && !errors.Is(err, mirror.ErrLoss) || m.isDamaged() {
		m.r.s.blame(fmt.Sprintf("a run has met damage in its source: %t; it accepts that: %t; it ends with %+v and %v", met.Load(), acceptLoss, result, err))
	}
	if reported && acceptLoss { // It may have copied what it has read.
		m.r.s.locked(func() { m.harms++ })
		if _, err := m.copyAndJudge(context.Background(), &process{name: "copy"}, false); err != nil {
			m.r.s.blame("the source is intact again, and no copy is made: " + err.Error())
		}
	}
}

// verify requires that nova verify accepts the copy if and only if it is whole and intact.
func (m *mirrored) verify(p *process) {
	v, err := mirror.Verify(context.Background(), m.reach(p), home, mirror.VerifyOptions{Limits: m.limits, BytesPerSecond: 1 << 20, Log: m.r.log})
	if damaged := m.isDamaged(); v.OK == damaged || err != nil && m.promised >= 0 {
		m.r.s.blame(fmt.Sprintf("the copy is damaged: %v; nova verify finds %+v: %v", damaged, v, err))
	}
}

// history is what nova status and the metrics know of the copy.
func (m *mirrored) history(p *process) (h mirror.History) {
	ctx, source := context.Background(), mirror.Source{Config: m.r.config(p).S3, Store: home}
	cluster, err := source.Find(ctx)
	source.Config.Cluster = cluster
	if s, unopened := mirror.Connect(source.Config, home); err == nil && unopened == nil {
		defer s.Endpoint().Close()
		h, err = mirror.ReadHistory(ctx, s)
	}
	if err != nil {
		m.r.s.blame("the history of the copies cannot be read: " + err.Error())
	}
	return h
}

// restore restores the copy in place, and judges it by all invariants. It must have every record that
// was acknowledged before the last successful run began.
func (m *mirrored) restore() {
	if err := m.tryRestore(); err != nil {
		m.r.s.blame("a copy does not restore: " + err.Error())
	}
}

// tryRestore is restore, and may be refused.
func (m *mirrored) tryRestore() error {
	r, p := m.r, &process{name: "restore"}
	config := r.config(p)
	config.S3, config.Meta = m.reach(p), m.s.database(r.net, p, m.s.address)
	if report, err := m.restoreAndChoose(config); err != nil {
		return fmt.Errorf("%w %q", err, report.Losses)
	}
	var judge *law.Judge
	m.s.locked(func() {
		judge = law.JudgeOf(m.s.snapshot(), &r.dials, new(storesOf(r.shape.buckets)), m.s.world.Checksum)
	})
	r.s.locked(func() {
		judge.SetTime(now())
		judge.ExpectAsks()
		for i, c := range r.told.judged {
			if i < m.promised || c.Kind == law.Asked {
				judge.Apply(c)
			}
		}
		for _, breach := range judge.Check() {
			wasInSource := func(i *injection) bool { return i.fault == strayAdded && i.causes(breach) }
			if !r.net.excuses(brokenInvariant, since(time.Time{}), wasInSource) {
				r.s.say("in a restored copy: " + breach.String())
			}
		}
	})
	return nil
}
