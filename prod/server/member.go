package server

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"strconv"
	"sync"
	"time"

	"nova/prod/auditor"
	"nova/prod/roster"
	"nova/prod/star"
)

// releaseWithin bounds how long a process that steps aside tries to give its leases back.
const releaseWithin = 2 * time.Second

// task is a goroutine that can be ended. The zero value has ended.
type task struct {
	cancel  context.CancelFunc
	running sync.WaitGroup
}

func (t *task) start(run func(context.Context)) {
	var ctx context.Context
	ctx, t.cancel = context.WithCancel(context.Background())
	t.running.Go(func() { run(ctx) })
}

func (t *task) end() {
	if t.cancel != nil {
		t.cancel()
	}
	t.running.Wait()
}

func (r *Roles) name() string {
	switch {
	case len(r.Stars) > 0:
		return r.Stars[0].ID
	case len(r.Auditors) > 0:
		return r.Auditors[0].ID
	}
	return "process"
}

// describe fills in the process's row of the roster.
func (p *Process) describe(m *roster.Process) {
	m.Name, m.URL, m.Audits = p.roles.name(), p.url, len(p.roles.Auditors) > 0
	if m.Audits {
		m.BackupEvery = p.cluster.Dials.BackupEvery
	}
	if p.service == nil {
		return
	}
	m.Leads = p.service.Led()
	m.Settings = map[string]string{roster.TokensSetting: p.tokens.Digest(), "spread-streams": strconv.FormatBool(!p.roles.Together)}
	for _, star := range p.roles.Stars {
		m.Settings["min-replicas of class "+star.Class.String()] = strconv.Itoa(max(p.cluster.Dials.MinReplicas, 1))
	}
	maps.Copy(m.Settings, p.roles.Settings)
}

// supervise ends the stars and auditors while other processes can do their work and this one cannot,
// and starts them again afterwards.
func (p *Process) supervise(ctx context.Context) {
	var damper roster.Damper
	for range roster.Ticks(ctx, time.Second) {
		view := p.roster.View()
		var others roster.Readiness
		if !view.Current || view.Self.Slow {
			others = p.roster.CountReady(ctx)
		}
		// A server that alone has lost the metastore need not step aside: its leases end by themselves.
		if isolated := !view.Current && others.Ready > 0; isolated != view.Self.Isolated {
			p.roster.Announce(ctx, func(m *roster.Process) { m.Isolated = isolated })
		}
		if view.Self.Aside != "" || view.Self.Isolated {
			p.closeIdleConnections()
		}
		if view.Current || view.Self.Slow {
			needed := view.IsNeeded() || !view.Current && others.Ready == 0
			if err := p.standAside(ctx, &view, damper.Next(time.Now(), p.roster.WhyAside(others), needed)); err != nil {
				p.Fail(fmt.Errorf("return to work: %w", err))
				return
			}
		}
		if p.service != nil {
			p.service.Balance(ctx, p.Log)
		}
	}
}

// standAside ends or starts the parts. Without a reason, all of them run.
func (p *Process) standAside(ctx context.Context, view *roster.View, reason string) error {
	if reason != "" && reason != view.Self.Aside {
		p.Log.Error("this process steps aside: others take its streams and background jobs", "because", reason)
		p.roster.Announce(ctx, func(m *roster.Process) { m.Aside = reason })
	}
	if reason != "" && len(p.Stars) > 0 {
		end := (*star.Star).Close // It acknowledges what it has taken, which needs the buckets.
		if len(view.Self.Failing) > 0 {
			end = (*star.Star).Abandon
		}
		p.handOver(func(stars []*star.Star) { release(stars, end) })
	}
	if audits := reason == "" || !view.HasOtherAuditor(); !audits {
		p.parts.Lock()
		auditors := p.Auditors
		p.Auditors = nil
		p.parts.Unlock()
		release(auditors, (*auditor.Auditor).Close)
	} else if len(p.Auditors) == 0 {
		if err := p.startAuditors(); err != nil {
			return err
		}
	}
	if reason != "" || view.Self.Aside == "" {
		return nil
	}
	p.Log.Warn("this process returns to work")
	defer p.roster.Announce(ctx, func(m *roster.Process) { m.Aside = "" })
	return p.startStars()
}

func release[T any](parts []T, end func(T, context.Context) error) {
	ctx, cancel := context.WithTimeout(context.Background(), releaseWithin)
	defer cancel()
	for _, part := range parts {
		_ = end(part, ctx) // If this fails, the leases run out.
	}
}

// handOver takes the stars out of the process, which forwards every request from then on.
func (p *Process) handOver(end func([]*star.Star)) {
	p.parts.Lock()
	stars := p.Stars
	p.Stars = nil
	p.parts.Unlock()
	p.service.HandOver(func() {
		for class := range p.serving {
			p.serving[class].Store(nil)
		}
	}, func() { end(stars) })
}

func (p *Process) startStars() error {
	for _, cfg := range p.roles.Stars {
		cfg.URL, cfg.Counters = p.url, p.Counters
		star, err := star.Start(p.cluster, cfg)
		if err != nil {
			return err
		}
		p.parts.Lock()
		p.Stars = append(p.Stars, star)
		p.parts.Unlock()
		p.serving[cfg.Class].Store(star)
		go func() {
			if <-star.Done(); star.Err() != nil || p.serving[cfg.Class].Load() == star {
				p.Fail(errors.Join(fmt.Errorf("server %s has ended", cfg.ID), star.Err()))
			}
		}()
	}
	return nil
}

func (p *Process) startAuditors() error {
	for _, cfg := range p.roles.Auditors {
		cfg.Counters, cfg.BesideStars = p.Counters, len(p.roles.Stars) > 0
		auditor, err := auditor.Start(p.cluster, cfg)
		if err != nil {
			return err
		}
		p.parts.Lock()
		p.Auditors = append(p.Auditors, auditor)
		p.parts.Unlock()
		go func() {
			if <-auditor.Done(); auditor.Err() != nil {
				p.Fail(auditor.Err())
			}
		}()
	}
	return nil
}
