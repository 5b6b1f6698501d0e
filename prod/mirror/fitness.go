package mirror

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"time"

	"nova/core"
	"nova/core/keys"
	"nova/core/mirror"
	"nova/internal/retry"
	"nova/prod/store"
)

// ErrIncomplete is wrapped by the error for a bucket on which a cluster must not start, or from which it must not be
// restored or copied.
var ErrIncomplete = errors.New("may lack acknowledged records")

// Request says what a bucket is checked for.
type Request struct {
	Use     mirror.Use
	Receipt string // see mirror.Start
	// Progress reads the metastore, if that is needed; nil: there is none.
	Progress func(context.Context) (mirror.Progress, error)
}

// Check gathers the facts for mirror.Start.Decide, and writes nothing. It returns an error unless the result is Own,
// Adoptable or Unused.
func Check(ctx context.Context, s *store.Store, r Request) (mirror.Start, error) {
	return patientStore{Store: s}.check(ctx, r)
}

// CheckStart decides whether a cluster may start on its only bucket, and writes nothing. If the bucket is still a copy,
// the caller takes a term, and then calls MarkTaken. Progress reads the metastore, which a bucket that was never
// part of a copy does not need.
func CheckStart(ctx context.Context, s *store.Store, progress func(context.Context) (mirror.Progress, error), log *slog.Logger) (isCopy bool, _ error) {
	facts, err := Check(ctx, s, Request{Progress: progress})
	isCopy = err == nil && facts.Decide() == mirror.Adoptable
	if isCopy && facts.Damaged {
		log.Warn("this is a copy whose list of objects is damaged, so it may lack records: run nova verify, and keep its source until then", "in", Shown(s.Place()))
	}
	return isCopy, err
}

func (s patientStore) check(ctx context.Context, r Request) (mirror.Start, error) {
	for try := 1; ; try++ {
		facts, err := s.examine(ctx, r)
		if err != nil {
			return facts, fmt.Errorf("check whether %s is a copy: %w", Shown(s.Place()), err)
		}
		switch fitness := facts.Decide(); {
		case fitness == mirror.Own, fitness == mirror.Adoptable, fitness == mirror.Unused:
			return facts, nil
		case try > 1: // During the first, another server may have begun to use the copy.
			return facts, s.refusal(ctx, &facts)
		}
	}
}

func (s patientStore) examine(ctx context.Context, r Request) (facts mirror.Start, err error) {
	facts = mirror.Start{Use: r.Use, Site: mirror.SiteOf(s.Place()), Receipt: r.Receipt}
	t, err := openTarget(ctx, s)
	facts.Damaged = errors.Is(err, errDamaged) && r.Use != mirror.ToCopy // For a source, that error has the remedy.
	if err != nil && !facts.Damaged {
		return facts, err
	}
	if r.Use == mirror.ToStart {
		facts.Bare, err = s.isBare(ctx)
		if err != nil {
			return facts, err
		}
	}
	if len(t.signs) == 0 && !facts.Bare && r.Receipt == "" && r.Use != mirror.ToCopy {
		return facts, nil
	}
	facts.Progress, err = readProgress(ctx, r.Progress)
	if err != nil {
		return facts, err
	}
	if t.number > 0 && !facts.Damaged {
		facts.State = &t.state
	}
	if facts.State != nil && t.isCopy() && r.Use == mirror.ToStart {
		facts.Listed, err = s.listAll(ctx)
		return facts, err
	}
	facts.Listed, err = s.listOwn(ctx, mirror.Prefix, keys.GenerationsPrefix, mirror.MovesPrefix)
	newest := mirror.NewestTerm(facts.Listed)
	if err != nil || newest != keys.TermObject(facts.Generation, facts.Term) {
		return facts, err
	}
	facts.NewestNonce, err = s.unseal(ctx, facts.Listed, newest)
	if errors.Is(err, errGone) || errors.Is(err, errDamaged) { // It proves nothing.
		facts.NewestNonce, err = "", nil
	}
	return facts, err
}

// readProgress repeats a read that fails. It returns the zero value with an error, and if read is nil.
func readProgress(ctx context.Context, read func(context.Context) (mirror.Progress, error)) (p mirror.Progress, _ error) {
	if read == nil {
		return p, nil
	}
	err := retry.Policy{Tries: 3, Backoff: 200 * time.Millisecond}.Do(ctx, func(ctx context.Context) (done bool, _ error) {
		found, err := read(ctx)
		if err == nil {
			p = found
		}
		return err == nil, err
	})
	return p, err
}

// isBare is mirror.Start.Bare. It usually takes one request.
func (s patientStore) isBare(ctx context.Context) (bool, error) {
	for _, prefix := range []string{keys.TermsPrefix, keys.ManifestsPrefix, keys.LogsPrefix, keys.SlotsPrefix, "data/"} {
		var page core.Reply
		if err := s.retry(ctx, 0, func(ctx context.Context) (err error) {
			page, err = s.do(ctx, core.List(s.Name(), prefix, "", 1), nil)
			return err
		}); err != nil || len(page.Items) > 0 {
			return false, err
		}
	}
	return true, nil
}

func (s patientStore) refusal(ctx context.Context, facts *mirror.Start) error {
	const orRestore = "If that is lost or outdated, restore from this one into an empty metastore, which gives up what only the other has"
	var why string
	switch fitness := facts.Decide(); {
	case fitness == mirror.OtherUpload && facts.Use == mirror.ToRestore:
		why = fmt.Sprintf("the upload was never compared with its directory: first start nova serve on that directory with --bucket local=%s. "+
			"If the directory is lost, give --accept-loss, which gives up what the upload lacks", s.Place())
	case fitness == mirror.OtherUpload:
		why = fmt.Sprintf("it has another upload than the one to which the server has moved, without the empty object %s: give the --bucket with which the server last ran. %s",
			facts.Receipt, orRestore)
	case fitness == mirror.Abandoned, fitness == mirror.Diverged:
		why = fmt.Sprintf("the cluster has moved or been restored, and this metastore last wrote to another bucket%s: give that as --bucket, as its servers have it. %s",
			s.suggestion(ctx, facts), orRestore)
	default:
		return fmt.Errorf("nothing was changed: %s is a copy that %w, because %s: stop all servers, repeat the nova backup copy that made it, and then start on the copy. Until then the records are in its source. %s",
			Shown(s.Place()), ErrIncomplete, map[mirror.Fitness]string{
				mirror.Unfinished: "it is unfinished",
				mirror.MadeLive:   "the cluster was not known to be stopped when it was made",
				mirror.Outdated:   "the cluster has run since it was made",
				mirror.Harmed:     "some of its objects are missing or damaged",
			}[fitness], orRestore)
	}
	return fmt.Errorf("nothing was changed: %s %w, because %s", Shown(s.Place()), ErrIncomplete, why)
}

// suggestion names the copy of this bucket to which the metastore has gone, if a run has recorded one.
func (s patientStore) suggestion(ctx context.Context, facts *mirror.Start) string {
	ctx, cancel := context.WithTimeout(ctx, 5*time.Second)
	defer cancel()
	copies, _ := readRecords[Done](ctx, s, facts.Listed, mirror.DonePrefix) // They only improve the message.
	newest := mirror.NewestTerm(facts.Listed)
	found := first(copies, func(d Done) bool { return mirror.SiteOf(d.To) == facts.ProposedIn })
	if facts.ProposedIn == "" && newest != "" {
		found = first(copies, func(d Done) bool { return d.StoppedIn == newest })
	}
	if found.To == "" {
		return ""
	}
	return ", such as " + Shown(found.To)
}
