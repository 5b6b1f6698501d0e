package journal

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"os"
	"runtime/debug"
	"sync"
	"sync/atomic"
	"syscall"
	"time"

	"nova/core"
	"nova/core/transcript"
)

// Config says where a journal is, and how large it may become.
type Config struct {
	Dir      string
	MaxBytes int64 // of all segments together; 0 is 256 MiB, the least is 1 MiB
	// SegmentBytes is the size at which a segment is closed; 0 is an eighth of MaxBytes,
	// and at most 32 MiB.
	SegmentBytes int64
	// BufferBytes is how many bytes may wait to be written; 0 is 8 MiB.
	BufferBytes int64
	Log         *slog.Logger
	Now         func() core.Ms // nil is the wall clock
}

// ErrConfig is wrapped by Open's error when the sizes contradict each other.
var ErrConfig = errors.New("a journal cannot have these sizes")

func (c Config) withDefaults() (Config, error) {
	if c.MaxBytes == 0 {
		c.MaxBytes = 256 << 20
	}
	if c.SegmentBytes == 0 {
		c.SegmentBytes = min(c.MaxBytes/8, 32<<20)
	}
	if c.BufferBytes == 0 {
		c.BufferBytes = 8 << 20
	}
	if c.Log == nil {
		c.Log = slog.Default()
	}
	if c.Now == nil {
		c.Now = func() core.Ms { return core.Ms(time.Now().UnixMilli()) }
	}
	if c.MaxBytes < 1<<20 || c.SegmentBytes < 4<<10 || c.SegmentBytes > c.MaxBytes/2 || c.BufferBytes < 4<<10 {
		return c, fmt.Errorf("%w: %d bytes in segments of %d bytes, with a buffer of %d: give it 1 MiB, room for two segments, and 4 KiB for a segment and for the buffer, or more", ErrConfig, c.MaxBytes, c.SegmentBytes, c.BufferBytes)
	}
	return c, nil
}

// Stats counts what a journal has done since it was opened.
type Stats struct {
	Turns   int64 // turns that were recorded
	Dropped int64 // records of any kind that were dropped
	Bytes   int64 // bytes that were written to the disk
}

// Journal records machines. Many goroutines may use it.
type Journal struct {
	config   Config
	lock     *os.File
	segments segmentFiles

	mu           sync.Mutex
	buffer       []byte // frames that are not written yet
	bufferFrames int64  // how many frames the buffer holds
	lastSerial   uint64 // the number of the last turn
	lastRoot     uint64 // the number of the last machine
	bufferGap    uint64 // records that were dropped since the last frame in the buffer
	diskFailing  bool   // the disk has failed a moment ago: all records are dropped
	closed       bool

	diskGap uint64 // records that a failed disk has lost and no segment counts; only runWriter uses it

	// segmentCount counts the segments since Open. When it has grown, the state of every
	// machine must be recorded again.
	segmentCount atomic.Uint64
	turns        atomic.Int64
	dropped      atomic.Int64
	bytes        atomic.Int64

	wake        chan struct{}      // the buffer has a frame
	flushes     chan chan struct{} // write the buffer now, then close the channel
	stop        chan struct{}
	writerEnded chan struct{}
}

// Open opens a journal, and makes its directory if there is none. The journal goes on
// behind what an earlier process has written. Only one process at a time can have a
// journal open (ErrLocked).
func Open(c Config) (*Journal, error) {
	c, err := c.withDefaults()
	if err != nil {
		return nil, fmt.Errorf("open journal %s: %w", c.Dir, err)
	}
	if err := os.MkdirAll(c.Dir, 0o700); err != nil {
		return nil, fmt.Errorf("open journal %s: %w", c.Dir, err)
	}
	lock, err := lockDir(c.Dir)
	if err != nil {
		return nil, fmt.Errorf("open journal %s: %w", c.Dir, err)
	}
	j := &Journal{config: c, lock: lock, wake: make(chan struct{}, 1), flushes: make(chan chan struct{}), stop: make(chan struct{}), writerEnded: make(chan struct{})}
	if j.segments, j.lastSerial, err = findSegments(c); err == nil {
		// No earlier process has given a machine a number as high as this.
		j.lastRoot = j.segments.nextSeq << 24
		err = j.segments.begin(c.Now(), j.lastSerial)
	}
	if err != nil {
		return nil, errors.Join(fmt.Errorf("open journal %s: %w", c.Dir, err), lock.Close())
	}
	go j.runWriter()
	return j, nil
}

// CheckDir refuses a directory in which Open would fail. It begins no segment.
func CheckDir(dir string) error {
	const writable = 2 // W_OK
	err := os.MkdirAll(dir, 0o700)
	if err == nil {
		err = syscall.Access(dir, writable)
	}
	var lock *os.File
	if err == nil {
		lock, err = lockDir(dir)
	}
	if err != nil {
		return fmt.Errorf("open journal %s: %w", dir, err)
	}
	return lock.Close()
}

