package s2

import "google.golang.org/protobuf/encoding/protowire"

// EpochHeader is Nova's own. With tags and epochs, a producer that has lost an acknowledgement can find out whether its
// batch is in the stream, even if other producers append equal records.
//
// The producer gives each batch a random AppendInput.Tag. The server stores it, and compares nothing. A read with
// Read.Tags, which must ask for a single batch in protobuf, returns the tags.
//
// If its tag is absent, the batch may still be on its way. One with a match_seq_num can no longer be appended once that
// number is taken. For other batches, the answer to such a read has this header, even if its status is 416. It has the
// epoch in which the stream now takes appends, or 0 if there is none. A batch with that AppendInput.Epoch is refused
// as a SeqNumMismatch in every other epoch, and a stream never returns to one. So once the header has changed, each
// read that begins later has all of those batches that will ever be in the stream.
const EpochHeader = "Nova-Epoch"

// The numbers of Nova's own fields are far above those of S2's schema. Other servers and clients ignore them.
const (
	tagField   = 1000 // of AppendInput, a number; of ReadBatch, a repeated message of a sequence number and a tag
	epochField = 1001 // of AppendInput
)

var (
	twoNumbers = []protowire.Type{wireNumber, wireNumber}
	oneMessage = []protowire.Type{wireBytes}
)

func (in *AppendInput) appendOwnFields(dst []byte) []byte {
	if in.Tag != 0 {
		dst = appendNumber(dst, tagField, in.Tag)
	}
	if in.Epoch != 0 {
		dst = appendNumber(dst, epochField, in.Epoch)
	}
	return dst
}

func (in *AppendInput) decodeOwnFields(message []byte) error {
	return decodeFieldsFrom(tagField, message, twoNumbers, func(field int, n uint64, _ []byte) error {
		if field == tagField {
			in.Tag = n
		} else {
			in.Epoch = n
		}
		return nil
	})
}

// appendTags must precede the records. A message that is cut off between two fields is still valid, and must not
// show a record without its tag.
func (b *RawBatch) appendTags(dst []byte) []byte {
	for i := range b.Records {
		if r := &b.Records[i]; r.Tag != 0 {
			dst = appendLength(dst, tagField, numberSize(r.SeqNum)+numberSize(r.Tag))
			dst = appendNumber(appendNumber(dst, 1, r.SeqNum), 2, r.Tag)
		}
	}
	return dst
}

func (b *ReadBatch) decodeTags(message []byte) error {
	return decodeFieldsFrom(tagField, message, oneMessage, func(_ int, _ uint64, entry []byte) error {
		var numbers [2]uint64
		err := decodeFields(entry, twoNumbers, func(field int, n uint64, _ []byte) error {
			numbers[field-1] = n
			return nil
		})
		if b.Tags == nil {
			b.Tags = map[uint64]uint64{}
		}
		b.Tags[numbers[0]] = numbers[1]
		return err
	})
}
