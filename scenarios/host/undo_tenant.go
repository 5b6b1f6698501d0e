package host

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"slices"
	"strings"
	"sync"
	"time"

	"nova/core"
	"nova/core/backup"
	"nova/core/keys"
	"nova/core/law"
	corerestore "nova/core/restore"
	"nova/internal/testkit/memstores"
	"nova/prod/client"
	"nova/prod/cluster"
	"nova/prod/restore"
	"nova/prod/s2"
	"nova/prod/transfer"
)

// tenantsUndo is a tenant who deletes a stream, and recovers it under its old name while a producer retries.
// A stream outside the token's prefix has the same short name.
//
// Invariant: after a success the stream has exactly its old records, and then the producer's. No hold of it stays.
type tenantsUndo struct {
	*user
	api      *client.Client // of the administrator
	tenant   credential
	want     []string
	at       time.Time
	began    time.Time
	absorbed core.Ms // by when its slots were

	produce  sync.Once
	producer sync.WaitGroup
	fillDisk func() // is called once the result exists
}

const tenantsBasin, tenantsPrefix, tenantsStream = recoveredPrefix + "tenants", "acme/", "events"

const tenantsCommand = "recover as a tenant"

// undoAsTenant draws from a generator of its own.
func (r *run) undoAsTenant(fillDisk func()) {
	o := &tenantsUndo{user: r.newUser(71), began: time.Now(), fillDisk: fillDisk}
	defer o.over.CloseIdleConnections()
	o.api = must(o.connect(r.admin))
	o.prepare()
	defer o.abort(tenantsPrefix)
	defer o.abort("") // A run that has reached no server has not learnt its prefix.
	if !o.abandonOne() {
		return
	}
	finished := !r.shape.directory && o.oneIn(2) && o.recoverWithoutSlots()
	o.eventually("a tenant's recovery finishes", func() bool {
		began := time.Now()
		if !finished {
			_, err := o.command(tenantsStream, &process{name: tenantsCommand}).Run(context.Background())
			finished = err == nil
			o.require(finished || (o.mayFail(began, err) && !s2.HasCode(err, s2.CodeRateLimited)), "a tenant's recovery fails: %v", err)
		}
		return finished
	})
	o.startProducer()
	o.producer.Wait()
	o.judgeRecords()
	left := o.holds()
	o.require(left == nil || o.mayFail(o.began, nil), "a recovery has succeeded, and holds of its source stay: %+v", left)
}

// eventually is that of the run, and does not count the time with faults.
func (o *tenantsUndo) eventually(what string, holds func() bool) {
	isFaulty := func() bool { return o.r.net.faulty.Load() || o.r.net.isOngoing(metastoreLost) }
	for began := time.Now(); ; time.Sleep(200 * time.Millisecond) {
		wasFaulty := isFaulty() // One try can outlast both the faults and the bound.
		if holds() {
			return
		}
		if o.r.net.allows(tenantWaits, wasFaulty || isFaulty()) {
			began = time.Now()
		} else if time.Since(began) > recoverWithin {
			o.r.s.blame(fmt.Sprintf("not within %v: %s", recoverWithin, what))
			return
		}
	}
}

func (o *tenantsUndo) mayFail(began time.Time, err error) bool {
	return o.r.net.mayFailCommand(tenantsCommand, began, err, (*injection).delaysStars)
}

func (o *tenantsUndo) connect(as credential, options ...client.Option) (*client.Client, error) {
	var stars []string
	for _, n := range o.r.stars {
		stars = append(stars, n.name)
	}
	options = append(options, client.Over(o.over), client.Token(as.token), client.Patience(2*time.Second))
	return client.New(strings.Join(stars, ","), options...)
}

func (o *tenantsUndo) stream() *client.Stream {
	return o.api.Stream(tenantsBasin, tenantsPrefix+tenantsStream)
}

