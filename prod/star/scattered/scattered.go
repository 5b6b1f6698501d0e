// Package scattered has streams rewritten early that clients read from many slots.
//
// It ripens the batch marker of such a stream's last slot, which is always safe. An auditor then
// rewrites every stream of that batch, each from its first record on the chain. That costs a PUT
// for each of these streams, so a pause follows in proportion to the batch, and a large batch is left alone.
package scattered

import (
	"cmp"
	"context"
	"log/slog"
	"path"
	"slices"
	"strings"
	"sync"
	"time"

	"nova/core"
	"nova/core/duty"
	"nova/core/format"
	"nova/core/keys"
	"nova/core/plan"
	"nova/core/serve"
	"nova/internal/retry"
)

const (
	// A stream in Dials.SpreadSlots/rewritePart slots is rewritten. That is checked after a read from
	// Dials.SpreadSlots/checkPart, since a client may read in short pages.
	rewritePart, checkPart = 8, 32
	// maxWaiting bounds the streams that wait for their check. Others are noted by a later read.
	maxWaiting = 1024
	// checksPerLinger and chunksPerLinger bound the plans that are made, and the chunks of the batches
	// that are ripened, in one linger.
	checksPerLinger, chunksPerLinger = 3000, 1200
	// checkedRecords is how far a check plans.
	checkedRecords = 1 << 16
)

// Rows is the metastore.
type Rows interface {
	Scan(ctx context.Context, from, end string, limit int) (rows []core.Row, more bool, err error)
	Commit(ctx context.Context, writes ...core.Write) (applied bool, err error)
}

// Streams checks the streams that the clients of one process read, one at a time, until Life ends.
type Streams struct {
	Life  context.Context
	Dials *core.Dials
	Now   func() core.Ms
	Rows  Rows
	Plan  func(ctx context.Context, stream, from, limit uint64) (serve.ReadPlan, error)
	Log   *slog.Logger

	mu      sync.Mutex
	waiting []read // The first is being checked.
}

type read struct{ stream, from uint64 }

// Read notes the plan of a read.
func (s *Streams) Read(stream uint64, extents []serve.Extent) {
	slots := s.inSlots(extents)
	if len(slots) < max(s.Dials.SpreadSlots/checkPart, 2) {
		return
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	if len(s.waiting) == maxWaiting || slices.ContainsFunc(s.waiting, func(r read) bool { return r.stream == stream }) {
		return
	}
	s.waiting = append(s.waiting, read{stream, slots[0].First})
	if len(s.waiting) == 1 {
		go s.run(s.waiting[0])
	}
}

// inSlots returns one small extent of each slot.
func (s *Streams) inSlots(extents []serve.Extent) (slots []*serve.Extent) {
	last := ""
	for i := range extents {
		x := &extents[i]
		if len(x.At) > 0 && x.At[0].Key != last && x.Len < plan.SmallChunk(s.Dials) && strings.HasPrefix(x.At[0].Key, keys.SlotsPrefix) {
			slots, last = append(slots, x), x.At[0].Key
		}
	}
	return slots
}

// run checks streams until none waits.
func (s *Streams) run(next read) {
	linger := s.Dials.Linger[core.Standard]
	s.pause(linger / 10) // The rewrite is not to compete with the readers who have caused it.
	for more := true; more && s.Life.Err() == nil; next, more = s.advance() {
		chunks, err := s.check(next)
		if err != nil {
			s.Log.Debug("a stream that is read from many slots waits for its next read", "stream", next.stream, "err", err)
		}
		s.pause(linger/checksPerLinger + linger*core.Ms(chunks)/chunksPerLinger)
	}
}

func (s *Streams) advance() (next read, more bool) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.waiting = s.waiting[1:]
	if len(s.waiting) == 0 {
		return read{}, false
	}
	return s.waiting[0], true
}

func (s *Streams) pause(t core.Ms) { _ = retry.Sleep(s.Life, time.Duration(t)*time.Millisecond) }

// check ripens a batch on each chain of a stream, if that still lies in many slots. It returns how
// many chunks these batches have, which is at least the number of their streams.
func (s *Streams) check(r read) (chunks int64, _ error) {
	p, err := s.Plan(s.Life, r.stream, r.from, checkedRecords)
	slots := s.inSlots(p.Extents)
	if err != nil || len(slots) < s.Dials.SpreadSlots/rewritePart {
		return 0, err
	}
	chain := ""
	for _, x := range slices.Backward(slots) {
		if path.Dir(x.At[0].Key) == chain {
			continue
		}
		chain = path.Dir(x.At[0].Key)
		n, err := s.ripen(x.At[0].Key)
		if chunks += n; err != nil || chunks >= chunksPerLinger {
			return chunks, err
		}
	}
	return chunks, nil
}

// ripen ripens the batch of a slot if it waits for its age cap and is small, and returns its number of chunks.
func (s *Streams) ripen(slot string) (chunks int64, _ error) {
	row, err := s.markerOf(slot)
	marker, damaged := format.DecodeBatchMarker(row.Val)
	if err != nil || damaged != nil || !plan.WaitsForAgeCap(s.Dials, &marker, s.Now()) || !duty.Unripe(s.Now(), row) {
		return 0, cmp.Or(err, damaged)
	}
	var batch plan.Backlog
	batch.Add(s.Dials, row.Key, &marker, s.Now())
	if !plan.MayRipenForReader(s.Dials, batch.Chunks) {
		return 0, nil
	}
	_, err = s.Rows.Commit(s.Life, duty.Ripen(s.Now(), row).Txn...)
	return batch.Chunks, err
}

// markerOf returns the last batch marker that begins at a slot or before it. Scans only go forward,
// so it searches backward in steps.
func (s *Streams) markerOf(key string) (core.Row, error) {
	star, epoch, slot, err := keys.ParseSlot(key)
	shard, step := keys.ShardOfChain(star, epoch, s.Dials.Shards), s.Dials.ScanPage
	longest := uint64(max(s.Dials.BacklogSlots, s.Dials.SettleBatch))
	for end := slot + 1; err == nil && end > 0 && end+longest > slot; {
		from := end - min(end, uint64(step))
		var rows []core.Row
		rows, _, err = s.Rows.Scan(s.Life, keys.DueDenorm(shard, star, epoch, from), keys.DueDenorm(shard, star, epoch, end), step)
		if len(rows) > 0 {
			return rows[len(rows)-1], err
		}
		end = from
	}
	return core.Row{}, err
}
