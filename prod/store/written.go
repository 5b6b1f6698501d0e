package store

import (
	"context"
	"fmt"

	"nova/core"
	"nova/prod/store/provider"
)

// Written is when an object was written, by the store's clock and to the second. It is for people:
// whether the object stands is for Do to say.
func (s *Store) Written(ctx context.Context, key string) (core.Ms, error) {
	return s.medium.writtenAt(ctx, s.e.prefix+key)
}

func (s remote) writtenAt(ctx context.Context, key string) (core.Ms, error) {
	out, err := repeatFor(ctx, core.KStat, func(ctx context.Context) (provider.Object, error) { return s.objects.Stat(ctx, s.http, key) })
	if err != nil {
		return 0, fmt.Errorf("ask store %s when %s was written: %w", s.name, key, err)
	}
	if out.Written.IsZero() {
		return 0, fmt.Errorf("store %s does not say when %s was written", s.name, key)
	}
	return core.Ms(out.Written.UnixMilli()), nil
}
