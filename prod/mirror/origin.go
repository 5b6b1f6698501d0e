package mirror

import (
	"context"
	"errors"
	"slices"

	"nova/core"
	"nova/core/keys"
	"nova/core/mirror"
	"nova/prod/store"
)

// Trace gathers the facts for mirror.Provenance.Decide, apart from those of an unused copy. It takes them from the
// first of a cluster's standard stores that has the newest term, and returns that too. It writes nothing.
func Trace(ctx context.Context, standard []*store.Store) (*store.Store, mirror.Provenance, error) {
	var newest patientStore
	var p mirror.Provenance
	for i, s := range standard {
		found, err := patientStore{Store: s}.provenance(ctx)
		if err != nil {
			return nil, p, err
		}
		if i == 0 || mirror.NewestTerm(found.Listed) > mirror.NewestTerm(p.Listed) {
			newest, p = patientStore{Store: s}, found
		}
	}
	nonce, err := newest.unseal(ctx, p.Listed, mirror.NewestTerm(p.Listed))
	if errors.Is(err, errGone) || errors.Is(err, errDamaged) { // It proves nothing.
		return newest.Store, p, nil
	}
	p.NewestNonce = nonce
	return newest.Store, p, err
}

func (s patientStore) provenance(ctx context.Context) (mirror.Provenance, error) {
	listed, err := s.listOwn(ctx, keys.TermsPrefix, mirror.ChoicesPrefix, mirror.MovesPrefix)
	return mirror.Provenance{Site: mirror.SiteOf(s.Place()), Listed: listed}, err
}

// RecordOrigin notes in a copy that its restore begins, and with which choice. It replaces any earlier note.
func RecordOrigin(ctx context.Context, s *store.Store, o mirror.Origin) error {
	t := patientStore{Store: s}
	p, err := t.provenance(ctx)
	if err != nil {
		return err
	}
	key := p.ChoiceKey(o)
	if _, err := t.create(ctx, key, ""); err != nil {
		return err
	}
	return t.delete(ctx, slices.DeleteFunc(keysUnder(p.Listed, mirror.ChoicesPrefix), func(other string) bool { return other == key })...)
}

// Unfinished returns the objects of an interrupted run that Take will remove from a copy, in the order of their keys.
func Unfinished(ctx context.Context, s *store.Store, state *mirror.State) ([]string, error) {
	if state == nil || state.Whole == "" || state.Pending == "" {
		return nil, nil
	}
	present, err := patientStore{Store: s}.listAll(ctx)
	surplus, lacking := state.Tidy(present)
	if err != nil || lacking > 0 {
		return nil, err
	}
	return surplus, nil
}

// Exists reports whether a store has an object.
func Exists(ctx context.Context, s *store.Store, key string) (exists bool, _ error) {
	t := patientStore{Store: s}
	err := t.retry(ctx, 0, func(ctx context.Context) error {
		reply, err := t.do(ctx, core.Stat(t.obj(key)), nil)
		exists = reply.Outcome == core.OK
		if reply.Outcome == core.Absent {
			return nil
		}
		return err
	})
	return exists, err
}

// SetMark creates or deletes an empty object, unless the store is as wanted.
func SetMark(ctx context.Context, s *store.Store, key string, wanted bool) error {
	exists, err := Exists(ctx, s, key)
	switch {
	case err != nil, exists == wanted:
		return err
	case exists:
		return patientStore{Store: s}.delete(ctx, key)
	}
	_, err = patientStore{Store: s}.create(ctx, key, "")
	return err
}
