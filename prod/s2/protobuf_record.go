package s2

import "google.golang.org/protobuf/encoding/protowire"

var headerFields = []protowire.Type{wireBytes, wireBytes}

func (h *Header) decodeProto(message []byte) error {
	return decodeFields(message, headerFields, func(field int, _ uint64, b []byte) error {
		switch field {
		case 1:
			h.Name = b
		case 2:
			h.Value = b
		}
		return nil
	})
}

func (h *Header) protoSize() int {
	size := 0
	if len(h.Name) > 0 {
		size += bytesSize(len(h.Name))
	}
	if len(h.Value) > 0 {
		size += bytesSize(len(h.Value))
	}
	return size
}

func (h *Header) appendProto(dst []byte) []byte {
	if len(h.Name) > 0 {
		dst = appendBytes(dst, 1, h.Name)
	}
	if len(h.Value) > 0 {
		dst = appendBytes(dst, 2, h.Value)
	}
	return dst
}

// makeHeaders makes room for the headers of a record's message, which are fields of
// the given number.
func (r *Record) makeHeaders(message []byte, field protowire.Number) error {
	n := countFields(message, field)
	if n > MaxBatchSize/3 {
		return Errorf(CodeInvalid, "a record has %d headers: with a name each they are metered at more than %d bytes, which is all that is allowed", n, MaxBatchSize)
	}
	if n > 0 {
		r.Headers = make([]Header, 0, n)
	}
	return nil
}

func (r *Record) decodeHeader(message []byte) error {
	r.Headers = append(r.Headers, Header{})
	return r.Headers[len(r.Headers)-1].decodeProto(message)
}

// protoSize is the size of a record's headers and body in a message.
func (r *Record) protoSize() int {
	size := 0
	for i := range r.Headers {
		size += bytesSize(r.Headers[i].protoSize())
	}
	if len(r.Body) > 0 {
		size += bytesSize(len(r.Body))
	}
	return size
}

var appendRecordFields = []protowire.Type{wireNumber, wireBytes, wireBytes}

func (r *AppendRecord) decodeProto(message []byte) error {
	if err := r.makeHeaders(message, 2); err != nil {
		return err
	}
	return decodeFields(message, appendRecordFields, func(field int, n uint64, b []byte) error {
		switch field {
		case 1:
			r.Timestamp = new(n)
		case 2:
			return r.decodeHeader(b)
		case 3:
			r.Body = b
		}
		return nil
	})
}

func (r *AppendRecord) protoSize() int {
	size := r.Record.protoSize()
	if r.Timestamp != nil {
		size += numberSize(*r.Timestamp)
	}
	return size
}

func (r *AppendRecord) appendProto(dst []byte) []byte {
	if r.Timestamp != nil {
		dst = appendNumber(dst, 1, *r.Timestamp)
	}
	for i := range r.Headers {
		h := &r.Headers[i]
		dst = h.appendProto(appendLength(dst, 2, h.protoSize()))
	}
	if len(r.Body) > 0 {
		dst = appendBytes(dst, 3, r.Body)
	}
	return dst
}

var sequencedRecordFields = []protowire.Type{wireNumber, wireNumber, wireBytes, wireBytes}

func (r *SequencedRecord) decodeProto(message []byte) error {
	if err := r.makeHeaders(message, 3); err != nil {
		return err
	}
	return decodeFields(message, sequencedRecordFields, func(field int, n uint64, b []byte) error {
		switch field {
		case 1:
			r.SeqNum = n
		case 2:
			r.Timestamp = n
		case 3:
			return r.decodeHeader(b)
		case 4:
			r.Body = b
		}
		return nil
	})
}

func (r *RawRecord) protoSize() int {
	size := r.Position.protoSize() + int(r.Headers.proto)
	if len(r.Body) > 0 {
		size += bytesSize(len(r.Body))
	}
	return size
}

func (r *RawRecord) appendProto(dst []byte) []byte {
	dst = r.Position.appendProto(dst)
	for h := range r.Headers.all() {
		dst = h.appendProto(appendLength(dst, 3, h.protoSize()))
	}
	if len(r.Body) > 0 {
		dst = appendBytes(dst, 4, r.Body)
	}
	return dst
}
