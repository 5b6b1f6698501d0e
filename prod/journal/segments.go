package journal

import (
	"cmp"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"runtime"
	"slices"
	"syscall"

	"nova/core"
	"nova/core/transcript"
	"nova/internal/wholefile"
)

// ErrLocked is wrapped by Open's error when another process writes to the journal.
var ErrLocked = errors.New("the journal is in use")

// lockDir locks a directory. The lock goes when the file is closed, or when the process
// ends, in whatever way.
func lockDir(dir string) (*os.File, error) {
	f, err := os.OpenFile(filepath.Join(dir, "journal.lock"), os.O_RDWR|os.O_CREATE, 0o600)
	if err != nil {
		return nil, err
	}
	if err := syscall.Flock(int(f.Fd()), syscall.LOCK_EX|syscall.LOCK_NB); err != nil {
		if errors.Is(err, syscall.EWOULDBLOCK) {
			err = fmt.Errorf("%w: another process writes to it: give each its own directory", ErrLocked)
		}
		return nil, errors.Join(err, f.Close())
	}
	return f, nil
}

// closedSegment is a segment that is complete.
type closedSegment struct {
	seq  uint64
	size int64
}

// segmentFiles are the segments of a journal. Only Journal.runWriter uses them.
type segmentFiles struct {
	config      Config
	closed      []closedSegment // oldest first
	nextSeq     uint64
	current     *os.File // the segment that is written, or nil
	currentSize int64
	currentSeq  uint64
}

// findSegments finds the segments of earlier processes, and the number of their last turn.
// Other files and torn segments stay as they are.
func findSegments(c Config) (f segmentFiles, serial uint64, err error) {
	f = segmentFiles{config: c, nextSeq: 1}
	ds, err := os.ReadDir(c.Dir)
	if err != nil {
		return f, 0, err
	}
	for _, d := range ds {
		seq := transcript.SegmentNumber(d.Name())
		if seq == 0 {
			continue
		}
		info, err := d.Info()
		if err != nil {
			return f, 0, err
		}
		if info.Mode().Perm() != 0o600 {
			_ = os.Chmod(f.path(seq), 0o600) // Release 0.13 let all read it. Another user's segment stays as it is.
		}
		f.closed = append(f.closed, closedSegment{seq, info.Size()})
	}
	slices.SortFunc(f.closed, func(a, b closedSegment) int { return cmp.Compare(a.seq, b.seq) })
	for _, s := range slices.Backward(f.closed) {
		f.nextSeq = max(f.nextSeq, s.seq+1)
		if serial > 0 {
			continue
		}
		b, err := wholefile.Journal.Read(f.path(s.seq))
		if err != nil && !errors.Is(err, wholefile.ErrTooLarge) { // Like other damage, that must not prevent a start.
			return f, 0, err
		}
		// Only the numbers matter here: no number may be given twice. A reader of the journal
		// will report the damage.
		_, _ = transcript.Scan(string(b), func(_ int, r *transcript.Record) error {
			serial = max(serial, r.Segment.Serial, r.Turn.Serial)
			return nil
		})
	}
	return f, serial, nil
}

func (f *segmentFiles) path(seq uint64) string {
	return filepath.Join(f.config.Dir, transcript.SegmentName(seq))
}

// begin begins a segment. It deletes the oldest ones until there is room for the new one.
func (f *segmentFiles) begin(now core.Ms, serial uint64) error {
	for sum := f.config.SegmentBytes; ; {
		for _, s := range f.closed {
			sum += s.size
		}
		if sum <= f.config.MaxBytes || len(f.closed) == 0 {
			break
		}
		if err := os.Remove(f.path(f.closed[0].seq)); err != nil && !errors.Is(err, os.ErrNotExist) {
			return err
		}
		f.closed, sum = f.closed[1:], f.config.SegmentBytes
	}
	file, err := os.OpenFile(f.path(f.nextSeq), os.O_WRONLY|os.O_CREATE|os.O_EXCL, 0o600)
	if err != nil {
		return err
	}
	f.current, f.currentSize, f.currentSeq = file, 0, f.nextSeq
	f.nextSeq++
	head := transcript.AppendFrame([]byte(transcript.Magic), &transcript.Record{Kind: transcript.KSegment, Segment: transcript.Segment{
		Seq: f.currentSeq, Wall: now, Serial: serial, Commit: sourceRevision(), Go: runtime.Version(), Arch: runtime.GOARCH}})
	if err := f.append(head); err != nil {
		return errors.Join(err, f.close())
	}
	if dir, err := os.Open(f.config.Dir); err == nil { // sync the directory too: otherwise a power cut may lose the file's name
		_ = dir.Sync()
		_ = dir.Close()
	}
	return nil
}

func (f *segmentFiles) append(b []byte) error {
	n, err := f.current.Write(b)
	f.currentSize += int64(n)
	return err
}

// close closes the current segment, if there is one.
func (f *segmentFiles) close() error {
	if f.current == nil {
		return nil
	}
	err := errors.Join(f.current.Sync(), f.current.Close())
	f.closed = append(f.closed, closedSegment{f.currentSeq, f.currentSize})
	f.current = nil
	return err
}
