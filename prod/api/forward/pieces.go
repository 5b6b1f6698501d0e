package forward

import (
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"net/http"

	"nova/prod/roster"
	"nova/prod/s2"
)

// A proxy between two servers may drop a trailer, and a read whose stream has moved would then look
// complete. So the leader sends the answer in pieces, of which the last says how the read ends. Without
// that piece, the read has broken off.
//
// A piece is a byte for its kind, four bytes for the length of its content, and the content.
const (
	// piecesHeader asks for pieces in a request, and confirms them in the answer. Its value is the id of
	// the server that asks.
	piecesHeader = "Nova-Pieces"

	dataPiece = 'D' // It has bytes for the client.
	lastPiece = 'E' // It has the Rest, which is empty if the read is complete.

	pieceHeadSize = 5
)

// mayHavePieces reports whether a request's answer can be longer than a single batch, and returns its media type.
func mayHavePieces(r *http.Request) (s2.Media, bool) {
	e, err := s2.AnswerEncoding(r.Header)
	return e.Media, err == nil && r.Method == http.MethodGet && e.Media != s2.JSON && e.Media != s2.Protobuf
}

// askForPieces changes an outgoing request that already names its sender.
func askForPieces(r *http.Request) {
	r.Header.Del(piecesHeader)
	media, ok := mayHavePieces(r)
	if !ok {
		return
	}
	r.Header.Set(piecesHeader, r.Header.Get(roster.SenderHeader))
	if media != s2.Session { // Only a proxy would compress these, and that would hide the pieces.
		r.Header.Set("Accept-Encoding", "identity")
	}
}

// ReadWriter is the answer to a read on the server that leads its stream.
type ReadWriter struct {
	http.ResponseWriter
	request  *http.Request
	inPieces bool
}

// NewReadWriter returns the writer for a read's records. A refusal goes to w itself.
func NewReadWriter(w http.ResponseWriter, r *http.Request) *ReadWriter {
	asked := IsForwarded(r) && r.Header.Get(piecesHeader) == r.Header.Get(roster.SenderHeader)
	if asked {
		_, asked = mayHavePieces(r)
	}
	return &ReadWriter{ResponseWriter: w, request: r, inPieces: asked}
}

// Unwrap is for http.ResponseController.
func (w *ReadWriter) Unwrap() http.ResponseWriter { return w.ResponseWriter }

// WriteHeader must precede the first Write.
func (w *ReadWriter) WriteHeader(status int) {
	if w.inPieces {
		w.Header().Set(piecesHeader, w.request.Header.Get(piecesHeader))
	}
	w.ResponseWriter.WriteHeader(status)
}

func (w *ReadWriter) Write(b []byte) (int, error) {
	if !w.inPieces || len(b) == 0 {
		return w.ResponseWriter.Write(b)
	}
	return w.writePiece(dataPiece, b)
}

func (w *ReadWriter) writePiece(kind byte, content []byte) (int, error) {
	if _, err := w.ResponseWriter.Write(binary.BigEndian.AppendUint32([]byte{kind}, uint32(len(content)))); err != nil {
		return 0, err
	}
	return w.ResponseWriter.Write(content)
}

// Complete ends an answer that has begun, and that leaves no rest.
func (w *ReadWriter) Complete() { w.end("") }

// Return hands a rest to the server that the client has reached: in the answer if the request was
// forwarded, and otherwise as the result.
func (w *ReadWriter) Return(rest Rest, begun bool) (Rest, error) {
	switch {
	case !IsForwarded(w.request):
		return rest, ErrMoved
	case begun && w.inPieces:
		w.end(rest)
		return "", nil
	}
	w.Header().Set(restHeader, string(rest))
	return "", ErrMoved
}

// end does not block: all earlier writes were flushed, and the server sends this one when the handler has returned.
func (w *ReadWriter) end(rest Rest) {
	if w.inPieces {
		_, _ = w.writePiece(lastPiece, []byte(rest)) // After an error the other server misses the piece.
	}
}

// takePieces makes an answer that has pieces read like one without. Its end then sets rest.
func takePieces(answer *http.Response, rest *Rest) {
	if answer.Header.Get(piecesHeader) == "" {
		return
	}
	answer.Header.Del(piecesHeader)
	if answer.StatusCode == http.StatusOK {
		answer.Header.Del("Content-Length") // A proxy that buffers has counted the pieces' heads too.
		answer.ContentLength = -1
		answer.Body = &pieceReader{ReadCloser: answer.Body, rest: rest}
	}
}

// pieceReader returns the content of data pieces as it arrives, and io.EOF only after the last piece.
type pieceReader struct {
	io.ReadCloser
	rest *Rest
	left int64 // of the current piece's content
	err  error
}

func (p *pieceReader) Read(b []byte) (int, error) {
	for p.left == 0 && p.err == nil {
		p.err = p.next()
	}
	if p.err != nil {
		return 0, p.err
	}
	n, err := p.ReadCloser.Read(b[:min(int64(len(b)), p.left)])
	p.left, p.err = p.left-int64(n), brokenOff(err)
	return n, p.err
}

// next reads the head of a data piece, or the whole last piece.
func (p *pieceReader) next() error {
	var head [pieceHeadSize]byte
	if _, err := io.ReadFull(p.ReadCloser, head[:]); err != nil {
		return brokenOff(err)
	}
	kind, size := head[0], int64(binary.BigEndian.Uint32(head[1:]))
	if kind == dataPiece {
		p.left = size
		return nil
	}
	if kind != lastPiece || size > MaxRefusal {
		return fmt.Errorf("a proxy between the servers has changed the answer: a piece begins with %q", head)
	}
	rest := make([]byte, size)
	if _, err := io.ReadFull(p.ReadCloser, rest); err != nil {
		return brokenOff(err)
	}
	*p.rest = Rest(rest)
	_, _ = p.ReadCloser.Read(head[:]) // The connection is used again only if the body's end was read.
	return io.EOF
}

// brokenOff is the error of an answer whose last piece has not come.
func brokenOff(err error) error {
	if errors.Is(err, io.EOF) {
		return io.ErrUnexpectedEOF
	}
	return err
}
