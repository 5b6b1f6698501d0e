package client

import (
	"context"
	"fmt"
	"sync"

	"nova/internal/human"
	"nova/prod/s2"
)

// Reconfigured is a stream that Prefix.Configure has changed.
type Reconfigured struct {
	Stream string
	Was    *s2.StreamConfig // nil: the token may not read it
	Is     s2.StreamConfig
}

// PlanConfigure returns what Configure would act on, and changes nothing.
func (p *Prefix) PlanConfigure(ctx context.Context) (Extent, error) {
	return p.extent(ctx, s2.OpReconfigureStream)
}

// Configure applies a patch to each of the streams, and calls done for each, one call at a time. It passes over a
// stream that is deleted meanwhile, and can miss one that is created meanwhile. After an error it can be repeated.
func (p *Prefix) Configure(ctx context.Context, patch s2.StreamPatch, done func(Reconfigured) error) error {
	var mu sync.Mutex
	configure := func(ctx context.Context, name string) error {
		change, err := p.c.Stream(p.basin, name).reconfigure(ctx, patch)
		switch {
		case s2.HasCode(err, s2.CodeStreamNotFound):
			return nil
		case err != nil:
			return fmt.Errorf("configure %s: %w", human.Quote(name), err)
		}
		mu.Lock()
		defer mu.Unlock()
		return done(change)
	}
	return p.eachPage(ctx, s2.OpReconfigureStream, func(names []string) error {
		// An interruption lets the requests in flight end, or nobody would learn their former settings.
		return concurrently(ctx, names, func(ctx context.Context, name string) error { return configure(context.WithoutCancel(ctx), name) })
	})
}

func (s *Stream) reconfigure(ctx context.Context, patch s2.StreamPatch) (Reconfigured, error) {
	change := Reconfigured{Stream: s.name}
	was, err := s.Config(ctx)
	if err == nil {
		change.Was = &was
	} else if !s2.HasCode(err, s2.CodePermissionDenied) {
		return change, err
	}
	change.Is, err = s.Configure(ctx, patch)
	return change, err
}
