package migrate

import (
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"time"

	"nova/core"
	"nova/core/format"
	"nova/core/keys"
	"nova/internal/format0"
	"nova/prod/cluster"
)

// The rows of a migration. Both go in its last transaction.
const (
	planKey = "format0/plan"
	LockKey = "format0/lock" // leased
)

// plan is what all runs of one migration agree on.
type plan struct {
	Base     uint64  // the copy of stream id has the id Base+id
	Last     uint64  // the highest id of format 0
	Epoch    uint64  // in the keys of the copies; no chain has it
	Began    core.Ms // when the copies' retention markers are ripe
	Verified bool    // the copies are complete, and format 0 may be partly deleted
	Shared   bool    // the buckets may hold another cluster of format 0: no object is deleted
}

const planLayout = "base %d last %d epoch %d began %d verified %t shared %t"

func (p plan) put() core.Write {
	return core.Put(planKey, fmt.Sprintf(planLayout, p.Base, p.Last, p.Epoch, p.Began, p.Verified, p.Shared))
}

// takeLock keeps other runs out. It waits for the lease of a run that was killed.
func (m *migration) takeLock(ctx context.Context) error {
	holder := rand.Text()
	deadline := time.Now().Add(3 * time.Duration(m.cluster.Dials.SessionTTL) * time.Millisecond)
	for ; time.Now().Before(deadline); m.session.Pause(ctx) {
		if _, err := m.session.Commit(ctx, core.IfMissing(LockKey), core.PutLeased(LockKey, holder)); err != nil {
			return err
		}
		if row, err := m.rows.Get(ctx, LockKey); err != nil || row.Val == holder {
			m.lock = row.Version
			return err
		}
	}
	return errors.New("another nova upgrade is running: wait for it")
}

// loadPlan reads the plan, or makes it and reserves its ids and its epoch.
func (m *migration) loadPlan(ctx context.Context) error {
	p := &m.plan
	row, err := m.rows.Get(ctx, planKey)
	if err != nil {
		return err
	}
	if row.Rev != 0 {
		if _, err := fmt.Sscanf(row.Val, planLayout, &p.Base, &p.Last, &p.Epoch, &p.Began, &p.Verified, &p.Shared); err != nil {
			return fmt.Errorf("row %s: %w", planKey, err)
		}
		return nil
	}
	if p.Last, err = m.rows.Number(ctx, format0.CounterKey); err != nil {
		return err
	}
	if p.Last == 0 {
		return errors.New("another nova upgrade has migrated the cluster meanwhile")
	}
	if p.Epoch, err = m.rows.Number(ctx, keys.CounterEpoch); err != nil {
		return err
	}
	p.Base, p.Epoch, p.Began = p.Last, p.Epoch+1, cluster.WallClock()
	from, end := keys.StreamCountersRange()
	if err := m.rows.Each(ctx, from, end, func(row core.Row) error {
		id, err := format.DecodeNumber(row.Val)
		p.Base = max(p.Base, id)
		return err
	}); err != nil {
		return err
	}
	writes := []core.Write{p.put(), core.Put(keys.CounterEpoch, format.EncodeNumber(p.Epoch))}
	for i := range min(keys.StreamCounters, p.Base+p.Last) {
		id := p.Base + p.Last - i
		writes = append(writes, core.Put(keys.StreamCounter(id), format.EncodeNumber(id)))
	}
	return m.commit(ctx, writes...)
}

// finish lets processes start.
func (m *migration) finish(ctx context.Context) error {
	return m.commit(ctx, core.Del(format0.CounterKey), core.Del(planKey), core.Del(LockKey))
}