// prepare writes both streams, and issues the token.
func (o *tenantsUndo) prepare() {
	ctx := context.Background()
	isDone := func(err error) bool {
		return err == nil || s2.HasCode(err, s2.CodeExists) || errors.As(err, new(*client.Moved))
	}
	o.eventually("the tenants' basin is created", func() bool { return isDone(o.api.CreateBasin(ctx, tenantsBasin, s2.BasinConfig{})) })
	o.eventually("a tenant gets a token", func() bool {
		ops := opsNamed("list-streams create-stream get-stream-config reconfigure-stream append read check-tail")
		scope := s2.Scope{Basins: exactly(tenantsBasin), Streams: withPrefix(tenantsPrefix), Ops: ops}
		o.tenant = o.issue(s2.TokenInfo{ID: fmt.Sprint("acme", now()), AutoPrefixStreams: true, Scope: scope})
		return o.tenant.token != ""
	})
	fill := func(s *client.Stream, bodies ...string) {
		o.eventually("a tenant's stream is created", func() bool { return isDone(s.Create(ctx, s2.StreamConfig{})) })
		for i, body := range bodies {
			o.eventually("a tenant appends", func() bool {
				_, _ = s.Append(ctx, client.Batch{Records: []client.Record{client.Text(body)}, Match: client.At(uint64(i))}) // The tail tells.
				tail, _ := s.Tail(ctx)
				return tail.SeqNum > uint64(i)
			})
		}
	}
	o.want = []string{"first", "second", "third"}[:2+o.rng.IntN(2)]
	fill(o.api.Stream(tenantsBasin, tenantsStream), "foreign")
	fill(o.stream(), o.want...)
	o.at = time.UnixMilli(int64(o.r.takeInstant(nil).until))
}

// mayDelete tells the judges that one of the tenant's streams is about to be deleted, and returns its id.
func (o *tenantsUndo) mayDelete(name string) (id uint64) {
	o.r.s.locked(func() {
		id = o.r.told.idOf(&topic{basin: tenantsBasin, name: tenantsPrefix + name})
		if id != 0 {
			o.r.told.asks(law.Ask{Stream: id, Delete: true})
		}
	})
	return id
}

// command returns the recovery as the tenant types it, or as an operator does.
func (o *tenantsUndo) command(to string, p *process) *transfer.Recovery {
	as, prefix := o.tenant, pick(o.rng, "", tenantsPrefix)
	if o.oneIn(4) {
		as, prefix = o.r.admin, tenantsPrefix
	}
	return &transfer.Recovery{
		Config: o.r.config(p), At: o.at, Prefix: prefix, HoldFor: time.Minute,
		From: transfer.Name{Basin: tenantsBasin, Stream: tenantsStream}, To: transfer.Name{Basin: tenantsBasin, Stream: to},
		Connect:   func(options ...client.Option) (*client.Client, error) { return o.connect(as, options...) },
		OnPhase:   func(corerestore.Phase) {},
		OnWarning: func(text string) { o.r.log.Info("a tenant's recovery warns", "text", text) },
		OnCreated: func(transfer.Name) {
			o.startProducer()
			o.fillDisk()
			time.Sleep(200 * time.Millisecond)
		},
	}
}

// abandonOne begins a recovery under another name and leaves it, and then deletes the stream. It reports whether the
// time is held. Without faults, that command's clock may be a year ahead.
func (o *tenantsUndo) abandonOne() (held bool) {
	ctx, cancel := context.WithCancel(context.Background())
	defer cancel()
	command := o.command("abandoned", &process{name: tenantsCommand})
	command.OnCreated = func(transfer.Name) { cancel() }
	if o.r.shape.weather != stormy && o.oneIn(2) {
		command.HoldFor = 365 * 24 * time.Hour
	}
	_, err := command.Run(ctx)
	if u, _ := errors.AsType[*transfer.Unfinished](err); u == nil || !u.Held {
		o.require(o.mayFail(o.began, err), "an interrupted recovery does not hold its source: %v", err)
		return false
	}
	id := o.mayDelete(tenantsStream)
	o.eventually("a tenant's records are absorbed", func() (are bool) {
		o.r.s.locked(func() { are = o.r.told.stream(id).absorbedEnd() == uint64(len(o.want)) })
		return are
	})
	o.absorbed = now() + o.r.dials.Skew
	o.eventually("a tenant deletes a stream", func() bool {
		err := o.stream().Delete(context.Background())
		return (err == nil || s2.HasCode(err, s2.CodeStreamNotFound)) && o.mayDelete(tenantsStream) != id
	})
	if command.HoldFor > time.Minute {
		o.eventually("auditors delete a hold of a year", func() bool {
			time.Sleep(time.Second)
			return !slices.ContainsFunc(o.holds(), func(h restore.Held) bool { return h.Until > now()+backup.LongestHold })
		})
	}
	return true
}

