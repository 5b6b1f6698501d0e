package migrate

import (
	"context"
	"crypto/sha256"
	"encoding/binary"
	"errors"
	"fmt"

	"nova/cmd/internal/format0/stored"
	"nova/core"
	"nova/core/keys"
	"nova/prod/star"
	"nova/prod/star/records"
)

var errBadCopy = errors.New("its copy does not read back, and is made again by the next run")

// verifyStream compares a stream with its copy, and discards a copy that differs.
func (m *migration) verifyStream(ctx context.Context, s *stored.Stream) error {
	id := m.plan.Base + s.ID
	err := m.compare(ctx, s, id)
	if !errors.Is(err, errBadCopy) {
		return err
	}
	return errors.Join(err, m.discard(ctx, s, id))
}

// discard deletes a copy. The rows go first, under the lock: a run that has lost the lock must not
// delete objects. Nor must a run whose etcd a copy has replaced, since both have the same objects.
// Rewriting the descriptor makes the first commit a logged change, which fails in that case.
func (m *migration) discard(ctx context.Context, s *stored.Stream, id uint64) error {
	d := descriptor(s)
	if err := m.commit(ctx, core.Put(keys.Stream(id), d.Encode())); err != nil {
		return err
	}
	if err := m.commit(ctx, append(deleteRecordRows(id), core.Del(keys.Stream(id)))...); err != nil {
		return err
	}
	return deleteUnder(ctx, m.buckets, m.buckets.Home(core.Standard), keys.StreamPrefix(d.Bucket, id))
}

// compare checks the copy's bounds and policy, and each run of records between lost ranges.
func (m *migration) compare(ctx context.Context, s *stored.Stream, id uint64) error {
	info, err := m.session.Info(ctx, id)
	if err != nil {
		return err
	}
	if info.First != s.First || info.End != s.End || info.Stream.MaxAge != s.MaxAge || info.Stream.Class != s.Class {
		return fmt.Errorf("%w: its bounds or its policy differ", errBadCopy)
	}
	if s.First >= s.End {
		return nil
	}
	c := comparison{next: s.First, read: func(from, limit uint64, f func(*records.Record) error) (uint64, error) {
		return m.session.Read(ctx, id, from, limit, f)
	}}
	if err := m.old.Read(ctx, s, s.First, 0, c.add); err != nil {
		return err
	}
	return c.flush()
}

// comparedAtOnce is about how many digests a comparison holds.
const comparedAtOnce = 1 << 16

// comparison checks a copy in one pass over the original, also if records expire meanwhile.
type comparison struct {
	read func(from, limit uint64, f func(*records.Record) error) (uint64, error) // of the copy
	next uint64
	want [][sha256.Size]byte // of the original's records from next on
}

func (c *comparison) add(r stored.Range) error {
	for i, record := range r.Records {
		c.want = append(c.want, digest(r.First+uint64(i), uint64(record.Time), []byte(record.Data)))
	}
	if r.Records == nil { // They are lost.
		err := c.flush()
		c.next = r.End
		return err
	}
	if len(c.want) < comparedAtOnce {
		return nil
	}
	return c.flush()
}

func (c *comparison) flush() error {
	for len(c.want) > 0 {
		_, err := c.read(c.next, uint64(len(c.want)), func(r *records.Record) error {
			if digest(r.SeqNum, r.Timestamp, r.Body) != c.want[0] {
				return fmt.Errorf("record %d differs", c.next)
			}
			c.pass(1)
			return nil
		})
		switch expired, ok := errors.AsType[*star.Trimmed](err); {
		case ok && expired.First > c.next: // No read returns what is before.
			c.pass(min(expired.First-c.next, uint64(len(c.want))))
		case err != nil:
			return fmt.Errorf("%w: %w", errBadCopy, err)
		case len(c.want) > 0:
			return fmt.Errorf("%w: record %d is missing", errBadCopy, c.next)
		}
	}
	return nil
}

func (c *comparison) pass(records uint64) {
	c.next += records
	c.want = c.want[records:]
}

func digest(seq, time uint64, data []byte) [sha256.Size]byte {
	put := binary.BigEndian.AppendUint64
	return sha256.Sum256(append(put(put(make([]byte, 0, 16+len(data)), seq), time), data...))
}
