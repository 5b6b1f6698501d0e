// Package transfer copies basins and streams between servers of the S2 API, for nova copy, and from a
// cluster's past, for nova stream recover and nova basin recover (recover.go).
//
// It keeps no state. Every append names the sequence number that it expects, so the target itself
// says how far a copy has come, and no record can arrive twice.
package transfer

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"iter"
	"strings"
	"sync"
	"sync/atomic"

	"golang.org/x/sync/errgroup"

	"nova/internal/human"
	"nova/prod/client"
	"nova/prod/s2"
)

// Server returns the client for the streams of a basin. That for "" manages the basins themselves.
type Server func(basin string) (*client.Client, error)

// Name is a stream, or a whole basin if Stream is empty.
type Name struct{ Basin, Stream string }

func (n Name) String() string {
	if n.Stream == "" {
		return human.Quote(n.Basin)
	}
	return human.Quote(n.Basin + "/" + n.Stream)
}

// Copier copies from one server to another. What fails for one stream is reported, and the others go on.
type Copier struct {
	Source, Target Server
	Prefix         string // of the streams that are copied from a whole basin
	Parallel       int    // streams at once
	HasKey         bool   // both clients have an encryption key
	Quick          bool   // compare only the last records that a target has
	Retention      Retention
	// Report is told what was not kept, and what else the user should know. Calls may be concurrent.
	Report func(text string)

	Progress Progress
	refused  atomic.Int64 // the problems that are refusals of a target stream

	// recovered is set in a Recovery, which changes no stream or basin that exists. It is told of each that
	// is created, with the stream's name empty for a basin. Calls may be concurrent.
	recovered func(Name)

	// The rest is for a Recovery too.
	implied     string // the prefix that the target adds to each name
	acceptsLoss bool
	endsUnknown bool        // any stream may lack its last records, and so stays closed
	short       atomic.Bool // see Unfinished
	needsKey    atomic.Bool
	opened      sync.Map      // has the Name of each result that this run has finished
	survivors   map[Name]bool // the streams of the source that are not copied, because the target is that same stream
}

func (c *Copier) recovers() bool { return c.recovered != nil }

// Progress counts the work so far.
type Progress struct {
	Streams        atomic.Int64 // that are finished
	Records, Bytes atomic.Int64 // appended; the bytes are metered
	Compared       atomic.Int64 // records that the target already had
	Skipped        atomic.Int64 // sequence numbers without a record
	Problems       atomic.Int64 // reports of something that was not kept
}

func (p *Progress) String() string {
	text := fmt.Sprintf("%s, %s, %.1f MiB", human.Count(p.Streams.Load(), "stream"), human.Count(p.Records.Load(), "record"), float64(p.Bytes.Load())/(1<<20))
	if n := p.Compared.Load(); n > 0 {
		text += "; the target already had " + human.Count(n, "record")
	}
	if n := p.Skipped.Load(); n > 0 {
		text += "; skipped the numbers of " + human.Count(n, "trimmed or expired record")
	}
	return text
}

func (c *Copier) note(about Name, text string) {
	c.Report(about.String() + ": " + human.EscapeLine(text))
}

func (c *Copier) problem(about Name, format string, args ...any) {
	c.Progress.Problems.Add(1)
	c.note(about, fmt.Sprintf(format, args...))
}

// atSource and atTarget say which server an error is from.
func atSource(err error) error { return at("source", err) }
func atTarget(err error) error { return at("target", err) }

func at(server string, err error) error {
	if err == nil {
		return nil
	}
	return fmt.Errorf("at the %s: %w", server, err)
}

// endsAll reports whether the remaining streams would fail in the same way, each after a long wait.
func endsAll(ctx context.Context, err error) bool {
	return err != nil && ctx.Err() != nil || s2.HasCode(err, s2.CodeHotServer) || s2.HasCode(err, s2.CodeRateLimited) || s2.HasCode(err, s2.CodeAuthn)
}

// Copy copies a basin or a stream. A stream keeps its name unless to has another.
func (c *Copier) Copy(ctx context.Context, from, to Name) error {
	source, errSource := c.Source(from.Basin)
	target, errTarget := c.Target(to.Basin)
	if err := errors.Join(errSource, errTarget); err != nil {
		return err
	}
	streams := source.Streams(ctx, from.Basin, c.Prefix)
	if from.Stream != "" {
		info, err := describe(ctx, source, from)
		if err != nil {
			return atSource(err)
		}
		streams = only(info)
	}
	basin, err := c.ensureBasin(ctx, from, to.Basin)
	if err != nil {
		return err
	}
	forEach := func(do func(*streamCopy, context.Context) error) error {
		group, copying := errgroup.WithContext(ctx)
		group.SetLimit(c.Parallel)
		for info, err := range streams {
			if err != nil || copying.Err() != nil {
				return cmp.Or(group.Wait(), atSource(err), copying.Err())
			}
			sent := strings.TrimPrefix(cmp.Or(to.Stream, info.Name), c.implied)
			if info.DeletedAt != nil || sent == "" || c.survivors[Name{from.Basin, info.Name}] {
				continue
			}
			s := &streamCopy{Copier: c, from: Name{from.Basin, info.Name}, to: Name{to.Basin, sent}}
			s.source, s.target, s.targetClient = source.Stream(from.Basin, info.Name), target.Stream(to.Basin, sent), target
			s.encrypted, s.targetBasin, s.alone = info.Cipher != nil, basin, from.Stream != ""
			if !s.encrypted { // A plain stream refuses records that come with a key.
				s.source, s.target = s.source.WithoutKey(), s.target.WithoutKey()
			}
			group.Go(func() error { return do(s, copying) })
		}
		return group.Wait()
	}
	if c.recovers() && from.Stream == "" {
		if err := forEach((*streamCopy).reserve); err != nil {
			return err
		}
	}
	if err := forEach((*streamCopy).run); err != nil || from.Stream != "" || c.recovers() {
		return err
	}
	return noteSurplus(c, to.String()+": only the target has", "stream", streams, target.Streams(ctx, to.Basin, c.Prefix), func(s s2.StreamInfo) (string, bool) {
		return s.Name, s.DeletedAt == nil
	})
}

func only(info s2.StreamInfo) iter.Seq2[s2.StreamInfo, error] {
	return func(yield func(s2.StreamInfo, error) bool) { yield(info, nil) }
}

// describe finds a stream in the list of its basin, since nothing else shows its cipher.
func describe(ctx context.Context, server *client.Client, name Name) (s2.StreamInfo, error) {
	for info, err := range server.Streams(ctx, name.Basin, name.Stream) {
		if err != nil || info.Name == name.Stream && info.DeletedAt == nil {
			return info, err
		}
		break // The name itself would have come first.
	}
	return s2.StreamInfo{}, s2.Errorf(s2.CodeStreamNotFound, "there is no stream %s", name)
}
