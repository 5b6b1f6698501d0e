package host

import (
	"errors"
	"fmt"
	"time"

	"nova/internal/testkit/bodies"
	"nova/prod/s2"
)

// servedWithin is how long a small request may take while no fault is injected, whatever other
// clients do. A request to a store takes 2 to 8 ms.
const servedWithin = 500 * time.Millisecond

// probe is an ordinary client at a star: it appends a small record, reads it, asks for the tail, and
// follows the stream for the next record. It returns the first request that fails or exceeds the
// bound. The topic must have no age policy, and nobody may trim it.
func (u *user) probe(t *topic, at *node, within time.Duration) error {
	appendOne := func() error { return u.sendBatch(t, u.plainBatch(1, 100), at).err }
	var next uint64
	reader := u.as(u.credential)
	readOne := func(ask s2.Read, media s2.Media) error {
		ask.Count = new(uint64(1))
		d := reader.read(t, at, ask, media)
		if d.err != nil {
			return d.err
		}
		if len(d.records) == 0 {
			return errors.New("it has no record")
		}
		next = d.records[0].SeqNum + 1
		return nil
	}
	single, streamed := pick(u.rng, s2.JSON, s2.Protobuf), pick(u.rng, s2.Session, s2.Events, s2.Lines)
	for _, step := range []struct {
		what string
		do   func() error
	}{
		{"append", appendOne},
		{"read", func() error { return readOne(s2.Read{From: s2.FromTail, Start: 1}, single) }},
		{"tail", func() error { return u.tail(t, at).err }},
		{"follow", func() error {
			followed := make(chan error)
			go func() { followed <- readOne(s2.Read{From: s2.FromSeqNum, Start: next, Wait: new(patience)}, streamed) }()
			return errors.Join(appendOne(), <-followed)
		}},
	} {
		began := time.Now()
		err := step.do()
		if took := time.Since(began); err == nil && took > within {
			err = fmt.Errorf("it took %v, and may take %v", took, within)
		}
		if err != nil {
			return fmt.Errorf("an ordinary client's %s of stream %s at star %s is not served: %w", step.what, t.name, at.name, err)
		}
	}
	return nil
}

// plainBatch notes a batch without conditions or commands in the ledger. Its bodies do not compress.
func (u *user) plainBatch(records, bytesEach int) (b *sentBatch) {
	in := s2.AppendInput{Records: make([]s2.AppendRecord, records)}
	u.r.s.locked(func() {
		for i := range in.Records {
			in.Records[i].Body = []byte(bodies.NumberedText(uint64(len(u.r.told.batches)*s2.MaxBatchRecords+i), max(bytesEach, 1)))
		}
		b = u.r.told.sends(in, nil)
	})
	return b
}
