package s2

import (
	"bytes"
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"slices"
	"unicode/utf8"
)

// A frame is 3 bytes of length, a byte of flags, and a body. The length counts the
// flags and the body.
const (
	frameHead    = 4
	maxFrame     = 2 << 20
	maxFrameBody = maxFrame - 1 // as it is sent, and also once unpacked

	flagEnd         = 0x80
	flagCompression = 0x60 // 2 bits
	flagReconnect   = 0x10

	// maxRecordProto leaves room for what stands around a record's headers and body
	// in a read session's frame: its position, the tail, and lengths.
	maxRecordProto = maxFrameBody - 64
)

// Frame is one message of a session.
type Frame struct {
	Body      []byte // a protobuf message, unpacked; at the end the JSON body of an error
	Status    int    // at the end, the status of HTTP that goes with the body; before it 0
	Reconnect bool   // the server is about to go: the client had better connect elsewhere soon
}

// EncodeFrame returns the frame of a protobuf message. A message that is too long
// is an error: the session cannot go on then, and must end.
func EncodeFrame(message []byte, c Compression, reconnect bool) ([]byte, error) {
	if len(message) > maxFrameBody {
		return nil, fmt.Errorf("encode a session's frame: its message has %d bytes, %d are allowed", len(message), maxFrameBody)
	}
	body, c := c.Compress(message)
	return append(beginFrame(nil, len(body), c, reconnect), body...), nil
}

// EncodeFrame returns the frame of a batch. It writes the message into room, if that is large enough. A
// compressed frame has memory of its own.
func (b *RawBatch) EncodeFrame(room []byte, c Compression, reconnect bool) ([]byte, error) {
	size := b.protoSize()
	frame := b.appendProto(beginFrame(room, size, NoCompression, reconnect))
	if c == NoCompression && size <= maxFrameBody {
		return frame, nil
	}
	return EncodeFrame(frame[frameHead:], c, reconnect)
}

// beginFrame returns the head of a frame, with room for its body.
func beginFrame(room []byte, body int, c Compression, reconnect bool) []byte {
	flags := byte(c) << 5
	if reconnect {
		flags |= flagReconnect
	}
	return appendFrameHead(slices.Grow(room[:0], frameHead+body), flags, body)
}

// EncodeEnd returns the frame that ends a session and tells of err.
func EncodeEnd(err error) []byte {
	status, body := EncodeError(err)
	frame := appendFrameHead(nil, flagEnd, 2+len(body))
	return append(binary.BigEndian.AppendUint16(frame, uint16(status)), body...)
}

func appendFrameHead(dst []byte, flags byte, body int) []byte {
	length := 1 + body
	return append(dst, byte(length>>16), byte(length>>8), byte(length), flags)
}

func frameLength(head [frameHead]byte) int { return int(head[0])<<16 | int(head[1])<<8 | int(head[2]) }

// FrameCursor follows the frames of a session without keeping them.
type FrameCursor struct {
	head   [frameHead]byte // of the last frame
	inHead int             // bytes of a head that is not whole yet
	left   int             // bytes of the body
}

// Skip takes the next bytes of the session.
func (c *FrameCursor) Skip(b []byte) {
	for len(b) > 0 {
		n := min(c.left, len(b))
		if c.left -= n; n == 0 {
			n = copy(c.head[c.inHead:], b)
			if c.inHead += n; c.inHead == frameHead {
				c.inHead, c.left = 0, max(frameLength(c.head)-1, 0)
			}
		}
		b = b[n:]
	}
}

// Between reports whether every frame so far is whole.
func (c *FrameCursor) Between() bool { return c.inHead == 0 && c.left == 0 }

// Ended reports whether the last frame was whole, and has ended the session.
func (c *FrameCursor) Ended() bool { return c.Between() && c.head[3]&flagEnd != 0 }

// ReadFrameHead reads what precedes the body of a frame, and returns it with the body's length.
// Between frames, the end of r is io.EOF.
func ReadFrameHead(r io.Reader) (head [frameHead]byte, body int, _ error) {
	if n, err := io.ReadFull(r, head[:]); err != nil {
		return head, 0, frameReadError(err, n == 0)
	}
	length := frameLength(head)
	if length == 0 || length > maxFrame {
		return head, 0, Errorf(CodeBadFrame, "a frame has length %d: it must be 1 to %d", length, maxFrame)
	}
	return head, length - 1, nil
}

// ReadFrame reads the next frame of a session and unpacks it. Between frames, the
// end of r is io.EOF.
func ReadFrame(r io.Reader, room Room) (Frame, error) {
	head, length, err := ReadFrameHead(r)
	if err != nil {
		return Frame{}, err
	}
	most := length + 1
	if head[3]&(flagCompression|flagEnd) != 0 {
		most += maxFrameBody
	}
	if err := room.ask(most); err != nil {
		return Frame{}, err
	}
	// Where memory is short, a length is only a promise until the first part has arrived.
	first := length
	if room != nil {
		first = min(first, 32<<10)
	}
	body := make([]byte, first)
	if _, err := io.ReadFull(r, body); err != nil {
		return Frame{}, frameReadError(err, false)
	}
	if rest := length - first; rest > 0 {
		body = append(body, make([]byte, rest)...)
		if _, err := io.ReadFull(r, body[first:]); err != nil {
			return Frame{}, frameReadError(err, false)
		}
	}
	return decodeFrame(head[3], body)
}

// frameReadError is the error of a read inside a frame, or before its first byte.
func frameReadError(err error, before bool) error {
	switch {
	case before && errors.Is(err, io.EOF):
		return io.EOF
	case errors.Is(err, io.EOF) || errors.Is(err, io.ErrUnexpectedEOF):
		return Errorf(CodeBadFrame, "the session ends inside a frame")
	}
	return fmt.Errorf("read a session's frame: %w", err)
}

func decodeFrame(flags byte, body []byte) (Frame, error) {
	if flags&flagEnd != 0 {
		if len(body) < 2 || !utf8.Valid(body[2:]) {
			return Frame{}, Errorf(CodeBadFrame, "the frame that ends the session has no status, or its error is not UTF-8")
		}
		return Frame{Status: int(binary.BigEndian.Uint16(body)), Body: body[2:]}, nil
	}
	f := Frame{Body: body, Reconnect: flags&flagReconnect != 0}
	c := Compression(flags & flagCompression >> 5)
	if c > Gzip {
		return Frame{}, Errorf(CodeBadFrame, "a frame has an unknown compression, %d", c)
	}
	if c != NoCompression {
		var err error
		if f.Body, err = c.unpack(bytes.NewReader(body), maxFrameBody); err != nil {
			return Frame{}, Errorf(CodeBadFrame, "a frame's body cannot be unpacked as %s: %v", c, err)
		}
	}
	return f, nil
}