// recoverWithoutSlots runs a command that finds no slot, as after auditors that ignore holds. Those delete only
// what a backup has absorbed. It may succeed if the records were rewritten in time.
func (o *tenantsUndo) recoverWithoutSlots() (finished bool) {
	o.eventually("a backup has a tenant's slots", func() (has bool) {
		o.r.s.locked(func() {
			has = slices.ContainsFunc(o.r.told.backups, func(b landedBackup) bool { return b.Began > o.absorbed })
		})
		return has
	})
	p := &process{name: tenantsCommand}
	p.meddler.Store(new(meddler(func(q *memstores.Request, _ *memstores.Trip) {
		if q != nil && q.HTTP.Method != http.MethodPut {
			q.Key = strings.Replace(q.Key, keys.SlotsPrefix, "absent/", 1)
			q.HTTP.URL.RawQuery = strings.ReplaceAll(q.HTTP.URL.RawQuery, "chain", "absent")
		}
	})))
	began := time.Now()
	_, err := o.command(tenantsStream, p).Run(context.Background())
	o.r.log.Info("a tenant's recovery without slots has ended", "err", err)
	o.require(!errors.As(err, new(*transfer.WrongTime)), "slots are missing, and the time is blamed: %v", err)
	u, _ := errors.AsType[*transfer.Unfinished](err)
	o.require(err == nil || (u != nil && u.Short) || o.mayFail(began, err), "a recovery does not say that slots are missing: %v", err)
	return err == nil
}

const producersRecord = "the producer's"

func (o *tenantsUndo) startProducer() {
	o.produce.Do(func() {
		o.producer.Go(func() {
			o.eventually("a producer appends to the recovered stream", func() bool {
				_, err := o.stream().Append(context.Background(), client.Batch{Records: []client.Record{client.Text(producersRecord)}})
				return err == nil
			})
		})
	})
}

func (o *tenantsUndo) judgeRecords() {
	var got []string
	o.eventually("a tenant's recovered stream is read", func() bool {
		got = nil
		for r, err := range o.stream().Read(context.Background(), client.From(0)) {
			if err != nil {
				return false
			}
			if body := string(r.Body); body != producersRecord || !slices.Contains(got, body) { // An undecided append is repeated.
				got = append(got, body)
			}
		}
		return true
	})
	o.require(slices.Equal(got, append(o.want, producersRecord)), "a tenant's stream had %q, and is recovered as %q", o.want, got)
}

// holds returns those of the tenants' basin.
func (o *tenantsUndo) holds() (own []restore.Held) {
	o.eventually("the holds are listed", func() bool {
		buckets, err := cluster.OpenBackups(context.Background(), o.r.config(&process{name: "ls"}), "")
		if err != nil {
			return false
		}
		defer buckets.Close()
		all, err := restore.Holds(context.Background(), buckets)
		for _, h := range all {
			if h.Basin == tenantsBasin {
				own = append(own, h)
			}
		}
		return err == nil
	})
	return own
}

// abort aborts the abandoned recovery, whose stream must go.
func (o *tenantsUndo) abort(prefix string) {
	o.eventually("an abandoned recovery is aborted", func() bool {
		command := o.command("abandoned", &process{name: tenantsCommand})
		command.Prefix = prefix
		command.Connect = func(options ...client.Option) (*client.Client, error) { return o.connect(o.r.admin, options...) }
		o.mayDelete("abandoned")
		err := command.Abort(context.Background(), func(string) {})
		return (err == nil || errors.Is(err, transfer.ErrNothingToAbort)) && (prefix == "" || o.mayDelete("abandoned") == 0)
	})
}
