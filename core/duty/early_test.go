package duty

import (
	"errors"
	"fmt"
	"slices"
	"strings"
	"testing"

	"pgregory.net/rapid"

	"nova/core"
	"nova/core/format"
	"nova/core/keys"
	"nova/internal/testkit/machinetest"
)

// One auditor surveys chains that grow, at production's sizes. A chain must get a round if a trigger of README.md
// applies to it, and only then. The judge states its numbers itself, and takes none from package plan.
func TestRoundsBeginWhenTheyAreDue(t *testing.T) {
	rapid.Check(t, func(rt *rapid.T) {
		s := &surveyed{lab: newLab(t), rt: rt, cache: drawOne[int64](rt, "cache", 1<<40, 1<<40, 64<<20, 16<<10)}
		s.Unchecked, s.Dials.StagedBytes, s.burst = true, s.cache/2, drawOne(rt, "burst", 3, 3, 3, 3, 70, 3)
		s.space = core.Space{Quota: drawOne[int64](rt, "quota", 2e9, 2e9, 4e7, 8e4), MostRows: drawOne[int64](rt, "rows", 0, 0, 120, 60_000, 120_000)}
		for i := range drawOne[uint64](rt, "chains", 1, 2, 4) {
			s.chains = append(s.chains, &surveyedChain{
				star: drawOne(rt, "star", "a", "b"), epoch: i + 1, class: drawOne(rt, "class", core.Standard, core.Express),
				chunks: drawOne[int64](rt, "chunks", 1, 1, 2, 40, 12_000), streams: drawOne[int64](rt, "streams", 0, 3, 100, 80_000),
			})
		}
		var duty earlyRewrite
		s.auditor = s.startProcess(noteCauses(&s.causes, func(t core.Turn, e *core.Env) bool { duty.Step(t, e); return false }))
		for range drawOne(rt, "surveys", 8, 16) {
			s.Now += 60_000 * drawOne[core.Ms](rt, "minutes", 5, 10, 25)
			for _, c := range s.chains {
				s.grow(c)
			}
			s.survey()
		}
	})
}

func drawOne[V any](t *rapid.T, label string, values ...V) V {
	return rapid.SampledFrom(values).Draw(t, label)
}

// surveyed is a cluster that has only chain heads and batch markers.
type surveyed struct {
	*lab
	rt      *rapid.T
	auditor *labProc
	chains  []*surveyedChain
	causes  []string // of the rounds of the last poll
	cache   int64
	burst   int // the most batches that a chain gets at once
	space   core.Space
}

type surveyedChain struct {
	star              string
	epoch, checkpoint uint64
	class             core.Class
	chunks            int64 // in each slot
	streams           int64 // of the star; 0: its markers have no counts
	ended             bool
	waiting           []format.BatchMarker
}

func (s *surveyed) markerKey(c *surveyedChain, b *format.BatchMarker) string {
	return keys.DueDenorm(keys.ShardOfChain(c.star, c.epoch, s.Dials.Shards), c.star, c.epoch, b.Slots[0].Slot)
}

// grow adds batches that wait, and slots that are already rewritten.
func (s *surveyed) grow(c *surveyedChain) {
	s.rewriteRipe(c)
	if c.ended {
		return
	}
	birth := s.Now - drawOne[core.Ms](s.rt, "age", 0, 1)
	for range drawOne(s.rt, "batches", 1, 0, 0, s.burst) {
		b := format.BatchMarker{Class: c.class, Birth: birth, Ready: birth + s.Dials.AgeCap[c.class]}
		bytes := min(c.chunks*drawOne[int64](s.rt, "bytes of a chunk", 100, 100, 256<<10-1, 256<<10, 64<<20), 64<<20)
		for range drawOne(s.rt, "slots", 1, 4) {
			footer := format.FooterWindow{Off: bytes, Len: format.FooterSize(int(c.chunks))}
			b.Slots, c.checkpoint = append(b.Slots, format.BatchSlot{Slot: c.checkpoint, Footer: footer}), c.checkpoint+1
		}
		if c.streams > 0 {
			rows := max(min(c.chunks*int64(len(b.Slots))/drawOne[int64](s.rt, "chunks in a row", 1, 4), c.streams), 1)
			b.Load = format.BatchLoad{Rows: rows, Staged: bytes / drawOne[int64](s.rt, "part in small chunks", 1, 1000), Streams: c.streams}
		}
		s.PutRow(s.markerKey(c, &b), b.Encode())
		c.waiting = append(c.waiting, b)
	}
	c.checkpoint += drawOne[uint64](s.rt, "rewritten slots", 0, 0, 6, 26, 996, 5000)
	head := format.ChainHead{State: format.ChainOpen, Checkpoint: c.checkpoint}
	c.ended = drawOne(s.rt, "the chain ends", false, false, false, false, false, false, false, true)
	if c.ended {
		head.State, head.Cut = format.ChainSwept, c.checkpoint
	}
	s.PutRow(keys.ChainHead(c.star, c.epoch), head.Encode())
}

// rewriteRipe removes a chain's ripe markers, as the settle rewrite would.
func (s *surveyed) rewriteRipe(c *surveyedChain) {
	c.waiting = slices.DeleteFunc(c.waiting, func(b format.BatchMarker) bool {
		stored, err := format.DecodeBatchMarker(s.Row(s.markerKey(c, &b)).Val)
		if err != nil {
			s.rt.Fatal(err)
		}
		if stored.Ready <= s.Now {
			s.DeleteRow(s.markerKey(c, &b))
		}
		return stored.Ready <= s.Now
	})
}

