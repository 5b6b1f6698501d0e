package client

import (
	"nova/internal/positions"
	"nova/prod/s2"
)

// Gone is the event that a stream of a Worker no longer exists.
type Gone struct {
	Stream, ID string
	Cause      GoneCause
}

// GoneCause says what is known of why a stream is gone.
type GoneCause string

// The causes.
const (
	// WasDeleted says that a client or delete-on-empty has deleted the stream.
	WasDeleted GoneCause = "deleted"
	// Vanished says that the stream is missing after a restore or a takeover. It was deleted, or a restored copy lacks
	// it. In the second case the worker's results may be the last copy of its records.
	Vanished GoneCause = "vanished"
)

// forget drops a stream that is gone. If the generation has changed since it was last seen, nobody may have deleted
// it: a takeover looks like the restore of a copy.
func (r *work) forget(p positions.Position, restored bool) error {
	r.Report(Notice{
		Kind: Deleted, Stream: p.Stream, ID: p.ID, From: p.Next, To: max(p.Next, p.Listed),
		Restored: restored, Missed: restored || p.Listed > p.Next,
	})
	return r.drop(p, restored)
}

// drop removes a position only after its event, so that a failure repeats the event.
func (r *work) drop(p positions.Position, restored bool) error {
	event := Gone{Stream: p.Stream, ID: p.ID, Cause: WasDeleted}
	if restored {
		event.Cause = Vanished
	}
	if r.HandleGone != nil {
		if err := r.HandleGone(event); err != nil {
			return handlerError{err}
		}
	}
	r.file.Remove(p.ID)
	delete(r.behind, p.ID)
	if r.Room() > 0 {
		return nil
	}
	if err := r.save(); err != nil {
		return handlerError{err}
	}
	return nil
}

// handlerError is a failure of the caller's functions during a list. Unlike a failure of the list, it ends the work.
type handlerError struct{ error }

func (e handlerError) Unwrap() error { return e.error }

// predecessors finds the positions of the streams that had a name before. It is valid for one list.
type predecessors struct {
	byName map[string]string // the ids; nil: no stream was new yet
	scope  string
}

// forgetReplaced forgets the streams whose id or name a listed one has taken, before any record of that one is delivered.
// The end of the list would be too late: the list may fail, and a read of the old stream may be under way.
func (r *work) forgetReplaced(earlier *predecessors, s s2.StreamTail, origin s2.ListOrigin) (err error) {
	switch p, known := r.file.Get(s.ID); {
	case !known:
	case p.Created == s.CreatedAt.UnixMilli():
		return nil
	case p.Next > 0: // A restored copy has given the id out again.
		r.Report(Notice{Kind: Diverged, Stream: p.Stream, ID: p.ID, To: p.Next, Missed: true})
		err = r.drop(p, true)
	default:
		err = r.forget(p, true)
	}
	p, exists := r.file.Get(earlier.idOf(s.Name, r.file, origin))
	if err != nil || !exists || p.Stream != s.Name {
		return err
	}
	return r.forget(p, p.Generation != origin.Generation)
}

// idOf returns the id that a name had in the scope of a list, or "".
func (e *predecessors) idOf(name string, file *positions.File, origin s2.ListOrigin) string {
	if e.byName == nil || e.scope != origin.Scope {
		e.byName, e.scope = map[string]string{}, origin.Scope
		for p := range file.All() {
			if p.Scope == origin.Scope {
				e.byName[p.Stream] = p.ID
			}
		}
	}
	return e.byName[name]
}
