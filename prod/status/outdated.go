package status

import (
	"context"
	"errors"

	"nova/core"
	"nova/core/backup"
	"nova/core/format"
	"nova/core/keys"
	"nova/prod/gate"
	"nova/prod/store"
)

// Outdated returns gate.ErrSuperseded or gate.ErrSetBack if a store shows that stars and auditors
// would refuse this etcd. What does not answer within seconds shows nothing.
func (o *Overview) Outdated(ctx context.Context) error {
	ctx, cancel := context.WithTimeout(ctx, storeWithin)
	defer cancel()
	generation, found, err := decoded(ctx, o, keys.GenerationKey, format.DecodeNumber)
	if err != nil || !found {
		return nil
	}
	findings := make(chan error, len(o.stores))
	for name, store := range o.stores {
		go func() { findings <- o.outdatedBy(ctx, name, store, uint32(generation)) }()
	}
	var finding error
	for range o.stores {
		if err := <-findings; err != nil && !errors.Is(finding, gate.ErrSuperseded) {
			finding = err
		}
	}
	return finding
}

func (o *Overview) outdatedBy(ctx context.Context, name core.Store, store *store.Store, generation uint32) error {
	const page = 100
	later, _ := store.Do(ctx, core.List(name, keys.GenerationsPrefix, keys.GenerationObject(generation), page), nil) // A failure lists nothing.
	for _, item := range later.Items {
		if _, err := keys.ParseGenerationObject(item.Key); err == nil {
			return gate.ErrSuperseded
		}
	}
	stamp, _, err := o.value(ctx, keys.StampKey)
	if err != nil {
		return nil
	}
	logged, _ := store.Do(ctx, core.List(name, keys.LogsPrefix, keys.LogEnd(generation, stamp.Rev), page), nil)
	if stamp, _, err = o.value(ctx, keys.StampKey); err != nil { // An object may be of a change since the first read.
		return nil
	}
	term, _, err := decoded(ctx, o, keys.TermKey, format.DecodeTerm)
	if err != nil {
		return nil
	}
	for _, item := range later.Items {
		if of, taken, err := keys.ParseTermObject(item.Key); err == nil && of == generation && taken > term.Proposed {
			return gate.ErrForked
		}
	}
	for _, item := range logged.Items {
		if backup.Lacks(generation, stamp.Rev, term.Current, item.Key) {
			return gate.ErrSetBack
		}
	}
	return nil
}
