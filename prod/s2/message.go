package s2

import (
	"errors"
	"fmt"
)

// What a batch may hold, on its way in and out.
const (
	MaxBatchRecords = 1000
	MaxBatchSize    = 1 << 20 // metered
)

// AppendInput is a batch of records that is appended whole or not at all.
type AppendInput struct {
	Records      []AppendRecord
	MatchSeqNum  *uint64 // what the first record's sequence number must be; nil: any
	FencingToken *string // what the stream's fencing token must be; nil: any
	Skip         uint32  // see SkipHeader, which carries it

	// Only Nova knows these, and only in protobuf: see EpochHeader.
	Tag   uint64 // is stored with the batch, so that its sender can recognise it; 0: none
	Epoch uint64 // the only one in which the batch may be appended; 0: any
}

// AppendAck says where a batch stands.
type AppendAck struct {
	Start Position `json:"start"` // of the first record
	End   Position `json:"end"`   // the sequence number after the last record, and the last record's timestamp
	Tail  Position `json:"tail"`  // the same of the whole stream, which may be further
}

// ReadBatch is consecutive records of a stream, in answer to a read. In a session
// a batch without records is a heartbeat.
type ReadBatch struct {
	Records []SequencedRecord
	Tail    *Position // where the stream ends, when the read has come so far
	// Tags has AppendInput.Tag by the sequence number of each batch's first record, if the read has asked for that.
	Tags map[uint64]uint64
}

// Tail answers the question where a stream ends.
type Tail struct {
	Tail Position `json:"tail"`
}

// Check says why a batch cannot be appended to any stream. DecodeAppendInput has
// checked already.
func (in *AppendInput) Check() error {
	if err := in.check(); err != nil {
		return Errorf(CodeInvalid, "%v", err)
	}
	return nil
}

var errTooManyRecords = fmt.Errorf("the batch has more than %d records: send several batches", MaxBatchRecords)

func (in *AppendInput) check() error {
	switch n := len(in.Records); {
	case n == 0:
		return errors.New("the batch has no records: send at least one")
	case n > MaxBatchRecords:
		return errTooManyRecords
	}
	size := 0
	for i := range in.Records {
		r := &in.Records[i]
		if err := r.check(); err != nil {
			return fmt.Errorf("record %d: %w", i, err)
		}
		size += r.MeteredSize()
	}
	if size > MaxBatchSize {
		return fmt.Errorf("the batch has %d metered bytes: %d are allowed, so send several batches", size, MaxBatchSize)
	}
	if in.FencingToken != nil {
		return checkFencingToken(*in.FencingToken)
	}
	return nil
}
