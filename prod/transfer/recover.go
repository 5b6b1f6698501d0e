package transfer

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	corerestore "nova/core/restore"
	"nova/internal/human"
	"nova/prod/client"
	"nova/prod/cluster"
	"nova/prod/restore"
	"nova/prod/s2"
	"nova/prod/server"
	"nova/prod/star"
)

// HoldFor is how long the source of an unfinished recovery stays, at least.
const HoldFor = time.Hour

// Recovery copies a stream or a basin as it was at a time.
type Recovery struct {
	Config   cluster.Config // of the buckets
	Cluster  string         // see restore.Options
	At       time.Time
	From, To Name
	// Prefix goes before the names of both streams, or selects the streams of a basin; "": the token's auto-prefix.
	Prefix  string
	Key     *s2.EncryptionKey // or nil
	HoldFor time.Duration
	// Connect returns a client of the target, with some further options.
	Connect func(...client.Option) (*client.Client, error)
	// AnyCluster allows a target that is not the cluster of the buckets.
	AnyCluster bool
	// AcceptLoss opens a result that lacks records, or may. That includes what an earlier run has copied, if its
	// time is no longer kept.
	AcceptLoss bool

	// These are told of the progress. Calls may be concurrent.
	OnPhase   func(corerestore.Phase)
	OnCreated func(Name) // of a stream or a basin
	OnWarning func(text string)

	// A success sets these.
	Result   Name // as the token names it
	Policies []Policy
	Partial  bool // the result has only what an earlier run has copied

	copier Copier
}

// Progress counts the work so far.
func (r *Recovery) Progress() *Progress { return &r.copier.Progress }

// Unfinished is the error of a recovery that another run with the same time may finish.
type Unfinished struct {
	error
	Held     bool // its source stays for Recovery.HoldFor
	Refused  bool // all that is left was refused, because streams of those names exist: a repeat needs another target
	Short    bool // the buckets lack something: a repeat needs that, or Recovery.AcceptLoss
	NeedsKey bool // a stream is encrypted, and its key was not given
}

func (u *Unfinished) Unwrap() error { return u.error }

var errIncomplete = errors.New("may be incomplete")

// ErrOtherCluster is wrapped by the refusal of a target that is not the cluster of the buckets.
var ErrOtherCluster = errors.New("the server is of another cluster than the buckets")

// WrongTime is the error of a time at which there was nothing to bring back.
type WrongTime struct {
	error
	Better time.Time // just before the deletion; zero: none is known
}

// Run returns the other cluster into which it has written, or "".
func (r *Recovery) Run(ctx context.Context) (elsewhere string, err error) {
	o := restore.Options{Cluster: r.Cluster, Progress: func(p corerestore.Report) { r.OnPhase(p.Phase) }}
	typed := r.within(r.Prefix) // The hold must not wait for the server.
	o.Until = max(typed.At, 1)
	typed.Provisional = r.Prefix == ""
	name := fmt.Sprint(o.Until, r.From, r.To)
	hold := restore.Hold{Name: name + r.Prefix, For: r.HoldFor, About: typed}
	if typed.Provisional { // It must not replace the hold of a run without a prefix.
		hold.Name = "provisional " + name
	}
	past, err := restore.OpenPast(ctx, r.Config, o, hold)
	if gone, ok := errors.AsType[*restore.OutsideError](err); ok {
		return "", r.keepPartial(ctx, gone)
	} else if err != nil {
		return "", unchanged(err)
	}
	defer past.Close()
	if !past.IsHeld() {
		r.OnWarning("the buckets have not taken the hold of this recovery, so its source may be deleted once the time has left the undo window: " +
			"check that this command may write to them, and that they have room")
	}
	s, err := r.begin(ctx, past.Cluster())
	if err != nil {
		return "", &Unfinished{error: notBegun(past, err), Held: past.IsHeld()}
	}
	past.Describe(ctx, name+cmp.Or(r.Prefix, s.implied), s.order)
	if s.order.Prefix != typed.Prefix {
		r.OnWarning("only the streams with the token's prefix " + human.Quote(s.order.Prefix) + " are recovered")
	}
	err = s.copyFrom(ctx, past)
	if c := &r.copier; err != nil && !errors.As(err, new(*WrongTime)) {
		u := &Unfinished{error: err, Held: past.IsHeld(), Short: c.short.Load(), NeedsKey: c.needsKey.Load()}
		u.Refused = errors.Is(err, errIncomplete) && c.refused.Load() > 0 && c.refused.Load() == c.Progress.Problems.Load()
		return s.elsewhere, u
	}
	past.Release(ctx)
	if err == nil {
		s.endEarlierHolds(ctx, past.Buckets())
	}
	return s.elsewhere, err
}