// Stats returns the counts of the journal.
func (j *Journal) Stats() Stats {
	return Stats{Turns: j.turns.Load(), Dropped: j.dropped.Load(), Bytes: j.bytes.Load()}
}

// Begin begins to record a machine. Give the recorder as witness to the driver that runs
// the machine. Begin sets b.Root. The recorder reads the machine between its turns.
func (j *Journal) Begin(b transcript.Begin, machine any) *Recorder {
	j.mu.Lock()
	j.lastRoot++
	b.Root = j.lastRoot
	j.mu.Unlock()
	p := &Recorder{journal: j, begin: b, machine: machine, pending: map[core.Path]*core.Op{}, stateSegment: j.segmentCount.Load()}
	p.turnsMissing = !j.addRecord(&transcript.Record{Kind: transcript.KBegin, Begin: b})
	return p
}

// addRecord adds a record to the buffer, or drops it and returns false.
func (j *Journal) addRecord(r *transcript.Record) bool {
	return j.addFrame(func(b []byte) []byte { return transcript.Append(b, r) })
}

// addTurn numbers a turn and adds it to the buffer, or drops it and returns false.
func (j *Journal) addTurn(t *transcript.Turn) bool {
	if !j.addFrame(func(b []byte) []byte {
		j.lastSerial++
		t.Serial = j.lastSerial
		return transcript.AppendTurn(b, t)
	}) {
		return false
	}
	j.turns.Add(1)
	return true
}

// addFrame adds a frame with the bytes that add appends, or drops the frame and returns
// false. j.mu is held while add runs.
func (j *Journal) addFrame(add func([]byte) []byte) bool {
	j.mu.Lock()
	defer j.mu.Unlock()
	if !j.makeRoom() {
		return false
	}
	from := len(j.buffer)
	j.buffer = add(transcript.Frame(j.buffer))
	transcript.Seal(j.buffer, from)
	j.bufferFrames++
	j.wakeWriter()
	return true
}

// makeRoom reports whether the buffer takes one more frame. If not, the frame counts as
// dropped. If so, a gap that was not recorded yet goes into the buffer first. j.mu is held.
func (j *Journal) makeRoom() bool {
	if j.closed || j.diskFailing || int64(len(j.buffer)) >= j.config.BufferBytes {
		j.bufferGap++
		j.dropped.Add(1)
		return false
	}
	if j.bufferGap > 0 {
		j.buffer = transcript.AppendFrame(j.buffer, &transcript.Record{Kind: transcript.KGap, Gap: transcript.Gap{Dropped: j.bufferGap}})
		j.bufferFrames++
		j.bufferGap = 0
	}
	return true
}

// wakeWriter tells runWriter that the buffer has a frame.
func (j *Journal) wakeWriter() {
	select {
	case j.wake <- struct{}{}:
	default:
	}
}

// hasRoom reports whether the buffer has room for n bytes now.
func (j *Journal) hasRoom(n int) bool {
	j.mu.Lock()
	defer j.mu.Unlock()
	return !j.closed && !j.diskFailing && int64(len(j.buffer)+n) <= max(j.config.BufferBytes, int64(n))
}

// Flush writes everything that was recorded to the disk. It gives up when ctx ends.
func (j *Journal) Flush(ctx context.Context) error {
	written := make(chan struct{})
	select {
	case j.flushes <- written:
	case <-j.writerEnded:
		return nil
	case <-ctx.Done():
		return fmt.Errorf("flush journal %s: %w", j.config.Dir, context.Cause(ctx))
	}
	select {
	case <-written:
		return nil
	case <-ctx.Done():
		return fmt.Errorf("flush journal %s: %w", j.config.Dir, context.Cause(ctx))
	}
}

// Close writes what the buffer holds and closes the journal. A machine that still runs
// is not recorded any more. Close of a nil journal does nothing.
func (j *Journal) Close() error {
	if j == nil {
		return nil
	}
	j.mu.Lock()
	closedBefore := j.closed
	j.closed = true
	j.mu.Unlock()
	if closedBefore {
		return nil
	}
	close(j.stop)
	<-j.writerEnded
	if err := errors.Join(j.segments.close(), j.lock.Close()); err != nil {
		return fmt.Errorf("close journal %s: %w", j.config.Dir, err)
	}
	return nil
}

// sourceRevision returns the commit from which the program was built, or "" if the build
// does not know it.
func sourceRevision() string {
	if b, ok := debug.ReadBuildInfo(); ok {
		for _, s := range b.Settings {
			if s.Key == "vcs.revision" {
				return s.Value
			}
		}
	}
	return ""
}
