package client

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"hash/crc32"

	"nova/internal/human"
	"nova/prod/s2"
)

// ErrDiverged ends a read whose stream was restored from a copy that lacks records which the read has passed. Other
// records get their sequence numbers, and the read would skip those.
var ErrDiverged = errors.New("the cluster was restored from an older copy")

// lastRecord identifies the record before a reader's position.
type lastRecord struct {
	s2.Position
	checksum *uint32 // of its body; nil: the reader has seen only the tail
}

func (l *lastRecord) matches(r *s2.SequencedRecord) bool {
	return r.Position == l.Position && (l.checksum == nil || *l.checksum == crc32.ChecksumIEEE(r.Body))
}

// remember notes the last record that a batch has, or that its tail describes.
func (r *reader) remember(b *s2.ReadBatch) {
	switch n := len(b.Records); {
	case n > 0:
		r.last = &lastRecord{b.Records[n-1].Position, new(crc32.ChecksumIEEE(b.Records[n-1].Body))}
	case b.Tail == nil || b.Tail.SeqNum == 0:
	case r.last == nil || r.last.SeqNum != b.Tail.SeqNum-1:
		r.last = &lastRecord{Position: s2.Position{SeqNum: b.Tail.SeqNum - 1, Timestamp: b.Tail.Timestamp}}
	}
}

// isRestored reports whether an answer's generation puts the reader's position in doubt.
func (r *reader) isRestored(generation string) bool {
	return r.last != nil && r.generation != "" && generation != "" && generation != r.generation
}

// checkPosition reads the last record again. Unless that differs, it adopts the generation and returns errAskAgain.
func (r *reader) checkPosition(ctx context.Context, generation string) error {
	ask := s2.Read{From: s2.FromSeqNum, Start: r.last.SeqNum, Count: new(uint64(1))}
	_, body, err := r.s.c.attempt(ctx, &request{
		method: "GET", path: r.s.path() + "/records", query: ask.Query(), basin: r.s.basin,
		fields: []string{"Accept", s2.Protobuf.ContentType(), "If-Match", cmp.Or(r.id, "*")}, want: success{media: s2.Protobuf},
	})
	var found s2.ReadBatch
	if err == nil {
		found, err = s2.DecodeReadBatch(body)
	}
	refusal, _ := errors.AsType[*s2.Error](err)
	isLost := refusal != nil && refusal.Lost != nil
	exists := len(found.Records) > 0 && found.Records[0].SeqNum == ask.Start
	switch {
	case errors.As(err, new(*s2.OutOfRange)), exists && !r.last.matches(&found.Records[0]):
		return fmt.Errorf("%w: record %d is no longer the one that this read has passed, and earlier ones may differ too: "+
			"read the stream again from before the time of the copy", ErrDiverged, ask.Start)
	case err != nil && !isLost:
		return err
	case !exists && r.s.c.warn != nil:
		r.s.c.warn(fmt.Sprintf("the cluster was restored, and record %d of %s is gone, so the read's position cannot be checked: "+
			"after the restore of an older copy, it may skip records", ask.Start, human.Quote(r.s.basin+"/"+r.s.name)))
	}
	r.generation = generation
	return errAskAgain
}
