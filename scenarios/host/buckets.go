package host

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"nova/core"
	coreadmin "nova/core/admin"
	"nova/core/keys"
	"nova/core/law"
	"nova/prod/admin"
	"nova/prod/auditor"
	"nova/prod/cluster"
	"nova/prod/star"
	"nova/sim/world"
)

// bucketFault is something that happens to a whole bucket, with what an operator does about it.
type bucketFault int

const (
	bucketOrder    bucketFault = iota // a process is given another home, and an earlier release has left objects there
	replicasReturn                    // one standard bucket is away, and then the other
	bucketGone                        // the second standard bucket is lost for good
	homeLost                          // the first one is
	fewReplicas                       // as replicasReturn, and stars need two replicas
	outagesFollow                     // as replicasReturn, without a pause between the outages
	numBucketFaults
)

const (
	home, second = "std", "std2"
	// recoverWithin bounds the time in which a star must take a bucket back, or go on without one.
	recoverWithin = 20 * time.Second
)

// runWithBucketFault is run for a cluster with two buckets of each class, which meets a bucketFault
// while its users work.
func (l Life) runWithBucketFault(f bucketFault) Report {
	l.shape = drawShape(l.Seed)
	l.shape.weather, l.shape.unprobed, l.shape.tokens = stormy, true, false
	l.shape.buckets = [core.Classes][]string{{home, second}, {"exp", "exp2"}}
	if f == fewReplicas {
		l.Dials = func(d *core.Dials) { d.MinReplicas = 2 }
	}
	r := l.begin()
	topics := []*topic{{name: "s", stamped: true}, {name: "s/a", maxAge: 1}, {name: "s1", class: core.Express}}
	until, over := context.WithCancel(context.Background())
	defer over()
	users := r.startUsers(until, topics, true)
	time.Sleep(time.Second + time.Duration(r.rng.Int64N(int64(l.For))))
	switch f {
	case bucketOrder:
		r.giveAnotherHome()
		r.misplaceAndRepair()
	case bucketGone:
		time.AfterFunc(recoverWithin, over) // If the command hangs, minutes of requests would be costly.
		r.loseSecondBucket()
	case homeLost:
		r.loseHome(func() { over(); users.Wait() })
	default:
		r.alternateOutages(f)
	}
	over()
	users.Wait()
	r.s.locked(func() { r.told.checkReplicas(r.dials.MinReplicas) })
	if f != homeLost && r.rng.IntN(3) == 0 {
		r.suffer(disaster{pick(r.rng, metastoreDeleted, metastoreOutlived, prefixEmptied), &recoveries{}})
		if len(r.rowsUnder("gone/")) > 0 { // The backup may have it unfinished; see docs/backup.md.
			r.decommission()
		}
	}
	return r.end(topics)
}

// takeAway has a bucket refuse all requests until another is named; "" names none.
func (r *run) takeAway(bucket string) { r.net.beginForGood(bucketAway, bucket) }

// operate opens the cluster for an operator's command.
func (r *run) operate(change func(*cluster.Config), do func(context.Context, *cluster.Cluster)) {
	ctx, cancel := context.WithTimeout(context.Background(), restWithin)
	defer cancel()
	config := r.config(&process{name: "operator"})
	if change != nil {
		change(&config)
	}
	c, err := cluster.Open(ctx, config)
	if err != nil {
		r.s.blame("an operator cannot open the cluster: " + err.Error())
		return
	}
	defer c.Close()
	do(ctx, c)
}

// eventually requires that something comes to hold within recoverWithin.
func (r *run) eventually(what string, holds func() bool) {
	for began := time.Now(); !holds(); time.Sleep(200 * time.Millisecond) {
		if time.Since(began) > recoverWithin {
			r.s.blame(fmt.Sprintf("not within %v: %s", recoverWithin, what))
			return
		}
	}
}

// suspendLaws lets the stores be changed behind the cluster's back. Resume judges them as they are then.
func (r *run) suspendLaws() (resume func()) {
	r.net.use(suspendedInvariants)
	return r.expect(anyViolation)
}

