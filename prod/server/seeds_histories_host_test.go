package server

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"nova/core"
	"nova/core/format"
	"nova/core/keys"
	copies "nova/core/mirror"
	corerestore "nova/core/restore"
	"nova/core/serve"
	"nova/internal/retry"
	"nova/internal/shipped"
	"nova/internal/testkit/memstores"
	"nova/internal/testkit/steptest"
	"nova/prod/auditor"
	"nova/prod/cluster"
	"nova/prod/meta"
	"nova/prod/mirror"
	"nova/prod/restore"
	"nova/prod/star"
	"nova/prod/star/records"
	"nova/prod/store"
	"nova/prod/store/provider"
)

// history runs the commands of TestSeedsOfHistories. One server runs at a time.
type history struct {
	*steptest.Case
	t     *testing.T
	dials core.Dials
	note  func(event string)

	buckets    []*modelBucket
	metastores []*modelMetastore // that have rows
	last       *modelMetastore   // of the running server, or production's
	runs       int

	on     *cluster.Cluster
	star   *star.Star // nil: no server runs
	end    func(killed bool)
	stream uint64

	interruptAt corerestore.Phase // ends the servers whose restore reaches it; 0: none
}

func newHistory(t *testing.T, c *steptest.Case) *history {
	h := &history{Case: c, t: t, dials: shipped.Dials(), end: func(bool) {}}
	c.Latency, h.dials.Shards = time.Millisecond, 1
	return h
}

func (h *history) must(err error) {
	h.Helper()
	if err != nil {
		h.Fatal(err)
	}
}

// modelMetastore is a database or a directory, and what the operator has done to it.
type modelMetastore struct {
	stores  *memstores.Stores
	shared  bool
	place   string // "served", "moved", or "" if it is new
	receipt string // of a directory
	home    *modelBucket
	run     int // the last that it has
}

func (h *history) emptyMetastore() *modelMetastore {
	m := &modelMetastore{stores: memstores.Start(caseTB{h.t, h.Case}, h.dials), shared: steptest.Pick(h.Case, "a database", false, true)}
	m.stores.AllowDamage() // Its judge does not see the objects.
	return m
}

// snapshot keeps a copy of a metastore whose server has ended.
func (h *history) snapshot(of *modelMetastore, place string) *modelMetastore {
	m := *of
	m.stores, m.place = memstores.Start(caseTB{h.t, h.Case}, h.dials), place
	m.stores.AllowDamage()
	of.endLeases()
	of.stores.Locked(func() { m.stores.Locked(func() { m.stores.World.Meta = of.stores.World.Clone().Meta }) })
	h.metastores = append(h.metastores, &m)
	return &m
}

func (m *modelMetastore) endLeases() { m.stores.ReplaceLeases(func(core.Row) core.Ms { return 0 }) }

func (m *modelMetastore) rows() map[string]core.Row {
	all := map[string]core.Row{}
	m.stores.Locked(func() {
		for i := range m.stores.World.Meta.Len() {
			if row := m.stores.World.Meta.Row(i); !memstores.IsLock(row.Key) {
				all[row.Key] = row
			}
		}
	})
	return all
}

// process sends the requests of one command. The mutex of the case guards its fields.
type process struct {
	*history
	scheme string // both lead to the same buckets
	dead   atomic.Bool
	writes []string

	wasInterrupted atomic.Bool // see history.interruptAt

	fault, of   string // what happens to one request, whose name has this text
	skip        int    // such requests that come first
	wasHit      bool
	deniesNotes bool // for as long as the process runs
}

func (h *history) newProcess() *process {
	p := &process{history: h, scheme: steptest.Pick(h.Case, "scheme", "s3", "gs")}
	p.fault = steptest.Pick(h.Case, "one request", "", "hangs", "fails", "loses its reply")
	if p.fault != "" {
		p.of = steptest.Pick(h.Case, "of", copies.Prefix, "", "meta", keys.GenerationsPrefix, " write ")
		p.skip = h.Below("after", steptest.Pick(h.Case, "up to", 3, 12, 60))
	}
	return p
}

