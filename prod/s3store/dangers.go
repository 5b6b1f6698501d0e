package s3store

import (
	"context"

	"nova/core"
	"nova/internal/provider"
)

// Dangers reads the bucket's settings, and describes each that would take the cluster's live objects or prevent
// their deletion. Settings that Nova may not read have none: a probe warns of that. It writes nothing.
func (s *Store) Dangers(ctx context.Context) ([]string, error) {
	return s.e.dangers(&probe{s: s, ctx: ctx, findings: &findings{}})
}

func (p *probe) cloudDangers() ([]string, error) {
	found, err := repeatFor(p.ctx, core.KList, func(ctx context.Context) (provider.Settings, error) {
		return p.s.e.cloud.Inspect(ctx, p.s.http, p.s.bucket, p.folders(), "")
	})
	return found.Unsafe, err
}

func (p *probe) lifecycleDangers() ([]string, error) {
	dangers, err := p.readRules()
	if isFinal(core.KList, err) {
		return dangers, nil
	}
	return nil, faultOf(core.KList, err)
}