// poll runs the auditor until it waits again, and may fail one request. It returns the epoch of each marker that is written.
func (s *surveyed) poll() (ripened []uint64, failed bool) {
	p, failAt := s.auditor, drawOne(s.rt, "the request that fails", -1, -1, -1, -1, -1, -1, 2, 3, 4, 5, 7)
	p.Queue, s.causes = []string{s.space.Encode()}, nil
	for n := 0; n == 0 || p.Pending[0].Op.Kind != core.KWait; n++ {
		if n > 10_000 {
			s.rt.Fatal("a survey must end")
		}
		writes := p.Pending[0].Op.Txn
		if i := slices.IndexFunc(writes, func(w core.Write) bool { return strings.HasPrefix(w.Version.Key, "due/") }); i >= 0 {
			key, _ := keys.ParseDue(writes[i].Version.Key)
			ripened = append(ripened, key.Epoch)
		}
		fault := machinetest.NoFault
		if n == failAt {
			fault, failed = drawOne(s.rt, "fault", machinetest.Dropped, machinetest.ReplyLost), true
		}
		p.Inject(0, fault)
	}
	return ripened, failed
}

// survey judges one poll. After a failure, the next one must make up for it.
func (s *surveyed) survey() {
	s.space.InUse = s.space.Quota / 100 * drawOne[int64](s.rt, "percent in use", 1, 10, 26, 49, 80)
	ripened, failed := s.poll()
	if failed {
		return
	}
	if err := s.judge(ripened); err != nil {
		s.rt.Fatal(err)
	}
	counts := map[uint64]int{}
	for _, epoch := range ripened {
		for _, c := range s.chains {
			if counts[c.epoch] > (counts[epoch]/s.Dials.ScanPage+1)*s.Dials.ScanPage {
				s.rt.Fatalf("chains must take turns: markers are ripened in the order %v", ripened)
			}
		}
		counts[epoch]++
	}
	if len(s.causes) != len(counts) {
		s.rt.Fatalf("each round must be noted once: the chains %v have the causes %q", counts, s.causes)
	}
	for _, c := range s.chains {
		if s.rewriteRipe(c); counts[c.epoch] > 0 && len(c.waiting) > 0 {
			s.rt.Fatalf("a round must take all waiting batches: chain %d keeps %d", c.epoch, len(c.waiting))
		}
	}
}

// chainCost is what the waiting batches of a chain occupy.
type chainCost struct {
	epoch                                     uint64
	rows, rowBytes                            int64
	lingered, fillsCache, isPaidFor, hasEnded bool
}

func (s *surveyed) costOf(c *surveyedChain) chainCost {
	const large, cacheEntry = 256 << 10, 384
	cost, age := chainCost{epoch: c.epoch}, s.Now-c.waiting[0].Birth
	var chunks, cached int64
	for _, b := range c.waiting {
		slots, footer := int64(len(b.Slots)), b.Slots[0].Footer
		chunks, cost.rows, cached = chunks+slots*c.chunks, cost.rows+b.Load.Rows, cached+b.Load.Staged
		if c.streams == 0 && c.chunks > 1 && footer.Off/c.chunks < large {
			cached += slots * (footer.Off + footer.Len + cacheEntry)
		}
	}
	streams := min(cost.rows, c.streams)
	if c.streams == 0 {
		cost.rows, streams = chunks, chunks
	}
	cost.rowBytes = 200 * (cost.rows + (chunks-cost.rows)/8)
	cost.lingered = age >= 5*60_000
	cost.fillsCache = cost.lingered && cached >= s.cache*3/8
	cost.isPaidFor = age >= 30*60_000 && int64(c.checkpoint-c.waiting[0].Slots[0].Slot) >= 10*streams
	cost.hasEnded = age >= 30*60_000 && c.ended
	return cost
}

// judge compares the chains that got a round with the triggers. Where chains are equal, it accepts any order.
func (s *surveyed) judge(ripened []uint64) (err error) {
	var costs []chainCost
	for _, c := range s.chains {
		if len(c.waiting) > 0 {
			costs = append(costs, s.costOf(c))
		}
	}
	hasRound := func(c chainCost) bool { return slices.Contains(ripened, c.epoch) }
	share := s.space.Quota / 4
	if s.space.InUse > s.space.Quota/2 {
		share = s.space.Quota / 64 / 200 * 200
	}
	for _, c := range costs {
		var rows, rowBytes int64 // that the rounds of larger chains have left
		for _, o := range costs {
			if !hasRound(o) || o.rowBytes < c.rowBytes || (o.rowBytes == c.rowBytes && hasRound(c)) {
				rows, rowBytes = rows+o.rows, rowBytes+o.rowBytes
			}
		}
		slowsTakeover := c.lingered && s.space.MostRows > 0 && rows >= max(s.space.MostRows/3, s.space.InUse/200/4)
		if due := c.isPaidFor || c.hasEnded || c.fillsCache || rowBytes >= share || slowsTakeover; due != hasRound(c) {
			err = errors.Join(err, fmt.Errorf("a round must begin exactly when it is due: due is %v for chain %d of %+v, in %+v", due, c.epoch, costs, s.space))
		}
	}
	return err
}
