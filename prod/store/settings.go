package store

import (
	"context"
	"crypto/rand"
	"fmt"
	"slices"
	"strings"
	"time"

	"nova/core"
	"nova/core/format"
	"nova/prod/store/provider"
)

// Verdict is what a bucket's settings mean for a cluster.
type Verdict struct {
	Dangers []string // would take live objects, prevent their deletion, or keep deleted ones for ever
	refusal error    // why no process may start
	ofRules bool     // lifecycle rules are among the causes of the refusal
}

// allowRulesFlag sets Config.AllowUnsafeLifecycle.
const allowRulesFlag = "--s3-allow-unsafe-lifecycle"

// refusalOfServer adds the flag that only a cluster's own processes heed, and no check or copy.
func (v Verdict) refusalOfServer() error {
	if !v.ofRules {
		return v.refusal
	}
	return fmt.Errorf("%w. To accept the risk of such a rule, as while you move the records away, give a server %s", v.refusal, allowRulesFlag)
}

// judge decides about a bucket's settings: for a start, for nova bucket check, and for a running server.
// Old versions, and an expiry that only a write has shown, keep a cluster from beginning to use a bucket, but never
// from going on.
func (s *Store) judge(found provider.Settings, inUse bool) Verdict {
	v := Verdict{Dangers: slices.Concat(found.Expiring, found.Unsafe)}
	refused := slices.Clone(found.Unsafe)
	if len(found.Expiring) > 0 && !s.e.allowUnsafeLifecycle {
		refused, v.ofRules = append(refused, found.Expiring...), true
	}
	if found.Expiry != "" {
		v.Dangers = append(v.Dangers, found.Expiry)
		if !inUse && !s.e.allowUnsafeLifecycle {
			refused, v.ofRules = append(refused, found.Expiry), true
		}
	}
	if found.Versions != "" && !s.e.allowVersioning {
		conjunction := "or"
		if found.RulesUnseen {
			conjunction = "and then"
		}
		danger := found.Versions + ", " + conjunction + " give --s3-allow-versioning"
		v.Dangers = append(v.Dangers, danger)
		if !inUse && !found.Suspended {
			refused = append(refused, danger)
		}
	}
	if len(refused) > 0 {
		v.refusal = lacksf("%s", strings.Join(refused, "; "))
	}
	return v
}

// Verdict judges the settings as Probe, Recheck or Dangers has last seen them. It sends nothing.
func (s *Store) Verdict() Verdict {
	if last := s.settings.Load(); last != nil {
		return s.judge(*last, true)
	}
	return Verdict{}
}

// remember stores the settings, and returns them. What could not be read stays as it was last seen, so
// that a withdrawn permission ends no alert.
func (s *Store) remember(found provider.Settings) provider.Settings {
	last := s.settings.Load()
	if last != nil && found.DangersUnread {
		found.Expiring, found.Unsafe = last.Expiring, last.Unsafe
	}
	if last != nil && found.VersionsUnread {
		found.Versions, found.Suspended, found.RulesUnseen = last.Versions, last.Suspended, last.RulesUnseen
	}
	if last != nil && found.ExpiryUnread {
		found.Expiry = last.Expiry
	}
	if found.Versioned || !found.VersionsUnread {
		s.versioning.Store(&seenVersioning{found.Versioned, time.Now()})
	}
	s.settings.Store(&found)
	return found
}

// seenVersioning is provider.Settings.Versioned at some time.
type seenVersioning struct {
	versioned bool
	at        time.Time
}

// unversionedFor is for how long a bucket counts as unversioned once that was seen. Auditors check more often.
const unversionedFor = time.Hour

// Versioned reports whether deleted objects may remain as old versions, as Probe, Recheck or Dangers has recently
// seen it. It sends nothing.
func (s *Store) Versioned() (versioned, known bool) {
	if !s.e.about.Networked {
		return false, true
	}
	last := s.versioning.Load()
	if last == nil {
		return false, false
	}
	return last.versioned, last.versioned || time.Since(last.at) < unversionedFor
}

// ReadVersioned is Versioned by the present settings, if the bucket shows them. It writes nothing.
func (s *Store) ReadVersioned(ctx context.Context) (versioned, known bool) {
	found, err := s.readSettings(ctx)
	return found.Versioned, found.Versioned || (err == nil && !found.VersionsUnread)
}

