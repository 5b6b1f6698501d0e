package clientcmd

import (
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"sync/atomic"
	"time"

	"nova/cmd/internal/cmdio"
	"nova/internal/wait"
	"nova/prod/s2"
)

const (
	// inputGrace is how long a pipe is still read after a signal.
	inputGrace = 2 * time.Second
	// patientInputGrace replaces it with --patience. With flushWithin, it fits the 30 seconds that Kubernetes allows.
	patientInputGrace = 20 * time.Second
)

// errInputStopped replaces io.EOF after a signal, so that half a line does not become a record.
var errInputStopped = errors.New("a signal has ended the input")

// inputSource is the standard input of an append. A signal usually stops the program before a pipe too, and a
// closed pipe would kill that program at its next write. So a pipe is read on for a grace period.
type inputSource struct {
	from     io.Reader
	media    s2.Media
	isPipe   bool
	signal   context.Context
	reading  context.Context // ends with the grace period; for a terminal or file, with the signal
	finished chan struct{}   // is closed when nothing reads any more
	midLine  atomic.Bool     // the bytes so far end within a line that is no record yet
}

func newInputSource(signal context.Context, from io.Reader, media s2.Media, isPatient bool) (_ *inputSource, release func()) {
	s := &inputSource{from: from, media: media, isPipe: !isFileOrDevice(from), signal: signal, reading: signal, finished: make(chan struct{})}
	if !s.isPipe {
		return s, func() {}
	}
	grace := inputGrace
	if isPatient {
		grace = patientInputGrace
	}
	reading, stop := context.WithCancelCause(context.WithoutCancel(signal))
	s.reading = reading
	unregister := context.AfterFunc(signal, func() {
		time.AfterFunc(grace, func() {
			stop(fmt.Errorf("%w, and the input was not read to its end within %v", context.Cause(signal), grace))
		})
	})
	return s, func() { unregister(); stop(nil) }
}

func isFileOrDevice(r io.Reader) bool {
	file, ok := r.(*os.File)
	if !ok {
		return false
	}
	info, err := file.Stat()
	return err == nil && info.Mode()&(fs.ModeNamedPipe|fs.ModeSocket) == 0
}

func (s *inputSource) Read(p []byte) (int, error) {
	if s.reading.Err() != nil {
		return 0, errInputStopped
	}
	n, err := s.from.Read(p)
	if n > 0 {
		endsLine := p[n-1] == '\n' || (p[n-1] == '\r' && s.media == s2.Lines)
		s.midLine.Store(!endsLine)
	}
	if errors.Is(err, io.EOF) {
		if s.isPipe && wait.Sleep(s.signal, signalSkew) != nil {
			return n, errInputStopped
		}
		s.midLine.Store(false)
	}
	return n, err
}

// finish follows the last Read. After a signal it discards what is left, so that the program can finish even if the
// append has failed.
func (s *inputSource) finish() {
	if s.signal.Err() != nil {
		_, _ = io.Copy(io.Discard, s) // The append has its error already.
	}
	close(s.finished)
}

// awaitProgram keeps a pipe open after a signal, until its end or that of the grace period.
func (s *inputSource) awaitProgram(c *cmdio.Call) {
	if !s.isPipe || s.signal.Err() == nil {
		return
	}
	select {
	case <-s.finished:
	case <-s.reading.Done():
	}
	if s.midLine.Load() {
		cmdio.Warn(c, "the last line has no newline, and is not stored: the signal may have cut it short")
	}
}
