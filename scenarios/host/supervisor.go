package host

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"slices"
	"strings"
	"time"

	"nova/core"
	"nova/core/format"
	"nova/core/keys"
	corerestore "nova/core/restore"
	"nova/prod/api"
	"nova/prod/cluster"
	"nova/prod/gate"
	"nova/prod/meta"
	"nova/prod/restore"
	"nova/prod/server"
	"nova/sim/world"
)

// volume is one database or directory. The lock of the stores guards it.
type volume struct {
	name  string
	world *world.World // nil: the judges follow it
	mark  string       // of its place: the name of a volume, or elsewhere

	refusable bool // it never served the cluster, and may see it served elsewhere
	barred    bool // it has had the time to see that
}

const elsewhere = "elsewhere"

// newVolume returns one with some rows, or an empty one. s.mu is held.
func (s *stores) newVolume(rows world.Meta) *volume {
	v := &volume{name: fmt.Sprint("volume ", len(s.volumes)), world: &world.World{Meta: rows}}
	v.world.Meta.KeepHistory(keptRevisions)
	s.volumes = append(s.volumes, v)
	return v
}

// mount has a volume answer at an address, in a new run of the database. s.mu is held.
func (r *run) mount(a *metaAddress, v *volume) {
	if !slices.Contains(r.s.addresses, a) {
		r.s.addresses = append(r.s.addresses, a)
	}
	a.volume, a.unjudged, a.down, a.connection = v, v.world, false, a.connection+1
	if a.changed = func() { r.followRestored(a) }; v.world == nil {
		r.s.address = a
	}
}

// unfollow leaves the judges a copy of the volume that they follow. s.mu is held.
func (s *stores) unfollow() {
	for _, v := range s.volumes {
		if v.world == nil {
			v.world = &world.World{Meta: s.world.Meta}
			s.world.Meta = snapshotFrom(&v.world.Meta, v.world.Meta.Rev())
		}
	}
	s.remount()
}

func (s *stores) remount() {
	for _, a := range s.addresses {
		a.unjudged = a.volume.world
	}
}

// noteRestore judges a request that begins or continues a restore into a volume. s.mu is held.
func (s *stores) noteRestore(v *volume, op *core.Op) {
	if !slices.ContainsFunc(op.Txn, func(w core.Write) bool { return w.Verb == core.VPut && w.Version.Key == keys.RestoringKey }) {
		return
	}
	if v.barred {
		s.say(v.name + " has never served the cluster, has seen it served elsewhere, and takes over")
	}
	if v.world == nil {
		s.unfollow()
	}
}

// followRestored has the judges follow a volume once a restore or a first start has published it. s.mu is held.
func (r *run) followRestored(a *metaAddress) {
	s, meta := r.s, &a.volume.world.Meta
	row, _ := meta.Lookup(keys.ClusterKey)
	m, _ := format.DecodeMembership(row.Val) // It has no store if the row is missing.
	if generation := generationIn(meta); len(m.Stores) > 0 && generation > s.generation {
		s.unfollow()
		s.generation, r.told.logged, s.address, a.volume.world = generation, 0, a, nil
		s.remount()
		r.follow(*meta)
	}
}

// sharedDatabase implements server.Place.
type sharedDatabase struct{ *database }

// Session begins a session whose Close always gives the lease back. A question is shorter than a lock's
// life here, unlike in production, so a lock that stayed would leave a server silent for a whole question.
func (d sharedDatabase) Session(ttl core.Ms, log *slog.Logger) (meta.Session, error) {
	s, err := d.database.Session(ttl, log)
	return releasingSession{s.(*session)}, err
}

type releasingSession struct{ *session }

func (s releasingSession) Close(ctx context.Context) error {
	id := s.Lease()
	err := s.session.Close(ctx)
	if err == nil && id != "" && s.net.cuts.between(s.p, toMetastore) == intact {
		s.s.locked(func() {
			s.s.at(s.address).Revoke(id)
			s.s.Publish()
		})
	}
	return err
}

// onVolume sends a request that runs a function as it lands.
func (d sharedDatabase) onVolume(ctx context.Context, f func(*volume) bool) (bool, error) {
	result := make(chan bool, 1)
	if _, err := d.CallAnd(ctx, core.Get(keys.ClusterKey), "", func() { result <- !d.address.down && f(d.address.volume) }); err != nil {
		return false, err
	}
	return <-result, nil
}

func (d sharedDatabase) HasServed(ctx context.Context) (bool, error) {
	return d.onVolume(ctx, func(v *volume) bool { return v.mark == v.name })
}

func (d sharedDatabase) HasMoved(ctx context.Context) (bool, error) {
	return d.onVolume(ctx, func(v *volume) bool { return v.mark != v.name && v.mark != "" })
}

func (d sharedDatabase) IsKnownCopy(ctx context.Context) (bool, error) {
	return d.onVolume(ctx, func(v *volume) bool { return v.mark == elsewhere })
}

// IsInUse is asked only about a copy that lacks nothing, which no run makes.
func (sharedDatabase) IsInUse(context.Context, time.Duration) (bool, error) { return false, nil }

func (d sharedDatabase) MarkPlace(ctx context.Context) error {
	_, err := d.onVolume(ctx, func(v *volume) bool { v.mark = v.name; return true })
	return err
}