func (s *Store) readSettings(ctx context.Context) (provider.Settings, error) {
	return s.e.inspect(&probe{s: s, ctx: ctx, findings: &findings{quiet: true}}, "")
}

// Dangers reads the bucket's settings, and returns Verdict.Dangers.
// Settings that Nova may not read count as they were last seen. It writes nothing.
func (s *Store) Dangers(ctx context.Context) ([]string, error) {
	found, err := s.readSettings(ctx)
	if err != nil {
		return nil, err
	}
	return s.judge(s.remember(found), true).Dangers, nil
}

// CheckNew refuses a bucket whose settings do not suit a cluster that is about to use it, or that refuses to
// show its lifecycle rules. Settings that it fails to send now are left to the cluster's first Probe.
func (s *Store) CheckNew(ctx context.Context, c format.Cluster) error {
	ctx, cancel := context.WithTimeout(ctx, max(firstTryWithin, firstTryRequests*s.e.Latency()))
	defer cancel()
	scratch := s.e.root + c.ID + "/" + ProbePrefix + strings.ToLower(rand.Text())
	found, err := s.e.inspect(&probe{s: s, ctx: ctx, findings: &findings{judged: []format.Cluster{c}, quiet: true}}, scratch)
	refusal := s.judge(found, false).refusalOfServer()
	if refusal == nil && found.Denied != "" && !s.e.allowUnsafeLifecycle {
		refusal = lacksf("Nova may not read the lifecycle rules, and one that expires objects would delete live records: "+
			"%s, or make sure that there is no such rule and give %s", found.Denied, allowRulesFlag)
	}
	if err == nil && refusal != nil {
		return fmt.Errorf("store %s (%s): %s: %w", s.name, s.place(), settingsCheck.name, refusal)
	}
	return nil
}

// Recheck repeats the checks of Probe that can refuse a start, on a store that is in use. Its error wraps
// ErrAbility if the store no longer behaves as Nova needs. For the bucket's settings, see Verdict.
func (s *Store) Recheck(ctx context.Context) error {
	if !s.e.about.Networked { // A directory has no settings, and its behaviour is Nova's own.
		return nil
	}
	p := &probe{s: s, ctx: ctx, findings: &findings{quiet: true}}
	defer p.cleanUp()
	if err := p.run([]check{firstCheck}); err != nil {
		return err
	}
	return concurrently(s.requiredSequences(), p.runApart)
}

// inUse reports whether the bucket already holds a cluster that is judged.
func (p *probe) inUse() bool { return p.s.e.inUse || len(p.judged) > 0 }

// settings refuses the bucket's settings, or warns of them.
func (p *probe) settings() error {
	var scratch string
	if p.s.e.cloud != nil {
		scratch = p.s.e.prefix + p.key("settings")
	}
	found, err := p.s.e.inspect(p, scratch)
	if err != nil {
		reply, err := failed(core.KList, err)
		return explain(reply, err, core.OK, "a request for them")
	}
	v := p.s.judge(p.s.remember(found), p.inUse())
	if p.quiet { // The checks that follow must run, whatever the verdict.
		return nil
	}
	if p.thorough && v.refusal == nil && len(v.Dangers) > 0 { // A check that passes says that the bucket is safe.
		v.refusal = lacksf("%s", strings.Join(v.Dangers, "; "))
	}
	warnings := found.Costly
	if v.refusal == nil {
		warnings = slices.Concat(warnings, v.Dangers)
	}
	for _, text := range warnings {
		p.s.e.log.Warn(text, "bucket", p.s.bucket)
	}
	for _, text := range found.Unseen {
		p.s.e.log.Info(text, "bucket", p.s.bucket)
	}
	if isID(p.s.e.cluster.ID) {
		return v.refusalOfServer()
	}
	return v.refusal
}

// inspectCloud repeats only reads: a second write of the scratch key would be refused.
func (p *probe) inspectCloud(scratch string) (provider.Settings, error) {
	inspect := func(ctx context.Context) (provider.Settings, error) {
		return p.s.e.cloud.Inspect(ctx, p.s.http, p.s.bucket, p.folders(), scratch)
	}
	if scratch != "" {
		return inspect(p.ctx)
	}
	return repeatFor(p.ctx, core.KList, inspect)
}
