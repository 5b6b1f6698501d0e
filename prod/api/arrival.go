package api

import (
	"bytes"
	"cmp"
	"errors"
	"io"
	"net/http"
	"slices"
	"sync"

	"nova/prod/budget"
	"nova/prod/s2"
)

// A batch takes memory in two stages. While it arrives, at its client's speed, it holds the bytes
// that have come, of the pool Bodies. Once it is whole, it holds what decoding takes, of the pool
// Requests. So nothing in Requests waits for a client.

const (
	// firstPiece is how many bytes of a batch count as a buffer of its connection, and need no loan.
	firstPiece = 4 << 10
	pieceSize  = 16 << 10
	// shortFrame is the longest frame of a session that may also be decoded within firstPiece.
	shortFrame = 1536

	// Decoding a batch takes batchSize, and bodyCost times its length, unless it has many headers.
	batchSize, bodyCost = 16 << 10, 3
	// A decoded record takes so much beside its headers and its body.
	recordSize = 128
)

var pieces = sync.Pool{New: func() any { return new([pieceSize]byte) }}

// arrival is bytes that have come from a client, and the error that has ended them.
type arrival struct {
	pieces [][]byte
	offset int // in the first piece
	err    error
}

func (a *arrival) Read(p []byte) (int, error) {
	if len(a.pieces) == 0 {
		return 0, cmp.Or(a.err, io.EOF)
	}
	piece := a.pieces[0]
	n := copy(p, piece[a.offset:])
	a.offset += n
	if a.offset == len(piece) {
		a.pieces[0] = nil
		a.pieces, a.offset = a.pieces[1:], 0
		if cap(piece) == pieceSize {
			pieces.Put((*[pieceSize]byte)(piece[:pieceSize]))
		}
	}
	return n, nil
}

// fill adds one piece, and returns its length.
func (a *arrival) fill(from io.Reader, piece []byte) int64 {
	filled := 0
	for filled < len(piece) && a.err == nil {
		var n int
		n, a.err = from.Read(piece[filled:])
		filled += n
	}
	a.pieces = append(a.pieces, piece[:filled])
	return int64(filled)
}

// await takes at most so many bytes, and then waits for the memory to unpack and decode them.
// It returns only errors of the waits. One of the reader follows the bytes in the result.
func (s *sender) await(from io.Reader, most, unpacking int64, e s2.Encoding) (_ *arrival, err error) {
	a := &arrival{}
	size := a.fill(from, make([]byte, min(most, firstPiece)))
	for a.err == nil && size < most {
		n := min(most-size, pieceSize)
		if err := s.charge(size+n, most); err != nil {
			return nil, err
		}
		size += a.fill(from, pieces.Get().(*[pieceSize]byte)[:n])
	}
	budget.AwaitsStore(s.ctx, true)
	need := batchSize + bodyCost*size + unpacking
	if unpacking == 0 {
		need = decodingSize(a.join(), e)
	}
	s.decoding, err = s.requests.BorrowSmall(s.ctx, need)
	s.arriving.Return()
	s.arriving = nil
	return a, refusedFor("memory for appends", err)
}

// decodingSize is the memory that an unpacked batch takes while it is decoded.
func decodingSize(body []byte, e s2.Encoding) int64 {
	return int64(batchSize + max(bodyCost*len(body), 2*len(body)+s2.DecodingSize(body, e)))
}

// awaitUnpacked waits for the memory to decode a batch that has come compressed.
func (s *sender) awaitUnpacked(body []byte, e s2.Encoding) error {
	return refusedFor("memory for appends", s.decoding.Extend(s.ctx, decodingSize(body, e)))
}

// charge raises the memory of what is arriving to n bytes. In a crowded pool it waits for the most
// that can come, so that half-received bodies cannot wait for each other.
func (s *sender) charge(n, most int64) error {
	if s.arriving == nil {
		s.arriving = s.bodies.NewReservation(s.ctx)
	}
	if s.arriving.TryExtend(n) {
		return nil
	}
	limit, resumed := s.windows.pause(s.address, most-s.arriving.Bytes())
	defer resumed()
	return refusedFor("memory for uploads", s.arriving.Extend(budget.Within(s.ctx, limit), most))
}

// room waits for the memory of a batch that grows as it is unpacked. It is an s2.Room.
func (s *sender) room(bytes int) error {
	return refusedFor("memory for appends", s.decoding.Extend(s.ctx, bodyCost*int64(bytes)))
}

// readBody returns the unpacked body of a single batch.
func (s *sender) readBody(r *http.Request, e s2.Encoding) ([]byte, error) {
	most := int64(e.MaxBody()) + s2.SmallBody // Compression can add a little.
	if r.ContentLength >= 0 {
		most = min(most, r.ContentLength+1) // The read must meet the end of the body.
	}
	body, err := s.await(s, most, unpackingSize(r), e)
	if err != nil {
		return nil, err
	}
	if body.size() <= int64(e.MaxBody()) && errors.Is(body.err, io.EOF) && len(r.Header["Content-Encoding"]) == 0 {
		return body.join(), nil
	}
	body.err = cmp.Or(body.err, errLongBody)
	whole := http.Request{Header: r.Header, ContentLength: body.size(), Body: io.NopCloser(body)}
	unpacked, err := s2.ReadBody(&whole, e, s.room)
	if err != nil {
		return nil, err
	}
	return unpacked, s.awaitUnpacked(unpacked, e)
}