// takeObjects removes the objects under a prefix from a bucket, and puts them into another unless that is "".
func (r *run) takeObjects(from, to core.Store, prefix string, notes ...takenObjects) {
	r.s.locked(func() {
		b := r.s.world.Bucket(from)
		for i := b.Len() - 1; i >= 0; i-- {
			o := b.Object(i)
			if !strings.HasPrefix(o.Key, prefix) {
				continue
			}
			for _, taken := range notes {
				taken[o.Key] = true
			}
			if to != "" {
				r.s.applyLocked(core.Create(core.Obj{Store: to, Key: o.Key}, core.LiteralBody(o.Body.Read(0, o.Size())), now()+1), world.When{Admitted: now()})
			}
			r.s.applyLocked(core.Delete(core.Obj{Store: from, Key: o.Key}), world.When{Admitted: now()})
		}
		if to == "" && prefix == "" { // The whole bucket is lost.
			for _, u := range slices.Clone(b.Uploads()) {
				r.s.applyLocked(core.Abort(core.Obj{Store: from, Key: u.Key}, u.ID), world.When{Admitted: now()})
			}
		}
	})
}

// giveAnotherHome tries an auditor whose standard buckets are in another order. If it starts, the
// invariants judge its work.
func (r *run) giveAnotherHome() {
	r.operate(func(c *cluster.Config) { c.Buckets[core.Standard] = []string{second, home} }, func(_ context.Context, c *cluster.Cluster) {
		a, err := auditor.Start(c, auditor.Config{ID: "auditor-0"})
		if err == nil {
			time.Sleep(3 * time.Second)
			a.Kill()
		}
		if !errors.Is(err, cluster.ErrOtherHome) {
			r.s.blame(fmt.Sprintf("an auditor with another home is not refused for that: %v", err))
		}
	})
}

// misplaceAndRepair moves the settled objects out of the home, and repairs that under faults once
// some of them have died.
func (r *run) misplaceAndRepair() {
	moved := takenObjects{}
	defer r.expect(func(b law.Breach) bool {
		_, key, _ := strings.Cut(b.Key, ":")
		return moved[key] && (b.Law == law.Watched || b.Law == law.Reader) || r.told.lacks(moved, b)
	})()
	r.takeObjects(home, second, coreadmin.SettledPrefix, moved)
	r.s.locked(func() {
		for key := range moved {
			r.told.reaches(repairCompressed, r.told.kinds.settled[key])
		}
	})
	time.Sleep(time.Duration(2*r.dials.ReadGrace) * time.Millisecond)
	r.operate(nil, func(ctx context.Context, c *cluster.Cluster) {
		for try := range 8 {
			r.net.faulty.Store(try < 2)
			cut, cancel := context.WithTimeout(ctx, time.Duration(1+r.rng.IntN(300))*time.Millisecond<<(4*min(try, 2)))
			report, err := admin.RepairBuckets(cut, c, admin.RepairOptions{})
			if cancel(); try >= 2 && err == nil && report.Found == 0 {
				return
			}
			if report.Watched > 0 { // Their intents name the home, which those of an earlier release would not.
				time.Sleep(time.Duration(r.dials.OrphanGrace+r.dials.ReadGrace) * time.Millisecond)
			}
		}
		r.s.blame("objects are outside the home after eight repairs")
	})
}

// alternateOutages takes the second bucket away, and then the home.
func (r *run) alternateOutages(f bucketFault) {
	r.operate(nil, func(ctx context.Context, c *cluster.Cluster) {
		short := func() bool {
			nodes, err := admin.Nodes(ctx, c.Metadata)
			return err != nil || slices.ContainsFunc(nodes, func(n admin.Node) bool { return len(n.Replicas) < n.ConfiguredReplicas })
		}
		r.takeAway(second)
		if f != fewReplicas {
			r.appendEverywhere("first")
		}
		r.eventually("a star is shown with too few replicas", short)
		time.Sleep(time.Duration(r.rng.IntN(3000)) * time.Millisecond)
		if f != outagesFollow {
			r.takeAway("")
			r.eventually("every chain has all its replicas again", func() bool { return !short() })
		}
		if f == replicasReturn { // These streams leave the chains that have only the home, or would wait for it.
			r.appendEverywhere("first")
		}
		if f != fewReplicas {
			r.takeAway(home)
			r.appendEverywhere(newStream)
		}
		if f == replicasReturn {
			r.appendEverywhere("first")
		}
		r.takeAway("")
		r.appendEverywhere("first")
	})
}

