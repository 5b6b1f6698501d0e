package transfer

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"nova/core"
	"nova/core/restore"
	"nova/internal/human"
	"nova/prod/client"
	"nova/prod/daemon"
	"nova/prod/s2"
	"nova/prod/wiring"
)

// HoldFor is how long the source of an unfinished recovery stays, at least.
const HoldFor = time.Hour

// Recovery copies a stream or a basin as it was at a time.
type Recovery struct {
	Config   daemon.Config // of the buckets
	Cluster  string        // see daemon.RestoreOptions
	At       time.Time
	From, To Name
	Key      *s2.EncryptionKey // or nil
	HoldFor  time.Duration
	// Connect returns a client of the target, with some further options.
	Connect func(...client.Option) (*client.Client, error)
	// AnyCluster allows a target that is not the cluster of the buckets.
	AnyCluster bool

	// These are told of the progress. Calls may be concurrent.
	OnPhase   func(restore.Phase)
	OnCreated func(Name) // of a stream or a basin
	OnWarning func(text string)

	copier Copier
}

// Progress counts the work so far.
func (r *Recovery) Progress() *Progress { return &r.copier.Progress }

// Unfinished is the error of a recovery that another run with the same time may finish.
type Unfinished struct {
	error
	Held    bool // its source stays for Recovery.HoldFor
	Refused bool // all that is left was refused, because streams of those names exist: a repeat needs another target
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
	o := daemon.RestoreOptions{Cluster: r.Cluster, Progress: func(p restore.Report) { r.OnPhase(p.Phase) }}
	o.Until = core.Ms(max(r.At.UnixMilli(), 1))
	past, err := daemon.HoldPast(ctx, r.Config, o, daemon.Hold{Name: fmt.Sprint(o.Until, r.From, r.To), For: r.HoldFor})
	if err != nil {
		return "", fmt.Errorf("nothing was changed: %w", err)
	}
	defer past.Close()
	if !past.IsHeld() {
		r.OnWarning("the buckets have not taken the hold of this recovery, so its source may be deleted once the time has left the undo window: " +
			"check that this command may write to them, and that they have room")
	}
	elsewhere, err = r.copyFrom(ctx, past)
	if err != nil && !errors.As(err, new(*WrongTime)) {
		refused := r.copier.refused.Load()
		return elsewhere, &Unfinished{err, past.IsHeld(), errors.Is(err, errIncomplete) && refused > 0 && refused == r.copier.Progress.Problems.Load()}
	}
	past.Release(ctx)
	return elsewhere, err
}

func (r *Recovery) copyFrom(ctx context.Context, past *daemon.Past) (elsewhere string, err error) {
	var options []client.Option
	if r.Key != nil {
		options = append(options, client.EncryptionKey(*r.Key))
	}
	source, stop := wiring.ServePast(past, options...)
	defer stop()
	losses := 0
	for _, loss := range past.Losses {
		if r.OnWarning(human.EscapeLine(loss)); r.mayLack(loss) {
			losses++
		}
	}
	target, elsewhere, err := r.connect(ctx, past, options)
	if err == nil {
		err = r.checkTime(ctx, past, source, target)
	}
	if err != nil {
		return elsewhere, fmt.Errorf("nothing was changed: %w", err)
	}
	c := &r.copier
	c.Parallel, c.HasKey, c.Report, c.recovered = 16, r.Key != nil, r.OnWarning, r.OnCreated
	c.Source = func(string) (*client.Client, error) { return source, nil }
	c.Target = func(string) (*client.Client, error) { return target, nil }
	err = c.Copy(ctx, r.From, r.To)
	if n := c.Progress.Problems.Load() + int64(losses); err == nil && n > 0 {
		err = fmt.Errorf("%s %w (%s): see the %s above", r.To, errIncomplete, &c.Progress, human.Count(n, "warning"))
	}
	return elsewhere, err
}

// mayLack reports whether a loss of the past may be of what is recovered: it names that, or no stream.
func (r *Recovery) mayLack(loss string) bool {
	own := fmt.Sprintf(" of basin %q (id ", r.From.Basin)
	if r.From.Stream != "" {
		own = fmt.Sprintf("stream %q", r.From.Stream) + own
	}
	return strings.Contains(loss, own) || !strings.Contains(loss, `" of basin "`)
}

// connect returns a client whose requests only the servers of one cluster take.
func (r *Recovery) connect(ctx context.Context, past *daemon.Past, options []client.Option) (_ *client.Client, elsewhere string, _ error) {
	target, err := r.Connect(options...)
	if err != nil {
		return nil, "", err
	}
	is, err := target.Cluster(ctx)
	read := past.Cluster()
	switch {
	case err != nil:
		return nil, "", err
	case is.ID == "":
		r.OnWarning(fmt.Sprintf("the server is of an older release, or no Nova, so nothing shows that it is of %s", human.EscapeLine(read.String())))
	case is.ID != read.ID:
		elsewhere = fmt.Sprintf("cluster %q (id %s)", is.Name, human.Quote(is.ID))
		both := fmt.Errorf("%w: it serves %s, and they hold %s", ErrOtherCluster, elsewhere, human.EscapeLine(read.String()))
		if !r.AnyCluster {
			return nil, "", both
		}
		r.OnWarning(both.Error())
	}
	target, err = r.Connect(append(slices.Clip(options), client.InCluster(is.ID))...)
	return target, elsewhere, err
}