var errLongBody error = s2.Errorf(s2.CodeInvalid, "the body is too long: send fewer records in a batch")

// join makes one piece of all, and returns it. Unlike make, bytes.Join does not clear its memory first.
func (a *arrival) join() []byte {
	if len(a.pieces) == 1 {
		return a.pieces[0]
	}
	whole := bytes.Join(a.pieces, nil)
	for _, piece := range a.pieces[1:] {
		pieces.Put((*[pieceSize]byte)(piece[:pieceSize]))
	}
	a.pieces = [][]byte{slices.Clip(whole)}
	return whole
}

func (a *arrival) size() (n int64) {
	for _, piece := range a.pieces {
		n += int64(len(piece))
	}
	return n
}

// readFrame returns the next frame of a session's unpacked body.
func (s *sender) readFrame(body io.Reader) (s2.Frame, error) {
	head, length, err := s2.ReadFrameHead(body)
	if err != nil {
		return s2.Frame{}, err
	}
	budget.Moved(s.ctx)
	var unpacking int64
	if flags := head[len(head)-1]; flags != 0 { // It may be compressed.
		unpacking = unpackSize
	} else if length <= shortFrame {
		return s.readShortFrame(body, head, length)
	}
	e := s2.Encoding{Media: s2.Session}
	rest, err := s.await(body, int64(length), unpacking, e)
	if err != nil {
		return s2.Frame{}, err
	}
	if unpacking == 0 && rest.size() == int64(length) {
		return s2.Frame{Body: rest.join()}, nil
	}
	frame, err := s2.ReadFrame(io.MultiReader(bytes.NewReader(head[:]), rest), s.room)
	if err != nil {
		return s2.Frame{}, err
	}
	return frame, s.awaitUnpacked(frame.Body, e)
}

// readShortFrame reads the rest of a frame that needs no loan.
func (s *sender) readShortFrame(body io.Reader, head [4]byte, length int) (s2.Frame, error) {
	rest := make([]byte, length)
	if n, err := io.ReadFull(body, rest); err != nil { // ReadFrame explains it.
		return s2.ReadFrame(&arrival{pieces: [][]byte{slices.Clone(head[:]), rest[:n]}, err: err}, nil)
	}
	budget.AwaitsStore(s.ctx, true)
	return s2.Frame{Body: rest}, nil
}

// decode decodes a batch, and keeps as much memory as that and its body take.
func (s *sender) decode(body []byte, e s2.Encoding) (s2.AppendInput, error) {
	if len(body) > s2.SmallBody {
		s.decoders <- struct{}{}
		defer func() { <-s.decoders }()
	}
	in, err := s2.DecodeAppendInput(body, e)
	size := 2*len(body) + recordSize*len(in.Records) + headersSize(&in)
	switch {
	case s.decoding != nil:
		s.decoding.Resize(int64(batchSize + size))
	case size > firstPiece && err == nil: // A short frame has many records, which are not kept during the wait.
		if s.decoding, err = s.requests.BorrowSmall(s.ctx, int64(batchSize+size)); err != nil {
			return s2.AppendInput{}, refusedFor("memory for appends", err)
		}
		return s2.DecodeAppendInput(body, e)
	}
	return in, err
}

// headersSize is the memory that a batch's decoded headers take beside their bytes.
func headersSize(in *s2.AppendInput) (size int) {
	for i := range in.Records {
		size += s2.HeaderSize * len(in.Records[i].Headers)
	}
	return size
}

// readLines returns the lines of an unpacked body. A long line is charged as it arrives.
func (s *sender) readLines(body io.Reader, h http.Header, m s2.Media) *lineBatches {
	long := &longLine{sender: s, from: body}
	lines := s2.NewLineReader(long, m, long.begin)
	e, _ := s2.RequestEncoding(h) // The route has checked it.
	lines.Base64, lines.Decoding = e.Base64, s.roomForHeaders
	return &lineBatches{from: lines}
}

// roomForHeaders waits for the memory to decode a line with many headers. It is an s2.Room.
func (s *sender) roomForHeaders(bytes int) error {
	if s.decoding == nil {
		s.decoding = s.requests.NewReservation(s.ctx)
	}
	return refusedFor("memory for appends", s.decoding.Extend(s.ctx, s.decoding.Bytes()+int64(bytes)))
}

// longLine charges for the reads of a line that has outgrown its buffer, until it is appended.
type longLine struct {
	sender     *sender
	from       io.Reader
	size, most int64
}

func (l *longLine) begin(most int) error {
	l.sender.appended()
	l.size, l.most = s2.SmallBody, int64(most)
	return l.charge()
}

func (l *longLine) charge() error {
	return l.sender.charge(bodyCost*min(l.size, l.most), bodyCost*l.most)
}

func (l *longLine) Read(p []byte) (int, error) {
	if l.sender.arriving != nil {
		if err := l.charge(); err != nil {
			return 0, err
		}
	}
	n, err := l.from.Read(p)
	l.size += int64(n)
	return n, err
}