// newStream has appendEverywhere take another stream for each try. One whose append was on its way to a
// chain's only bucket must wait for that bucket.
const newStream = "new"

// appendEverywhere requires that each star takes an append to a standard stream of its own, which is
// created if need be.
func (r *run) appendEverywhere(name string) {
	u := r.newUser(98)
	defer u.over.CloseIdleConnections()
	for _, star := range r.stars {
		t := &topic{name: name + "-" + star.name}
		r.eventually("star "+star.name+" takes an append to "+t.name, func() (taken bool) {
			if name == newStream {
				t.name += "x"
			}
			if r.streamOf(t) == 0 && u.createStream(basin, t.name, settings{}) != nil {
				return false
			}
			b := u.newBatch(t, nil)
			u.sendBatch(t, b, star)
			r.s.locked(func() { taken = b.fate == acknowledged })
			return taken
		})
	}
}

// checkReplicas requires that each acknowledged batch was written to so many stores of one chain.
func (l *ledger) checkReplicas(least int) {
	for _, b := range l.batches {
		inChain, most := map[chain]int{}, 0
		for _, p := range b.places {
			inChain[p.chain]++
			most = max(most, inChain[p.chain])
		}
		if b.fate == acknowledged && most < least {
			l.sayf("batch %d is acknowledged with %d replicas, and %d are demanded", b.id, most, least)
		}
	}
}

const deadStar = "c"

// loseSecondBucket retires a lost bucket under the running processes, and decommissions a star whose
// chain had it.
func (r *run) loseSecondBucket() {
	r.operate(nil, func(_ context.Context, c *cluster.Cluster) {
		if star, err := star.Start(c, star.Config{ID: deadStar}); err == nil {
			r.eventually("a star begins a chain", func() (begun bool) {
				r.s.locked(func() { _, begun = r.s.world.Meta.Lookup(keys.Mint(deadStar, core.Standard)) })
				return begun
			})
			star.Kill()
		}
	})
	r.takeAway(second)
	r.die(pick(r.rng, r.stars...), starKilled)
	time.Sleep(time.Duration(2+r.rng.IntN(6)) * time.Second)
	if r.rng.IntN(2) == 0 { // The home fails too, for a moment. No chain may begin in the lost bucket alone.
		r.appendEverywhere("first")
		r.net.begin(refusedOnce, 300*time.Millisecond)
		r.appendEverywhere("first")
	}
	resume := r.suspendLaws()
	r.takeObjects(second, "", "")
	resume()
	r.retire(admin.RetireOptions{Bucket: second})
	r.appendEverywhere("after")
	r.decommission()
}

func (r *run) decommission() {
	r.operate(nil, func(ctx context.Context, c *cluster.Cluster) {
		ctx, cancel := context.WithTimeout(ctx, time.Minute)
		defer cancel()
		s, err := star.NewSession(c, nil)
		done := false
		if err == nil {
			done, _, err = admin.Decommission(ctx, s.Cluster, coreadmin.Order{Star: deadStar, Wait: true}, func(coreadmin.Report) {})
			err = errors.Join(err, s.Close(ctx))
		}
		if !done {
			r.s.blame(fmt.Sprintf("a star whose chain had a retired bucket is not decommissioned: %v", err))
		}
	})
}

// loseHome loses the home before any slot is due for deletion, and retires it long after that.
func (r *run) loseHome(stopUsers func()) {
	r.takeAway(home)
	stopUsers()
	time.Sleep(time.Duration(4*r.dials.ReadGrace) * time.Millisecond)
	r.serving.end()
	r.auditing.end()
	time.Sleep(2 * time.Duration(r.dials.SessionTTL) * time.Millisecond)
	lost := takenObjects{}
	end := r.expect(func(b law.Breach) bool { return r.told.lacks(lost, b) })
	r.wipeHome(lost)
	r.retire(admin.RetireOptions{Bucket: home})
	end()
	r.startProcesses()
	r.appendEverywhere("after")
}

// wipeHome empties the home. From now on the judge and new processes take the second bucket for it.
func (r *run) wipeHome(notes ...takenObjects) {
	defer r.suspendLaws()()
	r.takeObjects(home, "", "", notes...)
	r.s.locked(func() { r.shape.buckets[core.Standard] = []string{second} })
}
