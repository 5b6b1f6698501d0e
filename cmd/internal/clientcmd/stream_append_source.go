package clientcmd

import (
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"sync"
	"sync/atomic"
	"time"

	"nova/cmd/internal/cmdio"
	"nova/internal/retry"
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
	from    io.Reader
	media   s2.Media
	isPipe  bool
	signal  context.Context
	reading context.Context // ends with the grace period; for a terminal or file, with the signal
	midLine atomic.Bool     // the bytes so far end within a line that is no record yet
	atEnd   atomic.Bool     // from has returned io.EOF

	lastRead   chan time.Time // holds when the last read has ended; whoever takes that may read
	discarding sync.Once
	withheld   chan struct{} // is closed when the append gets no further bytes
	finished   chan struct{} // is closed when the rest is discarded
}

func newInputSource(signal context.Context, from io.Reader, media s2.Media, isPatient bool) (_ *inputSource, release func()) {
	s := &inputSource{
		from: from, media: media, isPipe: !isFileOrDevice(from), signal: signal, reading: signal,
		lastRead: make(chan time.Time, 1), withheld: make(chan struct{}), finished: make(chan struct{}),
	}
	s.lastRead <- time.Time{}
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
		s.discardIfUnreadFor(grace / 2)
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
	select {
	case <-s.lastRead:
		defer func() { s.lastRead <- time.Now() }()
		return s.read(p)
	case <-s.withheld:
		return 0, errInputStopped
	}
}

func (s *inputSource) read(p []byte) (int, error) {
	if s.reading.Err() != nil {
		return 0, errInputStopped
	}
	n, err := s.from.Read(p)
	if n > 0 {
		endsLine := p[n-1] == '\n' || (p[n-1] == '\r' && s.media == s2.Lines)
		s.midLine.Store(!endsLine)
	}
	if errors.Is(err, io.EOF) {
		isStopped := s.isStopped()
		s.atEnd.Store(true)
		if isStopped {
			return n, errInputStopped
		}
		s.midLine.Store(false)
	}
	return n, err
}

// isStopped reports whether a signal has stopped a pipe. Its program may get the signal first, and end or write
// before nova has noticed it.
func (s *inputSource) isStopped() bool {
	if s.atEnd.Load() {
		return s.isPipe && s.signal.Err() != nil
	}
	return s.isPipe && retry.Sleep(s.signal, signalSkew) != nil
}

// discardIfUnreadFor discards the input once the append has read nothing for so long, as in an outage. The program
// would otherwise block in a write until the pipe is closed.
func (s *inputSource) discardIfUnreadFor(limit time.Duration) {
	for left := limit; left > 0; {
		if retry.Sleep(s.reading, left) != nil {
			return
		}
		select {
		case last := <-s.lastRead:
			left = limit - time.Since(last)
			s.lastRead <- last
		case <-s.reading.Done():
			return
		}
	}
	s.discard()
}

// discard begins to read the pipe to its end, or to that of the grace period.
func (s *inputSource) discard() {
	s.discarding.Do(func() {
		go func() {
			defer close(s.finished)
			<-s.lastRead
			close(s.withheld)
			var err error
			for buffer := make([]byte, 64<<10); err == nil && !s.atEnd.Load(); {
				_, err = s.read(buffer)
			}
		}()
	})
}

// awaitProgram follows the append. After a signal it keeps a pipe open and discards what is left, so that the
// program can finish even if the append has failed.
func (s *inputSource) awaitProgram(c *cmdio.Call) {
	if !s.isStopped() {
		return
	}
	s.discard()
	select {
	case <-s.finished:
	case <-s.reading.Done():
	}
	if s.midLine.Load() {
		cmdio.Warn(c, "the last line has no newline, and is not stored: the signal may have cut it short")
	}
}
