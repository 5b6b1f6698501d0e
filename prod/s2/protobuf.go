package s2

import (
	"fmt"

	"google.golang.org/protobuf/encoding/protowire"
)

// The messages of S2's protobuf schema, s2.v1, are written by hand: StreamPosition
// (Position), Header, AppendRecord, AppendInput, AppendAck, SequencedRecord and
// ReadBatch. A number or bytes that are empty are left out, unless the schema
// declares the field optional.

const (
	wireNumber = protowire.VarintType
	wireBytes  = protowire.BytesType
)

// decodeFields calls f for each field of a message, in order. types are the wire
// types of the fields from number 1 on. A known field of another type is refused:
// its sender meant something by it. Unknown fields are passed over, as is usual in
// protobuf.
func decodeFields(message []byte, types []protowire.Type, f func(field int, n uint64, b []byte) error) error {
	return decodeFieldsFrom(1, message, types, f)
}

// decodeFieldsFrom is decodeFields for the fields from another number on.
func decodeFieldsFrom(first protowire.Number, message []byte, types []protowire.Type, f func(field int, n uint64, b []byte) error) error {
	for len(message) > 0 {
		field, typ, size := protowire.ConsumeTag(message)
		if size < 0 {
			return protowire.ParseError(size)
		}
		message = message[size:]
		known := field >= first && int(field-first) < len(types)
		if known && typ != types[field-first] {
			return fmt.Errorf("field %d has wire type %d, not %d", field, typ, types[field-first])
		}
		var n uint64
		var b []byte
		switch typ {
		case wireNumber:
			n, size = protowire.ConsumeVarint(message)
		case wireBytes:
			b, size = protowire.ConsumeBytes(message)
		default:
			size = protowire.ConsumeFieldValue(field, typ, message)
		}
		if size < 0 {
			return protowire.ParseError(size)
		}
		message = message[size:]
		if known {
			if err := f(int(field), n, b); err != nil {
				return err
			}
		}
	}
	return nil
}

// countFields counts the fields of a number that decodeFields would find, so that a
// slice for them has its size at once.
func countFields(message []byte, field protowire.Number) int {
	count := 0
	for len(message) > 0 {
		number, typ, tag := protowire.ConsumeTag(message)
		if tag < 0 {
			break
		}
		value := protowire.ConsumeFieldValue(number, typ, message[tag:])
		if value < 0 {
			break
		}
		if number == field {
			count++
		}
		message = message[tag+value:]
	}
	return count
}

func appendNumber(dst []byte, field protowire.Number, n uint64) []byte {
	return protowire.AppendVarint(protowire.AppendTag(dst, field, wireNumber), n)
}

func appendBytes(dst []byte, field protowire.Number, b []byte) []byte {
	return append(appendLength(dst, field, len(b)), b...)
}

// appendLength begins a field of so many bytes: the caller appends them.
func appendLength(dst []byte, field protowire.Number, length int) []byte {
	return protowire.AppendVarint(protowire.AppendTag(dst, field, wireBytes), uint64(length))
}

// The tag of each field in the schema takes one byte.

func numberSize(n uint64) int { return 1 + protowire.SizeVarint(n) }

func bytesSize(length int) int { return 1 + protowire.SizeBytes(length) }

var positionFields = []protowire.Type{wireNumber, wireNumber}

func (p *Position) decodeProto(message []byte) error {
	return decodeFields(message, positionFields, func(field int, n uint64, _ []byte) error {
		switch field {
		case 1:
			p.SeqNum = n
		case 2:
			p.Timestamp = n
		}
		return nil
	})
}

func (p Position) protoSize() int {
	size := 0
	if p.SeqNum != 0 {
		size += numberSize(p.SeqNum)
	}
	if p.Timestamp != 0 {
		size += numberSize(p.Timestamp)
	}
	return size
}

func (p Position) appendProto(dst []byte) []byte {
	if p.SeqNum != 0 {
		dst = appendNumber(dst, 1, p.SeqNum)
	}
	if p.Timestamp != 0 {
		dst = appendNumber(dst, 2, p.Timestamp)
	}
	return dst
}