// send passes a request on, unless it meets the fault. One that hangs ends only with its context.
func (p *process) send(ctx context.Context, name string, request func() (core.Reply, error)) (core.Reply, error) {
	var fault string
	p.Locked(func() {
		if p.fault != "" && strings.Contains(name, p.of) {
			p.skip--
			if p.skip < 0 {
				fault, p.fault, p.wasHit = p.fault, "", true
			}
		}
	})
	if fault != "" {
		p.Logf("%s: it %s", name, fault)
	}
	switch {
	case fault == "hangs":
		_ = retry.Sleep(ctx, time.Hour) // The request fails either way.
	case fault == "loses its reply":
		_, _ = request()
	case fault == "" && !p.dead.Load():
		return request()
	}
	return core.Reply{Outcome: core.Unknown}, errors.Join(steptest.ErrFault, ctx.Err())
}

// namedCloud has a bucket of any name, under a scheme.
type namedCloud struct {
	provider.Cloud
	scheme string
}

func (c namedCloud) About() provider.About {
	return provider.About{Scheme: c.scheme, URL: "http://bucket.invalid", Networked: true}
}

const storeName = "local"

func (p *process) s3(b *modelBucket) store.Config {
	call := func(ctx context.Context, name string, effect func() core.Reply) (core.Reply, error) {
		if strings.Contains(name, " write ") || strings.Contains(name, " delete ") {
			p.Locked(func() { p.writes = append(p.writes, name) })
		} else if p.deniesNotes && strings.Contains(name, copies.DonePrefix) && strings.Contains(name, " open ") {
			return core.Reply{}, memstores.ErrForbidden
		}
		return p.send(ctx, name, func() (core.Reply, error) { return steptest.Call(ctx, p.Case, name, effect) })
	}
	in := &memstores.Directory{Name: b.name, Call: call, Objects: b.objects}
	return store.Config{Cloud: namedCloud{memstores.Bucket{Of: in}, p.scheme}, Renamed: map[string]string{storeName: b.name}, Log: quiet}
}

var quiet = slog.New(slog.DiscardHandler)

// processDatabase is a metastore as one process reaches it. Its reads of rows may meet the fault.
type processDatabase struct {
	meta.Database
	p  *process
	of *modelMetastore
}

func (d processDatabase) Rows(ctx context.Context, rev int64, from, end string, limit int) (core.Reply, error) {
	ctx, cancel := context.WithTimeout(ctx, 10*time.Second) // The adapters give up too.
	defer cancel()
	return d.p.send(ctx, "meta "+from, func() (core.Reply, error) { return d.Database.Rows(ctx, rev, from, end, limit) })
}

func (d processDatabase) HasServed(context.Context) (bool, error) { return d.of.place == "served", nil }
func (d processDatabase) HasMoved(context.Context) (bool, error)  { return d.of.place == "moved", nil }
func (processDatabase) IsKnownCopy(context.Context) (bool, error) { return false, nil }
func (d processDatabase) MarkPlace(context.Context) error         { return d.mark("its place") }
func (d processDatabase) MarkCopy(context.Context) error          { return d.mark("a copy") }

func (processDatabase) IsInUse(context.Context, time.Duration) (bool, error) { return false, nil }

func (d processDatabase) mark(what string) error {
	d.p.Locked(func() { d.p.writes = append(d.p.writes, "the mark of "+what) })
	return nil
}

func (p *process) config(m *modelMetastore, b *modelBucket) cluster.Config {
	return cluster.Config{
		Meta: processDatabase{m.stores.Meta, p, m}, Dials: p.dials, Log: quiet,
		S3: p.s3(b), Buckets: [core.Classes][]string{{storeName}, {storeName}}, Unprobed: m.home == nil || m.home == b,
	}
}

// supervise returns once the server serves, or with its refusal and its writes. An attended server that has
// ended after a fault is started once more.
func (h *history) supervise(m *modelMetastore, b *modelBucket, server Config) (writes []string, err error) {
	p := h.newProcess()
	p.deniesNotes = steptest.Pick(h.Case, "the notes of copies are denied", false, true)
	server.Shared = m.shared
	err = p.serve(m, b, server)
	var wasHit bool
	h.Locked(func() { wasHit, p.fault = p.wasHit, "" })
	if wasHit {
		h.note("a fault")
	}
	if err != nil && wasHit && !(&life{given: server}).mode().Unattended() && !p.wasInterrupted.Load() {
		err = p.serve(m, b, server)
	}
	h.Locked(func() { writes = slices.Clone(p.writes) })
	return writes, err
}

