package restores

import (
	"fmt"
	"slices"

	"nova/core"
	"nova/core/format"
	"nova/core/keys"
	"nova/core/law"
	"nova/core/restore"
	"nova/sim/checks"
	"nova/sim/world"
)

// past is a time to which a copy of the buckets is restored, at the last instant at which the time is
// within the undo window. The result must lie between what clients knew shortly before and shortly after.
type past struct {
	until         core.Ms // 0: none is chosen
	latest        core.Ms // that a record of the result may have
	before, after []Stream
	acked         []*checks.Chunk // before
}

// followPast chooses one time after the other while faults strike, and notes what clients know around it.
func (c *Cluster) followPast() {
	margin := 2 * c.Dials.Skew // A record may be dated a skew ahead, by a clock that is a skew ahead.
	switch p := &c.trials.past; {
	case !c.Serves() && p.after == nil: // Otherwise the time outlasts the restore.
		*p = past{}
	case !c.Serves():
	case p.until == 0 && c.Faulty():
		*p = past{until: c.Now() + margin, latest: c.Now() + 2*margin, before: c.known(), acked: c.ackedChunks()}
	case p.until != 0 && p.after == nil && c.Now() > p.latest:
		p.after = c.known()
	}
}

func (c *Cluster) known() []Stream {
	streams := make([]Stream, len(c.streams))
	for i, s := range c.streams {
		streams[i] = *s
	}
	return streams
}

// tryPast is called with the first copy of a new manifest. If that may end the window of the chosen
// time, it restores the buckets as they were just before.
func (c *Cluster) tryPast(manifest *world.Change, b keys.Backup) {
	p := c.trials.past
	if p.after == nil || b.Began-c.Dials.ReadGrace <= p.until || c.FoundBreach() != nil {
		return
	}
	c.trials.past = past{}
	if slices.ContainsFunc(c.manifests, func(x keys.Backup) bool { return x != b && x.Began-c.Dials.ReadGrace > p.until }) {
		return // The window has ended during a restore.
	}
	defer c.BeginTrial()()
	w := c.World.Clone()
	w.Bucket(manifest.Store).Remove(manifest.Key)
	w.RestoreAll()
	c.Count.Restores.Past++
	when := fmt.Sprintf("a restore to the time %d before %s", p.until, manifest.Key)
	order := c.order()
	order.Until, order.AcceptLoss = p.until, true // judgeLosses decides.
	misdated := w.Clone()
	c.logAgain(w)
	again := w.Clone()
	switch report, v := c.restoreAlone(w, order); {
	case report.Why == restore.Outside && report.Backup.Began <= p.until: // The oldest backup was slow.
	case v != core.Done || report.Damaged != nil:
		c.BreakLaw(law.Acked, "%s fails while %s: %s %v %v", when, report.Phase, report.Why, report.Losses, report.Damaged)
	default:
		if !c.chunks.HasLosses() {
			c.judgeLosses(w, &p, &report, when)
			c.tryClockAhead(misdated, &p, order, report.Backup)
		}
		c.judge.JudgePast(w, p.acked, when)
		for i := range p.before {
			if why := p.wrong(&w.Meta, i, c.streams[i]); why != "" {
				c.BreakLaw(law.Acked, "%s: stream %d %s", when, p.before[i].id, why)
			}
		}
		if report.Backup.Generation == b.Generation { // In a generation that has ended, a later cut proves nothing.
			c.tryStragglers(again, order, &report, when)
		}
	}
}

// logAgain gives the present time to the home's replica of each log object that another store has too. A flush does so
// that repeats one which the home has missed, but seeds seldom draw that around the time of a restore.
func (c *Cluster) logAgain(w *world.World) {
	home := w.Bucket(c.Stores.Home(core.Standard))
	for _, item := range listAll(w, keys.LogsPrefix) {
		isElsewhere := func(b *world.Bucket) bool {
			return b != home && b.Lookup(item.Key) != nil && rowsIn(b.Lookup(item.Key)) != nil
		}
		editLog(w, home, item.Key, func(o *format.LogObject) bool {
			if o.At == 0 || !slices.ContainsFunc(w.Buckets(), isElsewhere) {
				return false
			}
			o.At = max(o.At, c.Now())
			return true
		})
	}
}

// wrong says what is wrong with a restored stream, or "". It has what was acknowledged before, and may
// have what was asked for until after.
func (p *past) wrong(m *world.Meta, i int, now *Stream) string {
	s, after := p.before[i], &p.after[i]
	s.asked, s.policies, s.expires, s.trimAsked = after.asked, after.policies, after.expires, after.trimAsked
	for _, command := range now.commands { // Clients of the simulator may date their records back.
		if command.dated <= p.until {
			s.trimAsked = max(s.trimAsked, command.to)
		}
	}
	writer := writerOf(m, s.id)
	live, _ := checks.StreamState(m, s.id)
	if live && slices.ContainsFunc(p.acked, func(c *checks.Chunk) bool { return c.Stream == s.id && c.First >= writer.End }) {
		return fmt.Sprintf("ends at %d, before acknowledged records", writer.End)
	}
	if live && writer.Newest > p.latest {
		return fmt.Sprintf("has a record of the time %d", writer.Newest)
	}
	return s.wrong(m)
}

// writerOf returns a stream's writer record. An absent row is a stream without records.
func writerOf(m *world.Meta, id uint64) format.Writer {
	row, _ := m.Lookup(keys.Writer(id))
	writer, _ := format.DecodeWriter(row.Val) // Package law reports rows that do not decode.
	return writer
}

// leaveOldest removes the manifests that are newer than the oldest backup of the undo window, and returns that.
func (c *Cluster) leaveOldest(w *world.World) keys.Backup {
	all := c.backups(w).Backups
	for oldest := c.oldestNeeded(all, all[0].Generation); slices.Contains(all[1:], oldest); all = all[1:] {
		for _, bucket := range w.Buckets() {
			bucket.Remove(all[0].Manifest())
		}
	}
	return all[0]
}
