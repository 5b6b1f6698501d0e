package client

import (
	"cmp"
	"context"
	"crypto/rand"
	"encoding/binary"
	"errors"
	"fmt"
	"net/http"
	"strconv"

	"nova/prod/s2"
)

// newTag returns a tag for a batch; see s2.EpochHeader.
func newTag() uint64 {
	var b [8]byte
	_, _ = rand.Read(b[:]) // It never fails.
	return max(binary.BigEndian.Uint64(b[:]), 1)
}

// binding is where a batch that expects no number may be appended. The zero value is anywhere.
type binding struct {
	stream string // its id
	epoch  uint64
}

// streamEnd is where a stream ends, and where it takes appends.
type streamEnd struct {
	binding
	hasEpoch bool // the server has named one, which may be 0
	tail     uint64
}

// taggedRead returns the request for a single batch with tags, of the stream with an id, or of any.
func (s *Stream) taggedRead(id string, ask s2.Read) *request {
	ask.Tags = true
	return &request{
		method: "GET", path: s.path() + "/records", query: ask.Query(), basin: s.basin, noKey: s.noKey,
		fields: []string{"Accept", s2.Protobuf.ContentType(), "If-Match", cmp.Or(id, "*")}, want: success{media: s2.Protobuf},
	}
}

// askEnd makes one attempt to read at the tail. The refusal names the tail, and needs no other permission than the search.
func (s *Stream) askEnd(ctx context.Context, id string) (end streamEnd, err error) {
	r := s.taggedRead(id, s2.Read{From: s2.FromTail, Count: new(uint64(1))})
	r.onHeader = func(h http.Header) {
		epoch, err := strconv.ParseUint(h.Get(s2.EpochHeader), 10, 64)
		end.binding, end.hasEpoch = binding{h.Get("Nova-Stream-Id"), epoch}, err == nil
	}
	_, _, err = s.c.attempt(ctx, r)
	out, ok := errors.AsType[*s2.OutOfRange](err)
	if !ok {
		return streamEnd{}, cmp.Or(err, errNoTail)
	}
	end.tail = out.Tail.SeqNum
	return end, nil
}

var errNoTail = errors.New("the answer to a read at the tail does not name the tail")

// awaitEnd repeats askEnd for as long as the client's patience lasts.
func (s *Stream) awaitEnd(ctx context.Context, id string) (streamEnd, error) {
	for a := (attempts{c: s.c}); ; {
		end, err := s.askEnd(ctx, id)
		if err == nil {
			return end, nil
		}
		if err = a.again(ctx, err); err != nil {
			return end, err
		}
	}
}

// search looks for a batch by its tag.
type search struct {
	s      *Stream
	stream string // its id; "": any
	batch  *s2.AppendInput
	next   uint64 // the records below it have been read, or were trimmed

	found        bool
	first, end   s2.Position // if found, as in an s2.AppendAck
	trimmed      bool        // some records could no longer be read
	untaggedTwin bool        // some record without a tag equals the batch's first
}

// upTo goes on until it has found the batch, or has passed all batches that begin below a number, or the tail.
func (x *search) upTo(ctx context.Context, to uint64) error {
	for a := (attempts{c: x.s.c}); ; {
		if x.found {
			to = x.first.SeqNum + uint64(len(x.batch.Records))
		}
		if x.next >= to {
			break
		}
		err := x.readPage(ctx, to)
		out, atTail := errors.AsType[*s2.OutOfRange](err)
		if atTail && out.Tail.SeqNum == x.next {
			break
		}
		if err == nil {
			a = attempts{c: x.s.c}
		} else if err = a.again(ctx, err); err != nil {
			return fmt.Errorf("look for a batch in stream %s/%s: %w", x.s.basin, x.s.name, err)
		}
	}
	if x.found && x.end.SeqNum != to {
		return errTrimmed
	}
	return nil
}

// readPage reads some of the records below a number.
func (x *search) readPage(ctx context.Context, to uint64) error {
	_, body, err := x.s.c.attempt(ctx, x.s.taggedRead(x.stream, s2.Read{From: s2.FromSeqNum, Start: x.next, Count: new(to - x.next)}))
	if err != nil {
		return err
	}
	page, err := s2.DecodeReadBatch(body)
	switch {
	case err != nil:
		return fmt.Errorf("%w: %s", errCutOff, err.Error()) // Its code would end the attempts.
	case len(page.Records) > 0:
		x.take(&page)
	case page.Tail != nil && page.Tail.SeqNum > x.next:
		x.next, x.trimmed = page.Tail.SeqNum, true
	default:
		return errCutOff
	}
	return nil
}

func (x *search) take(page *s2.ReadBatch) {
	for _, r := range page.Records {
		tag := page.Tags[r.SeqNum]
		x.trimmed = x.trimmed || r.SeqNum != x.next
		x.untaggedTwin = x.untaggedTwin || (tag == 0 && sameRecord(&r.Record, &x.batch.Records[0].Record))
		x.next = r.SeqNum + 1
		if tag == x.batch.Tag {
			x.found, x.first = true, r.Position
		}
		if x.found && x.next == x.first.SeqNum+uint64(len(x.batch.Records)) {
			x.end = s2.Position{SeqNum: x.next, Timestamp: r.Timestamp}
			return
		}
	}
}
