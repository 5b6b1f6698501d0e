package clientcmd

import (
	"context"
	"errors"
	"fmt"
	"io"
	"maps"
	"sync"
	"sync/atomic"
	"time"

	"golang.org/x/time/rate"

	"nova/cmd/internal/cmdio"
	"nova/internal/human"
	"nova/prod/client"
	"nova/prod/s2"
)

// lineInput is the lines to append, and what the user should be told of them.
type lineInput struct {
	source    *inputSource
	lines     *s2.LineReader // of source
	skipsLong bool
	copied    atomic.Int64 // skipped commands
	warning   atomic.Pointer[string]

	mu        sync.Mutex
	commands  []commandLine     // the first maxNamedCommands, and one more if there are others
	long      uint64            // lines that were skipped for their length
	longAfter map[uint64]uint64 // those that no stored record follows yet, by the number of records before them
}

// commandLine is a line that is a trim or a fence.
type commandLine struct {
	s2.Command
	index uint64 // among the appended lines
}

const maxNamedCommands = 10

func (in *lineInput) noteCommand(command s2.Command, index uint64) {
	in.mu.Lock()
	defer in.mu.Unlock()
	if len(in.commands) <= maxNamedCommands {
		in.commands = append(in.commands, commandLine{command, index})
	}
}

// warnOfCommands names the lines that have acted on the stream, or may have.
func (in *lineInput) warnOfCommands(c *cmdio.Call, done client.Progress) {
	in.mu.Lock()
	defer in.mu.Unlock()
	for i, line := range in.commands {
		switch {
		case line.index >= done.Records+done.Undecided:
		case i == maxNamedCommands:
			cmdio.Warn(c, "further records of the input are trims or fences, which are not listed")
		case line.Name == s2.Trim:
			cmdio.Warn(c, "record %d of the input is a trim: it drops this stream's records below %d", line.index+1, line.First)
		default:
			cmdio.Warn(c, "record %d of the input is a fence: it sets this stream's fencing token to %q", line.index+1, line.Token)
		}
	}
}

func (in *lineInput) addTo(c *cmdio.Call, w *client.Writer) error {
	warnings := rate.Sometimes{First: 10, Interval: time.Minute}
	for added := uint64(0); ; {
		r, err := in.lines.Next()
		if warning := in.lines.Warning(); warning != "" {
			in.warning.Store(new(warning))
		}
		line, isRefused := errors.AsType[*s2.RefusedLine](err)
		switch {
		case errors.Is(err, io.EOF):
			return nil
		case errors.Is(err, errInputStopped):
			return context.Cause(c.Context())
		case errors.Is(err, s2.ErrCopiedCommand):
			in.copied.Add(1)
			continue
		case isRefused && line.TooLong:
			if !in.skipsLong {
				return fmt.Errorf("%w\nWith --patience, such lines are skipped", err)
			}
			in.noteLongLine(added, w.Progress().Records)
			warnings.Do(func() { cmdio.Warn(c, "line %d exceeds a record's 1 MiB, and is skipped", line.Number) })
			continue
		case err == nil:
			if command, ok := r.Command(); ok {
				in.noteCommand(command, added)
			}
			added, err = added+1, w.Add(r)
		}
		if err != nil {
			return err
		}
	}
}

// noteLongLine counts a skipped line that follows so many added records, of which some are stored.
func (in *lineInput) noteLongLine(added, stored uint64) {
	in.mu.Lock()
	defer in.mu.Unlock()
	if in.longAfter == nil {
		in.longAfter = map[uint64]uint64{}
	}
	maps.DeleteFunc(in.longAfter, func(records, _ uint64) bool { return records < stored })
	in.longAfter[added]++
	in.long++
}

// longLinesError returns nil unless lines were skipped for their length.
func (in *lineInput) longLinesError() error {
	in.mu.Lock()
	defer in.mu.Unlock()
	if in.long == 0 {
		return nil
	}
	return fmt.Errorf("skipped %s that exceeded a record's 1 MiB: split such lines", human.Count(in.long, "line"))
}

// linesThrough counts the lines up to the last of so many records, which include all that are stored.
func (in *lineInput) linesThrough(records uint64) uint64 {
	in.mu.Lock()
	defer in.mu.Unlock()
	lines := records + in.long
	for after, n := range in.longAfter {
		if after >= records {
			lines -= n
		}
	}
	return lines
}

// howFar says which lines are stored after an append that failed.
func (in *lineInput) howFar(p client.Progress) string {
	text, lines := "no line is stored", in.linesThrough(p.Records)
	switch {
	case lines > p.Records:
		text = fmt.Sprintf("the first %d lines are stored (except %d skipped), the last at sequence number %d", lines, lines-p.Records, p.End.SeqNum-1)
	case lines > 1:
		text = fmt.Sprintf("the first %d lines are stored, the last at sequence number %d", lines, p.End.SeqNum-1)
	case lines == 1:
		text = fmt.Sprintf("the first line is stored, at sequence number %d", p.End.SeqNum-1)
	}
	if p.Undecided > 0 {
		text += fmt.Sprintf("; the next %d may be stored already, or be stored later", in.linesThrough(p.Records+p.Undecided)-lines)
	}
	return text
}