func (p *process) serve(m *modelMetastore, b *modelBucket, server Config) error {
	m.endLeases()
	opened, ended := make(chan *cluster.Cluster), make(chan error, 1)
	server.Log, server.Unready = quiet, func(string) {}
	server.Connect = func(context.Context) (Connection, error) {
		place := processDatabase{m.stores.Meta, p, m}
		return Connection{Config: p.config(m, b), Place: place, Copied: m.place == "moved", Receipt: m.receipt, Close: func() {}}, nil
	}
	ctx, cancel := context.WithTimeout(p.Context(), 30*time.Minute)
	p.Cleanup(cancel)
	server.Observer = func(o *restore.Options) func(*restore.Restored, error) error {
		progress := o.Progress
		o.Progress = func(r corerestore.Report) {
			progress(r)
			if p.interruptAt != 0 && r.Phase == p.interruptAt {
				p.wasInterrupted.Store(true)
				cancel()
			}
		}
		return func(_ *restore.Restored, err error) error { return err }
	}
	server.Roles = func(ctx context.Context, on *cluster.Cluster) (Roles, error) {
		opened <- on
		<-ctx.Done()
		return Roles{}, nil
	}
	go func() { ended <- Run(ctx, server) }()
	select {
	case err := <-ended:
		return err
	case p.on = <-opened:
	}
	p.Locked(func() { p.fault = "" })
	star, err := star.Start(p.on, star.Config{ID: "star"})
	p.must(err)
	auditor, err := auditor.Start(p.on, auditor.Config{ID: "auditor"})
	p.must(err)
	p.star, p.end = star, func(killed bool) {
		p.star, p.end = nil, func(bool) {}
		if killed {
			star.Kill()
			auditor.Kill()
		} else {
			p.must(errors.Join(star.Close(ctx), auditor.Close(ctx), p.on.LastBackup(ctx, lastBackupWithin)))
		}
		p.dead.Store(killed)
		cancel()
		<-ended                 //nolint:errcheck // The history judges the stores.
		time.Sleep(time.Second) // Its last requests land.
	}
	return nil
}

func (h *history) readRecords() (bodies []string) {
	h.inSession(func(session *star.Session) {
		var err error
		if h.stream == 0 {
			h.stream, err = session.Create(h.Context(), serve.Spec{Bucket: "b", Name: "s"})
			h.must(err)
		}
		_, err = h.star.Open(h.Context(), h.stream)
		h.must(err)
		_, err = session.Read(h.Context(), h.stream, 0, 0, func(r *records.Record) error {
			bodies = append(bodies, string(r.Body))
			return nil
		})
		h.must(err)
	})
	return bodies
}

func (h *history) appendRecord() {
	b := h.last.home
	body := fmt.Sprint(len(b.records), " of run ", b.run)
	pending, err := h.star.Append(h.Context(), h.stream, star.Bodies([]byte(body)))
	h.must(err)
	_, err = pending.Wait(h.Context())
	h.must(err)
	b.records = append(slices.Clone(b.records), body)
}

// inBucket runs one step of a command, without a fault.
func (h *history) inBucket(b *modelBucket, step func(*store.Store) error) {
	config := (&process{history: h}).s3(b)
	config.Cluster = h.on.Identity().Cluster
	s, err := mirror.Connect(config, storeName)
	h.must(err)
	defer s.Endpoint().Close()
	h.must(step(s))
}

// runCopy is nova backup copy. It also returns the command's writes.
func (h *history) runCopy(m *modelMetastore, asks string, isActive bool, from, to *modelBucket) (mirror.Result, []string, error) {
	p := h.newProcess()
	if asks == "empty" {
		m = h.emptyMetastore()
	}
	config := p.config(m, from)
	source := mirror.Source{Config: config.S3, Store: storeName}
	source.IsStopped = func(ctx context.Context, of format.Membership) bool {
		return restore.IsStopped(ctx, config, storeName, of)
	}
	source.Activity = func(context.Context) mirror.Activity {
		return map[bool]mirror.Activity{true: mirror.Active, false: mirror.Inactive}[isActive]
	}
	if asks != "unnamed" {
		source.Progress = func(ctx context.Context, of format.Cluster) (copies.Progress, error) {
			if asks == "unreachable" {
				return copies.Progress{}, steptest.ErrFault
			}
			return cluster.ReadProgress(ctx, config.Meta, of)
		}
	}
	target := mirror.Target{Open: func(context.Context) (store.Config, error) { return p.s3(to), nil }}
	r, err := mirror.Run(h.Context(), source, target, mirror.Options{Log: quiet})
	return r, p.writes, err
}
