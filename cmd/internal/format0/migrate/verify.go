package migrate

import (
	"bytes"
	"context"
	"crypto/sha256"
	"encoding/binary"
	"errors"
	"fmt"
	"hash"

	"nova/cmd/internal/format0/stored"
	"nova/core"
	"nova/core/keys"
	"nova/prod/daemon"
)

var errBadCopy = errors.New("its copy does not read back, and is made again by the next run")

// verifyStream compares a stream with its copy, and discards a copy that differs.
func (m *migration) verifyStream(ctx context.Context, s *stored.Stream) error {
	id := m.plan.Base + s.ID
	err := m.compare(ctx, s, id)
	if !errors.Is(err, errBadCopy) {
		return err
	}
	// The rows go first, under the lock: a run that has lost the lock must not delete objects.
	failed := m.commit(ctx, append(deleteRecordRows(id), core.Del(keys.Stream(id)))...)
	if failed == nil {
		failed = deleteUnder(ctx, m.buckets, m.buckets.Home(core.Standard), keys.StreamPrefix(descriptor(s).Bucket, id))
	}
	return errors.Join(err, failed)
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
	for from := s.First; from < s.End; {
		err := m.compareFrom(ctx, s, id, from)
		expired, ok := errors.AsType[*daemon.Trimmed](err)
		if !ok {
			return err
		}
		from = expired.First // No read returns what is before.
	}
	return nil
}

func (m *migration) compareFrom(ctx context.Context, s *stored.Stream, id, from uint64) error {
	want := sha256.New()
	if err := m.old.Read(ctx, s, from, 0, func(r stored.Range) (err error) {
		for i, record := range r.Records {
			digest(want, r.First+uint64(i), uint64(record.Time), []byte(record.Data))
		}
		if r.Records == nil {
			err = m.compareRecords(ctx, id, from, r.First, want)
			from, want = r.End, sha256.New()
		}
		return err
	}); err != nil {
		return err
	}
	return m.compareRecords(ctx, id, from, s.End, want)
}

func (m *migration) compareRecords(ctx context.Context, id, from, end uint64, want hash.Hash) error {
	if from == end {
		return nil
	}
	got := sha256.New()
	_, err := m.session.Read(ctx, id, from, end-from, func(r *daemon.Record) error {
		digest(got, r.SeqNum, r.Timestamp, r.Body)
		return nil
	})
	switch {
	case err != nil:
		return fmt.Errorf("%w: %w", errBadCopy, err)
	case !bytes.Equal(got.Sum(nil), want.Sum(nil)):
		return fmt.Errorf("%w: records between %d and %d differ", errBadCopy, from, end)
	}
	return nil
}

func digest(h hash.Hash, seq, time uint64, data []byte) {
	put := binary.BigEndian.AppendUint64
	h.Write(put(put(put(make([]byte, 0, 24), seq), time), uint64(len(data))))
	h.Write(data)
}
