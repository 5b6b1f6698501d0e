package s2

import (
	"errors"
	"unicode/utf8"

	"google.golang.org/protobuf/encoding/protowire"
)

var appendInputFields = []protowire.Type{wireBytes, wireNumber, wireBytes}

func (in *AppendInput) decodeProto(message []byte) error {
	n := countFields(message, 1)
	if n > MaxBatchRecords {
		return Errorf(CodeInvalid, "%v", errTooManyRecords)
	}
	in.Records = make([]AppendRecord, 0, n)
	if err := in.decodeOwnFields(message); err != nil {
		return err
	}
	return decodeFields(message, appendInputFields, func(field int, n uint64, b []byte) error {
		switch field {
		case 1:
			in.Records = append(in.Records, AppendRecord{})
			return in.Records[len(in.Records)-1].decodeProto(b)
		case 2:
			in.MatchSeqNum = new(n)
		case 3:
			if !utf8.Valid(b) {
				return errors.New("the fencing token is not UTF-8")
			}
			in.FencingToken = new(string(b))
		}
		return nil
	})
}

// EncodeProto returns the batch as a protobuf message.
func (in *AppendInput) EncodeProto() []byte {
	const most = 88 // bytes of the conditions and the tag
	size := most
	for i := range in.Records {
		size += bytesSize(in.Records[i].protoSize())
	}
	dst := make([]byte, 0, size)
	for i := range in.Records {
		r := &in.Records[i]
		dst = r.appendProto(appendLength(dst, 1, r.protoSize()))
	}
	if in.MatchSeqNum != nil {
		dst = appendNumber(dst, 2, *in.MatchSeqNum)
	}
	if in.FencingToken != nil {
		dst = appendBytes(dst, 3, []byte(*in.FencingToken))
	}
	return in.appendOwnFields(dst)
}

var appendAckFields = []protowire.Type{wireBytes, wireBytes, wireBytes}

// DecodeAppendAck decodes the protobuf message that answers an append.
func DecodeAppendAck(message []byte) (AppendAck, error) {
	var ack AppendAck
	positions := []*Position{&ack.Start, &ack.End, &ack.Tail}
	err := decodeFields(message, appendAckFields, func(field int, _ uint64, b []byte) error {
		return positions[field-1].decodeProto(b)
	})
	return ack, protoError("an acknowledgement", err)
}

func (a *AppendAck) encodeProto() []byte {
	dst := make([]byte, 0, 3*bytesSize(a.Tail.protoSize()))
	for i, p := range []Position{a.Start, a.End, a.Tail} {
		dst = p.appendProto(appendLength(dst, protowire.Number(i+1), p.protoSize()))
	}
	return dst
}

var readBatchFields = []protowire.Type{wireBytes, wireBytes}

// DecodeReadBatch decodes the protobuf message that answers a read. The records
// share the message's memory.
func DecodeReadBatch(message []byte) (ReadBatch, error) {
	var batch ReadBatch
	if n := countFields(message, 1); n > 0 {
		batch.Records = make([]SequencedRecord, 0, n)
	}
	err := decodeFields(message, readBatchFields, func(field int, _ uint64, b []byte) error {
		if field == 1 {
			batch.Records = append(batch.Records, SequencedRecord{})
			return batch.Records[len(batch.Records)-1].decodeProto(b)
		}
		if batch.Tail == nil {
			batch.Tail = new(Position)
		}
		return batch.Tail.decodeProto(b)
	})
	if err == nil {
		err = batch.decodeTags(message)
	}
	return batch, protoError("a batch of records", err)
}

func (b *RawBatch) protoSize() int {
	size := 0
	for i := range b.Records {
		size += bytesSize(b.Records[i].protoSize())
	}
	if b.Tail != nil {
		size += bytesSize(b.Tail.protoSize())
	}
	return size
}

func (b *RawBatch) appendProto(dst []byte) []byte {
	dst = b.appendTags(dst)
	for i := range b.Records {
		r := &b.Records[i]
		dst = r.appendProto(appendLength(dst, 1, r.protoSize()))
	}
	if b.Tail != nil {
		dst = b.Tail.appendProto(appendLength(dst, 2, b.Tail.protoSize()))
	}
	return dst
}

// protoError is the error of a message that does not decode as what it should be.
// An error that has a code already keeps it.
func protoError(what string, err error) error {
	var coded *Error
	if err == nil || errors.As(err, &coded) {
		return err
	}
	return Errorf(CodeBadProto, "the body is not the protobuf message of %s: %v", what, err)
}