func unchanged(err error) error { return fmt.Errorf("nothing was changed: %w", err) }

// notBegun is the error of a run that has copied nothing. Its hold stays, so that the user has time to correct the
// command, unless the time itself was wrong.
func notBegun(past *restore.Past, err error) error {
	if !past.IsHeld() || errors.As(err, new(*WrongTime)) {
		return unchanged(err)
	}
	return fmt.Errorf("nothing was copied, but the recovery has placed a hold that stops all deletion: %w", err)
}

func (s *session) copyFrom(ctx context.Context, past *restore.Past) error {
	source, stop := server.ServePast(past, s.keyOptions()...)
	defer stop()
	c := &s.copier
	target, err := s.connect(s.keyOf(s.order))
	if err == nil {
		err = s.findSurvivors(ctx, source, target)
	}
	losses := s.reportLosses(ctx, past)
	c.short.Store(losses > 0)
	if err == nil && losses == 0 { // Otherwise the time may be right, although it has no records.
		err = s.checkTime(ctx, past, source, target)
	}
	if err == nil {
		err = s.checkRoom(ctx, past, target)
	}
	if err != nil {
		return notBegun(past, err)
	}
	c.Parallel, c.HasKey, c.Report, c.recovered = 16, s.Key != nil, s.OnWarning, s.OnCreated
	c.Prefix, c.implied, c.acceptsLoss = s.order.Prefix, s.implied, s.AcceptLoss
	c.Source = func(string) (*client.Client, error) { return source, nil }
	c.Target = func(basin string) (*client.Client, error) {
		if basin == "" && s.order.Stream != "" { // The new basin of a single stream is not closed.
			return s.connect("")
		}
		return target, nil
	}
	if err := c.Copy(ctx, sourceOf(s.order), targetOf(s.order)); err != nil {
		return err
	}
	if n := len(c.survivors); n > 0 {
		s.OnWarning(fmt.Sprintf("the recovery skips %s of the basin, since only deleted streams come back into it: "+
			"for trimmed or expired records, recover into another name", human.Count(n, "live stream")))
	}
	if n := c.Progress.Problems.Load() + int64(losses); n > 0 {
		return fmt.Errorf("%s %w (%s): see the %s above", s.To, errIncomplete, &c.Progress, human.Count(n, "warning"))
	}
	if s.order.Stream == "" {
		if err := openBasin(ctx, target, s.order.ToBasin); err != nil {
			return err
		}
	}
	s.Result = s.sent(targetOf(s.order))
	return s.notePolicies(ctx, past, target)
}

// reportLosses warns of the losses that may concern the result, and counts them unless they are accepted.
func (s *session) reportLosses(ctx context.Context, past *restore.Past) (n int) {
	harmless := s.slotsBeforeAll(ctx, past)
	for _, loss := range past.Losses {
		if slices.ContainsFunc(harmless, func(l corerestore.SlotLoss) bool { return l.What == loss }) {
			continue
		}
		i := slices.IndexFunc(past.OfStreams, func(l corerestore.StreamLoss) bool { return l.What == loss })
		if i >= 0 && !s.covers(Name{past.OfStreams[i].Basin, past.OfStreams[i].Stream}) {
			continue
		}
		s.OnWarning(human.EscapeLine(loss))
		if !s.AcceptLoss {
			n++
			s.copier.endsUnknown = s.copier.endsUnknown || i < 0 // The copy itself meets a gap within a stream.
		}
	}
	return n
}

// slotsBeforeAll returns the lost slots in which no recovered stream can have ended. A gap is a loss of its own.
func (s *session) slotsBeforeAll(ctx context.Context, past *restore.Past) []corerestore.SlotLoss {
	slots := past.OfSlots
	if len(slots) == 0 {
		return nil
	}
	if err := s.eachStream(ctx, past, func(in star.Info) (err error) {
		slots, err = past.SlotsBefore(ctx, &in, slots)
		return err
	}); err != nil {
		return nil // Then every loss counts.
	}
	return slots
}
