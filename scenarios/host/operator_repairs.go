package host

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"sync"
	"time"

	"nova/core"
	coreadmin "nova/core/admin"
	"nova/core/format"
	"nova/core/incident"
	"nova/core/keys"
	"nova/prod/admin"
	"nova/prod/auditor"
	"nova/prod/cluster"
	"nova/prod/restore"
	"nova/prod/star"
	"nova/prod/store"
	"nova/sim/world"
)

// repairer is an operator who meets one kind of harm in an ordinary seed, and runs the command for it.
// Faults may fail the command, but each result that it gives must be true.
type repairer struct {
	*run
	draw    *rand.Rand // run.rng belongs to the havoc
	disturb func()     // the present try; or nil
}

// A repair does its harm, and returns the command, or nil if the seed has no occasion.
type repair struct {
	name   string
	oneIn  int // of the ordinary seeds
	stormy bool
	begin  func(*repairer) command
}

var repairs = []repair{
	{"nova reclaim", 4, false, (*repairer).leak},
	{"nova parked", 4, false, (*repairer).park},
	{"nova incident", 6, false, (*repairer).fileIncidents},
	{"nova lost ls --dropped", 2, true, (*repairer).dropSlots},
	{"nova bucket repair-identity", 4, true, (*repairer).harmIdentity},
}

const triesBesideUsers, triesOfARepair = 2, 20

// startRepairs begins some repairs, each at any moment of a span. The first tries run beside the users. Finish
// makes the others, once no request meets a fault any more.
func (r *run) startRepairs(users *sync.WaitGroup, within time.Duration) (finish func()) {
	unfinished := make([]func(), len(repairs))
	for i, kind := range repairs {
		o := &repairer{run: r, draw: newRand(r.seed, uint64(40+i))}
		if !o.oneIn(kind.oneIn) || kind.stormy && r.shape.weather != stormy || len(r.shape.disasters) > 0 || !r.net.has(kind.name) {
			continue
		}
		users.Go(func() {
			time.Sleep(o.span(within))
			if do := kind.begin(o); do != nil && o.try(kind.name, do, triesBesideUsers) != nil {
				unfinished[i] = func() {
					if err := o.try(kind.name, do, triesOfARepair); err != nil {
						r.s.blame(fmt.Sprintf("%s still fails after all faults: %v", kind.name, err))
					}
				}
			}
		})
	}
	return func() {
		for _, rest := range unfinished {
			if rest != nil {
				users.Go(rest)
			}
		}
		users.Wait()
	}
}

func (o *repairer) oneIn(n int) bool { return o.draw.IntN(n) == 0 }

func (o *repairer) span(most time.Duration) time.Duration {
	return time.Duration(o.draw.Int64N(int64(most)))
}

func (o *repairer) require(holds bool, format string, args ...any) {
	if !holds {
		o.s.blame(fmt.Sprintf(format, args...))
	}
}

// errTooEarly marks a result that asks the operator to try again, and needs no fault.
var errTooEarly = errors.New("it is too early")

// try runs a command until it succeeds.
func (o *repairer) try(name string, do command, tries int) (err error) {
	for try := range tries {
		ctx, cancel := context.WithTimeout(context.Background(), time.Minute)
		began, p := time.Now(), &process{name: name}
		o.disturb = nil
		if tries == triesBesideUsers {
			o.disturb = pick(o.draw, nil, cancel, cancel, func() {
				if o.shape.weather == stormy {
					p.cutOff(longestFault)
				}
			})
		}
		err = do(ctx, p)
		interrupted := errors.Is(ctx.Err(), context.Canceled)
		cancel()
		if o.log.Info("an operator's command has ended", "command", name, "try", try, "err", err); err == nil {
			return nil
		}
		allowed := o.net.allows(hinderedCommand, interrupted) || o.net.allows(earlyCommand, errors.Is(err, errTooEarly))
		o.require(allowed || o.net.mayFailCommand(name, began, err, usesNoServer), "%s fails, and no fault that it has seen explains that: %v", name, err)
		time.Sleep(o.span(600 * time.Millisecond))
	}
	return err
}

// disturbWithin may interrupt the try, or cut it off from the metastore, at some time from now on.
func (o *repairer) disturbWithin(least, most time.Duration) (stop func() bool) {
	if o.disturb == nil {
		return func() bool { return false }
	}
	return time.AfterFunc(least+o.span(most-least), o.disturb).Stop
}

