package host

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"reflect"
	"slices"
	"strings"
	"testing"
	"time"

	"nova/core"
	coreadmin "nova/core/admin"
	"nova/core/format"
	"nova/core/keys"
	"nova/core/law"
	"nova/internal/testkit/tier"
	"nova/prod/admin"
	"nova/prod/admin/salvage"
	"nova/prod/auditor"
	"nova/prod/client"
	"nova/prod/cluster"
	"nova/prod/s2"
	"nova/sim/world"
)

// operatorsEvery gives one seed in so many an operator's task: those that leave operatorsAt.
const operatorsEvery, operatorsAt = 25, 18

var operatorTasks = []func(*operation){
	(*operation).retireBesideADeadStar, (*operation).rebuild, (*operation).moveHome,
	(*operation).rebuildBeyondThePause, (*operation).acceptADamagedSlot,
}

// The first task is among the ordinary seeds.
func TestOperatorsTasks(t *testing.T) {
	tier.Computing(t)
	for task := 1; task < len(operatorTasks); task++ {
		seed := uint64(operatorsAt + task*operatorsEvery)
		t.Run(fmt.Sprint(seed), func(t *testing.T) {
			parallel(t)
			liveOnce(t, seed)
		})
	}
}

// operation is a run in which an operator has a task. Beside the users' streams it has one whose
// records are their own numbers, and only that one is harmed.
// Invariant: in the end each of its records is read, unless the operator has accepted its loss.
type operation struct {
	*run
	t         *testing.T
	draw      *rand.Rand // run.rng belongs to the havoc
	stream    *client.Stream
	id, next  uint64
	accepted  format.DamagedRecords
	stopUsers func()
}

func liveWithAnOperator(t *testing.T, l Life) Report {
	l.Dials = func(d *core.Dials) { d.AbsorbEvery, d.EntriesPerRow = 400, pick(newRand(l.Seed, 4), 1, 2, 64) }
	return liveWithTask(t, l, operatorTasks[l.Seed/operatorsEvery%uint64(len(operatorTasks))])
}

// pauseDuringAnOutage requires that the bucket gets its copy of a pause once it is back.
func (o *operation) pauseDuringAnOutage() {
	const outage = 3 * time.Second
	o.operate(nil, func(ctx context.Context, c *cluster.Cluster) {
		o.net.begin(storeAway, outage)
		key := keys.PauseObject(keys.GC, must(auditor.PauseDuties(ctx, c.Metadata, time.Minute, "outage", keys.GC)))
		time.Sleep(outage)
		o.eventually("a pause has its copy", func() (found bool) {
			o.s.locked(func() {
				b := o.s.beside.Bucket(c.Stores.Home(core.Standard))
				for i := range b.Len() {
					found = found || strings.HasSuffix(b.Object(i).Key, key)
				}
			})
			return found
		})
		if err := auditor.ResumeDuties(ctx, c.Metadata, keys.GC); err != nil {
			o.t.Error(err)
		}
	})
}

func liveWithTask(t *testing.T, l Life, task func(*operation)) Report {
	o := &operation{t: t, draw: newRand(l.Seed, 5)}
	l.shape = drawShape(l.Seed)
	l.shape.weather, l.shape.unprobed = stormy, true
	l.shape.tokens, l.shape.encrypted = false, false
	l.shape.buckets = [core.Classes][]string{{home, second}, {"exp"}}
	o.run = l.begin()
	topics := []*topic{{name: "s", stamped: true}, {name: "s/a", maxAge: 1}}
	until, over := context.WithTimeout(context.Background(), 4*l.For)
	users := o.startUsers(until, topics, true)
	o.stopUsers = func() { over(); users.Wait() }
	c, transport := o.client(o.stars...)
	defer transport.CloseIdleConnections()
	o.stream = c.Stream(basin, "numbers")
	if err := o.stream.Create(until, s2.StreamConfig{StorageClass: new(s2.Standard)}); err != nil {
		t.Error(err)
	}
	o.s.locked(func() { o.id = o.told.id("numbers") })
	task(o)
	o.stopUsers()
	o.readNumbers()
	o.recoverNumbers()
	o.pauseDuringAnOutage()
	o.lossAccepted = len(o.accepted.Ranges) > 0
	return o.end(topics)
}

func (o *operation) add(n int) {
	for range n {
		b := batch(fmt.Sprint(o.next))
		b.Match = client.At(o.next)
		o.next++
		o.eventually("an append", func() bool {
			if _, err := o.stream.Append(context.Background(), b); err == nil {
				return true
			}
			tail, _ := o.stream.Tail(context.Background()) // The append may have been undecided.
			return tail.SeqNum == o.next
		})
	}
}

func (o *operation) readNumbers() {
	o.serving.end() // Stars remember records.
	o.auditing.end()
	o.startProcesses()
	for from := uint64(0); from < o.next && !o.t.Failed(); from++ {
		o.eventually(fmt.Sprintf("the records from %d on are read, but for %v", from, o.accepted.Ranges), func() bool {
			var err error
			from, err = readAll(o.t, o.stream, from)
			return from == o.next || s2.HasCode(err, s2.CodeLost) && o.accepted.Covers(from, from+1)
		})
	}
}

