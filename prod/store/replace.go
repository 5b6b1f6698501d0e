package store

import (
	"context"

	"nova/core"
	"nova/prod/driver"
)

// Replace writes an object whether or not its key exists or has a delete marker. Only nova backup copy
// needs it, to mend a copy. The store need not check the body's checksum.
func (s *Store) Replace(ctx context.Context, key string, body *driver.Body, notAfter core.Ms) error {
	if _, err := s.guard.admitRequest(ctx); err != nil {
		return err
	}
	return s.medium.overwrite(ctx, s.e.prefix+key, body, notAfter)
}

func (s remote) overwrite(ctx context.Context, key string, body *driver.Body, notAfter core.Ms) error {
	r := body.Open()
	defer func() { _ = r.Close() }()
	w := s.writeOf(key, body.N, notAfter)
	w.Body, w.Replace = r, true
	if err := s.objects.Put(ctx, s.http, w); err != nil {
		return faultOf(core.KCreate, err)
	}
	return nil
}