// await reports whether something has come to hold within some time. The lock of the stores is held for it.
func (o *repairer) await(within time.Duration, holds func() bool) (held bool) {
	for began := time.Now(); ; time.Sleep(20 * time.Millisecond) {
		if o.s.locked(func() { held = holds() }); held || time.Since(began) >= within {
			return held
		}
	}
}

// write changes rows or objects behind the cluster's back. The lock of the stores is held.
func (o *repairer) write(op core.Op) bool {
	return o.s.applyLocked(op, world.When{Admitted: now()}).Outcome == core.OK
}

// park parks one of the seed's markers as its duty would, and in some seeds adds a parked row that does not
// decode. The list must have exactly those. The first must go back, and the second stay.
func (o *repairer) park() command {
	var want []admin.ParkedMarker
	var queue keys.Queue
	wantsBatch := o.oneIn(2)
	if !o.await(time.Second, func() bool {
		var markers []core.Row
		o.s.world.Meta.Range("due/", keys.PrefixEnd("due/"), func(row core.Row) bool {
			markers = append(markers, row)
			return true
		})
		if batches := slices.DeleteFunc(slices.Clone(markers), func(row core.Row) bool { return !strings.HasPrefix(row.Key, "due/denorm/") }); wantsBatch {
			markers = batches
		}
		if len(markers) == 0 || o.s.world.Meta.NoSpace() { // A full metastore may apply a write that it refuses.
			return false
		}
		row := pick(o.draw, markers...)
		due := must(keys.ParseDue(row.Key))
		queue = due.Queue
		want = []admin.ParkedMarker{{Key: row.Key, Duty: queue.String(), Reason: "drawn", ParkedAt: now()}}
		writes := []core.Write{core.Put(keys.Park(queue, row.Key), format.Parked{Reason: "drawn", At: now(), Value: row.Val}.Encode())}
		if !queue.Scheduled() {
			return o.write(core.Txn(append(writes, core.Del(row.Key))...))
		}
		batch, err := format.DecodeBatchMarker(row.Val) // Such a marker stays, and loses its schedule row.
		if err != nil || queue != keys.Denorm || batch.Parked {
			return false
		}
		batch.Parked = true
		schedule := keys.SchedDenorm(due.Shard, batch.Ready, due.Star, due.Epoch, due.Slot)
		return o.write(core.Txn(append(writes, core.Put(row.Key, batch.Encode()), core.Del(schedule))...))
	}) {
		return nil
	}
	parked, damaged := keys.Park(queue, want[0].Key), pick(o.draw, "", "park/gc/damaged", keys.Park(keys.GC, keys.DueGC(0, 1, absentObject)))
	removeDamaged := func() {}
	if damaged != "" {
		removeDamaged = o.addStray(damaged, core.Txn(core.Put(damaged, "?")), core.Txn(core.Del(damaged)))
	}
	return o.onCluster(func(ctx context.Context, c *cluster.Cluster) error {
		defer o.disturbWithin(0, 40*time.Millisecond)()
		var listed []admin.ParkedMarker
		duty, before := pick(o.draw, "", queue.String(), keys.Denorm.String()), o.rowsUnder("park/")
		if err := admin.Parked(ctx, c.Metadata, duty, func(m admin.ParkedMarker) error {
			m.Bytes = 0
			listed = append(listed, m)
			return nil
		}); err != nil {
			return err
		}
		stays := o.rowsUnder(parked) != nil
		o.require(!stays || slices.Contains(listed, want[0]) == (duty == "" || duty == queue.String()), "of duty %q, the parked markers are %+v; %s is one", duty, listed, parked)
		o.require(!stays || duty != "" || len(listed) == len(before), "%d rows are parked, and the list is %+v", len(before), listed)

		order := pick(o.draw, coreadmin.Unparking{}, coreadmin.Unparking{Key: want[0].Key}, coreadmin.Unparking{OneQueue: true, Queue: queue})
		session, err := star.NewSession(c, nil)
		if err != nil {
			return err
		}
		got, err := admin.Unpark(ctx, session.Cluster, order)
		if err = errors.Join(err, session.Close(ctx)); err != nil {
			return err
		}
		if slices.ContainsFunc(got.Stuck, func(s coreadmin.Stuck) bool { return s.Key == parked }) {
			return fmt.Errorf("the marker stays: %v", got.Stuck)
		}
		o.require(o.rowsUnder(parked) == nil, "%s is still parked after %+v, which gives %+v", parked, order, got)
		o.require(damaged == "" || (o.rowsUnder(damaged) != nil && (order != coreadmin.Unparking{} || got.Stays == 1)), "%s does not decode, and %+v gives %+v", damaged, order, got)
		removeDamaged()
		return nil
	})
}