func (d sharedDatabase) MarkCopy(ctx context.Context) error {
	_, err := d.onVolume(ctx, func(v *volume) bool { v.mark = elsewhere; return true })
	return err
}

// superviseEmptyNodes starts a supervisor at each node, which starts nothing until node.down is cleared.
func (r *run) superviseEmptyNodes() {
	serving := r.serving.start()
	r.auditing.start()
	r.s.locked(func() { r.s.generation = 0 })
	for _, n := range r.stars {
		n.down.Store(true)
		r.newProcess(n, 0)
		r.serving.all.Go(func() {
			n.awaitUse(serving)
			r.supervise(serving, n)
		})
	}
}

func (n *node) awaitUse(ctx context.Context) {
	for sleep(ctx, 50*time.Millisecond); n.down.Load() && ctx.Err() == nil; {
		sleep(ctx, 50*time.Millisecond)
	}
}

// starsInUse leaves out the nodes that an operator has given up.
func (r *run) starsInUse() []*node {
	return slices.DeleteFunc(slices.Clone(r.stars), func(n *node) bool { return r.shape.deployed && n.down.Load() })
}

// supervise runs nova serve at a node again and again, until ctx ends.
func (r *run) supervise(ctx context.Context, n *node) {
	for life := 1; ctx.Err() == nil; life++ {
		p := r.newProcess(n, life)
		if r.serveOnce(ctx, n, p) != nil {
			sleep(ctx, 2*time.Second)
		}
		n.awaitUse(ctx)
	}
}

// serveOnce is the life of one process. It returns an error if that has ended by itself.
func (r *run) serveOnce(ctx context.Context, n *node, p *process) error {
	p.lives.Store(true)
	defer p.lives.Store(false)
	var address *metaAddress
	if r.s.locked(func() { address = n.address }); address.machine != nil {
		p.files = address.machine.open()
		defer p.files.close()
	}
	life, end := r.untilEnded(ctx, n, p)
	defer end()
	config := r.config(p)
	r.s.locked(func() { p.address = address })
	var place server.Place
	var hasStarted bool
	if p.files != nil {
		config.Meta = r.metastore(p, address)
		p.files.describe(&config)
	} else {
		database := sharedDatabase{r.s.database(r.net, p, address)}
		config.Meta, place = database, database
	}
	given := server.Config{
		Restore: r.shape.recovers, TakeOver: r.shape.takesOver, Shared: place != nil, Log: config.Log,
		Options: restore.Options{IssuedTokens: r.leftInUnit()},
		CheckFiles: func() (err error) {
			if p.tokensFile != "" {
				_, err = api.ReadTokens(p.tokensFile, config.Log)
			}
			return err
		},
		Connect: func(context.Context) (server.Connection, error) {
			return server.Connection{Config: config, Name: "the database", Place: place, Close: func() {}}, nil
		},
		Observer: r.restoreObserver(n, config.Log),
		Roles: func(serving context.Context, c *cluster.Cluster) (server.Roles, error) {
			c.Journal, c.Memory = r.turns, r.newMemory()
			p.waits.Store(nil)
			hasStarted = true
			return r.judged(ctx, serving, n, p, r.star(n, p, c)), nil
		},
		Unready: func(why string) { p.waits.Store(&why) },
	}
	var change func(*launch)
	l := launch{process: p, config: &config, server: &given}
	if r.s.locked(func() { change = n.change }); change != nil {
		change(&l)
	}
	began := time.Now()
	err := server.Run(life, given)
	if life.Err() != nil {
		if errors.Is(err, gate.ErrSuperseded) && errors.Is(err, p.ended) {
			r.s.blame(fmt.Sprintf("server %s is replaced while it stops, and fails: %v", p.name, err))
		}
		return nil
	}
	if l.exits != nil {
		l.exits(err)
		return err
	}
	config.Log.Info("a server exits", "err", err)
	if isPlainStart := p.files != nil && !given.Restore && !hasStarted; isPlainStart && r.net.mayFailCommand(p.name, began, err, usesNoServer) {
		return err // Without --restore, a start reports a failure as a command does.
	}
	r.s.locked(func() {
		if err != nil && !r.net.allows(strangerExits, p.address.volume.refusable) {
			r.s.say(fmt.Sprintf("server %s exits, and its state can pass: %v", p.name, err))
		}
	})
	return err
}

// restoreObserver lets r.strikesRestorer hit a server that has begun its generation, and judges the result.
func (r *run) restoreObserver(n *node, log *slog.Logger) restore.Observer {
	return func(o *restore.Options) func(*restore.Restored, error) error {
		progress, p := o.Progress, n.p.Load()
		o.Progress = func(report corerestore.Report) {
			p.restores.Store(report.Generation)
			if progress(report); report.Phase == corerestore.Waiting {
				if strike := r.strikesRestorer.Swap(nil); strike != nil {
					(*strike)(n)
				}
			}
		}
		return func(report *restore.Restored, err error) error {
			defer p.restores.Store(0)
			r.checkOwnBucket(report)
			log.Info("a restore has ended", "generation", report.Generation, "err", err)
			if len(report.Losses) > 0 || (err != nil && strings.Contains(err.Error(), "--accept-loss")) {
				r.s.blame(fmt.Sprintf("a restore reports losses: %q, %v", report.Losses, err))
			}
			return err
		}
	}
}