// amidHavoc works while processes die and servers are unavailable, and returns when that is over.
func (o *operation) amidHavoc(work func()) {
	over := make(chan struct{})
	go func() {
		defer close(over)
		o.havoc(time.Now().Add(*lives))
		time.Sleep(longestFault)
	}()
	work()
	<-over
}

// harm changes a byte that a store serves of an object. The invariants still see the right one.
func (o *operation) harm(store core.Store, key string, at int64) {
	o.net.open(objectsLost, key)
	o.s.locked(func() {
		b := o.s.world.Bucket(store)
		if object := b.Served(key); object != nil {
			body := []byte(object.Body.Read(0, object.Size()))
			body[(at+object.Size())%object.Size()]++
			b.Damage(key, world.Literal(string(body)))
		}
	})
}

// find returns the home's last object under a prefix that has a record, and the record's chunk.
func (o *operation) find(prefix string, record uint64) (key string, chunk format.Chunk) {
	o.s.locked(func() {
		for b, i := o.s.world.Bucket(home), 0; i < b.Len(); i++ {
			object := b.Object(i)
			tail, _ := format.ParseTail(object.Tail(object.Size()), object.Size()) // Each is intact.
			for _, c := range tail.Footer.Chunks() {
				if c.Stream == o.id && c.First == record && strings.HasPrefix(object.Key, prefix) {
					key, chunk = object.Key, c
				}
			}
		}
	})
	return key, chunk
}

// retireBesideADeadStar has the home lose one of the last slots of a dead star. The second bucket must
// stay until that slot is rewritten.
func (o *operation) retireBesideADeadStar() {
	time.Sleep(time.Duration(o.draw.IntN(1000)) * time.Millisecond)
	o.stopUsers()
	o.auditing.end()
	o.add(3 + o.draw.IntN(4))
	for _, star := range o.stars {
		o.die(star, starKilled)
	}
	time.Sleep(time.Millisecond)
	o.serving.end()
	time.Sleep(2 * time.Duration(o.dials.SessionTTL) * time.Millisecond)
	record, lacksProof := o.next-1-o.draw.Uint64N(3), false
	if slot, chunk := o.find(keys.SlotsPrefix, record); o.draw.IntN(2) == 0 {
		o.harm(home, slot, chunk.Off)
	} else {
		lacksProof = record == o.next-1
		o.net.open(objectsLost, slot)
		o.s.locked(func() { o.s.world.Bucket(home).Lose(slot) })
	}
	options := admin.RetireOptions{Bucket: second, Force: true}
	said := o.dryRun(options)
	if !slices.ContainsFunc(said.Loss.Ranges, func(r salvage.Range) bool { return r.First <= record && record <= r.Last }) {
		o.t.Errorf("only the second bucket has record %d, and a dry run says %+v", record, said)
	}
	o.persist("a retirement that must be refused", func(ctx context.Context, p *process) error {
		got, err := admin.RetireBucket(ctx, o.config(p), options)
		if errors.Is(err, admin.ErrOnlyCopies) && reflect.DeepEqual(got.Loss, said.Loss) && says(err, said.Refusal) {
			return nil
		}
		return errors.Join(err, fmt.Errorf("it gives %+v, and its dry run %+v", got, said))
	})
	o.startProcesses()
	if lacksProof { // The second bucket must answer until the chain is cut, as docs/losses.md says.
		o.add(1)
	}
	o.amidHavoc(func() { o.add(1) })
	o.serving.end()
	end := o.expect(func(b law.Breach) bool { return strings.HasPrefix(b.Key, second+":") }) // Nothing is deleted there.
	o.retire(options)
	time.Sleep(2 * time.Duration(o.dials.SessionTTL) * time.Millisecond) // The auditors have learnt of it.
	o.takeObjects(second, "", "")
	end()
}

func (o *operation) dryRun(options admin.RetireOptions) admin.Retirement {
	options.DryRun = true
	said, err := admin.RetireBucket(context.Background(), o.config(&process{name: "operator"}), options)
	if err != nil || said.Retired {
		o.t.Errorf("a dry run gives %+v: %v", said, err)
	}
	return said
}

// moveHome retires a home that still answers.
func (o *operation) moveHome() {
	o.amidHavoc(func() { o.add(5) })
	o.stopUsers()
	options := admin.RetireOptions{Bucket: home, Force: true}
	if said := o.dryRun(options); !strings.Contains(said.Refusal, "stop every server and auditor") {
		o.t.Errorf("beside running processes a dry run says %+v", said)
	}
	o.serving.end()
	o.eventually("the slots that only the home has are rewritten", func() bool {
		said := o.dryRun(options)
		return !said.Loss.Any()
	})
	o.auditing.end()
	time.Sleep(2 * time.Duration(o.dials.SessionTTL) * time.Millisecond)
	if said := o.dryRun(options); said.Refusal != "" {
		o.t.Errorf("without processes a dry run says %+v", said)
	}
	end := o.expect(func(b law.Breach) bool { // Refs and markers lead to the copies once the home has changed.
		return b.Law == law.Watched && strings.HasPrefix(b.Key, second+":"+coreadmin.SettledPrefix)
	})
	o.retire(options)
	o.wipeHome()
	end()
}