// absentObject is of an epoch that no run reaches, so that its marker watches no leak of another command.
var absentObject = keys.Settled{Bucket: basin, Stream: 1, Epoch: unused, Inc: keys.Incarnation{Generation: 1, CreatedRev: 1}, HasInc: true}.Key()

// ownFolder begins the keys of the cluster's objects in the buckets.
func (r *run) ownFolder() string { return r.membership().ID + "/" }

func (r *run) membership() (m format.Membership) {
	r.s.locked(func() {
		row, _ := r.s.world.Meta.Lookup(keys.ClusterKey)
		m = must(format.DecodeMembership(row.Val))
	})
	return m
}

// fileIncidents writes files as auditors do. The operator must get exactly those, but for one that an
// auditor may delete meanwhile.
func (o *repairer) fileIncidents() command {
	var want []auditor.IncidentFile
	folder, store := o.ownFolder()+incident.Prefix, core.Store(o.shape.buckets[core.Standard][0])
	o.s.locked(func() {
		for i := range 2 + o.draw.IntN(incident.Kept-1) {
			want = append(want, auditor.IncidentFile{Name: fmt.Sprintf("%013d-gc-1.incident", i), Bytes: strings.Repeat("evidence ", i)})
			o.s.beside.PutObject(store, folder+want[i].Name, world.Literal(want[i].Bytes), now())
		}
	})
	return o.onCluster(func(ctx context.Context, c *cluster.Cluster) error {
		defer time.AfterFunc(o.span(30*time.Millisecond), func() {
			o.s.locked(func() { o.s.beside.Bucket(store).Remove(folder + want[0].Name) })
		}).Stop()
		defer o.disturbWithin(0, 60*time.Millisecond)()
		got, err := auditor.IncidentFiles(ctx, c.Buckets)
		o.require(err != nil || slices.Equal(got, want) || slices.Equal(got, want[1:]), "the incident files are %v, and the operator gets %v", want, got)
		return err
	})
}

// harmIdentity loses or damages the object that says whose a bucket is. The repair must write the
// same object again, and none into another bucket.
func (o *repairer) harmIdentity() command {
	cluster, key := o.membership().Cluster, o.ownFolder()+store.Reserved+"cluster"
	bucket := pick(o.draw, slices.Concat(o.shape.buckets[:]...)...)
	text := func() (text string) {
		o.s.locked(func() {
			if object := o.s.beside.Bucket(core.Store(bucket)).Lookup(key); object != nil {
				text = object.Body.Read(0, object.Size())
			}
		})
		return text
	}
	want, end := text(), o.net.open(objectsLost, key)
	o.s.locked(func() {
		if o.s.beside.Bucket(core.Store(bucket)).Remove(key); o.oneIn(2) {
			o.s.beside.PutObject(core.Store(bucket), key, world.Literal("damaged"), now())
		}
	})
	time.Sleep(o.span(500 * time.Millisecond))
	return func(ctx context.Context, p *process) error {
		options := restore.IdentityOptions{Bucket: bucket, FromBackup: o.oneIn(2), Cluster: pick(o.draw, "", cluster.ID, cluster.Name)}
		if o.oneIn(3) {
			mistyped := options
			mistyped.Bucket += "x"
			_, written, err := restore.RepairIdentity(ctx, o.config(p), mistyped)
			o.require(err != nil && !written, "the identity of a bucket that is not the cluster's is repaired")
		}
		_, written, err := restore.RepairIdentity(ctx, o.config(&process{name: "strayed", strays: true}), restore.IdentityOptions{Bucket: bucket})
		o.require(err != nil && !written, "an empty bucket of another server is made the cluster's")
		defer o.disturbWithin(0, 60*time.Millisecond)()
		for range 1 + o.draw.IntN(2) { // The second finds nothing to do.
			was := text()
			got, written, err := restore.RepairIdentity(ctx, o.config(p), options)
			if err != nil {
				o.require(!strings.HasSuffix(err.Error(), "before nova upgrade") || o.net.excuses(failedCommand, since(time.Now()), of(storeEmpty)),
					"the backups are intact, and the only error is: %v", err)
				return err
			}
			o.require(got == cluster && text() == want && (was == want || written || o.net.excuses(lateWrite, since(time.Now()), of(landedLate, slowRequest))),
				"bucket %s said %q; a repair gives %v, written: %t, and leaves %q", bucket, was, got, written, text())
			end()
		}
		return nil
	}
}
