package host

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"nova/core"
	"nova/internal/testkit/memstores"
	"nova/internal/testkit/tier"
	"nova/prod/admin"
	"nova/prod/admin/verify"
	"nova/prod/cluster"
	"nova/prod/gate"
	"nova/prod/store"
)

// One seed in deploysEvery has deploys.
const deploysEvery, deploysAt = 10, 5

// severalBuckets is a seed whose shape has several standard buckets.
var severalBuckets = func() (seed uint64) {
	for len(drawShape(seed).buckets[core.Standard]) < 2 || drawShape(seed).encrypted {
		seed++
	}
	return seed
}()

// oneBucket is a seed whose servers have one bucket for both classes.
const oneBucket = 35

// withAServer runs a test beside a healthy server with --take-over.
func withAServer(l Life, test func(*deploys)) Report {
	d := l.beginDeploys()
	d.startFirst(func(nodes []*node) { d.launch(nodes[0], nil) })
	test(d)
	d.expectSameServer()
	return d.finish()
}

func TestAServerWithAWrongSettingDisturbsNobody(t *testing.T) {
	tier.Computing(t)
	bubble(t, severalBuckets, func(l Life) Report {
		return withAServer(l, func(d *deploys) { d.deployWith(d.mistakes()...) })
	})
}

func TestAServerRefusesAMetastoreOfAnotherClusterThanTheNamedOne(t *testing.T) {
	tier.Computing(t)
	bubble(t, 1, func(l Life) Report {
		return withAServer(l, func(d *deploys) {
			n, exits := d.current.node, make(chan error, 1)
			d.stop(n, starRestarted)
			d.launchOn(n, n.address, func(l *launch) {
				l.server.Options.Cluster, l.exits = "mistyped", func(err error) { n.down.Store(true); exits <- err }
			})
			if err := <-exits; !strings.Contains(fmt.Sprint(err), "--cluster names mistyped") {
				t.Errorf("it exits with %v", err)
			}
			d.launchOn(n, n.address, func(l *launch) { l.server.Options.Cluster = home })
			d.expectOneServer(takenOverWithin)
		})
	})
}

func TestAProbeThatHangsDelaysATakeoverOnlyBriefly(t *testing.T) {
	tier.Computing(t)
	bubble(t, 1, func(l Life) Report {
		return withAServer(l, func(d *deploys) {
			defer d.net.open(metastoreLost, "")()
			var hung atomic.Bool
			d.launch(d.spare()[0], func(l *launch) {
				l.config.Unprobed = false
				l.meddler.Store(new(meddler(func(q *memstores.Request, trip *memstores.Trip) {
					if q != nil && q.HTTP.Method == http.MethodGet && strings.Contains(q.Key, store.ProbePrefix) && !hung.Swap(true) {
						trip.Back = time.Minute
					}
				})))
			})
			if d.expectOneServer(takenOverWithin + 5*time.Second); !hung.Load() {
				t.Error("no request of a probe has hung")
			}
		})
	})
}

func TestATakeoverAppliesNewGracePeriodsAtOnce(t *testing.T) {
	tier.Computing(t)
	bubble(t, severalBuckets, func(l Life) Report {
		return withAServer(l, func(d *deploys) {
			defer d.net.open(metastoreLost, "")()
			d.launch(d.spare()[0], func(l *launch) {
				l.config.Dials.OrphanGrace *= 2
				l.server.Unready = func(why string) {
					if l.waits.Store(&why); !l.isStarting() {
						t.Errorf("the server waits: %s", why)
					}
				}
			})
			d.expectOneServer(takenOverWithin)
		})
	})
}

func TestAServerThatIsReplacedWhileItStopsSucceeds(t *testing.T) {
	tier.Computing(t)
	bubble(t, 1, func(l Life) Report {
		return withAServer(l, func(d *deploys) {
			defer d.net.open(metastoreLost, "")()
			old := d.current
			d.strikesRestorer.Store(new(func(*node) { old.node.down.Store(true); d.die(old.node, starRestarted) }))
			d.launch(d.spare()[0], nil)
			if d.expectOneServer(takenOverWithin); !errors.Is(old.ended, gate.ErrSuperseded) { // serveOnce judges its exit.
				t.Errorf("the old server's stars have not noticed the restore: %v", old.ended)
			}
		})
	})
}

func TestVerifyRefusesToJudgeWithoutABucket(t *testing.T) {
	tier.Computing(t)
	bubble(t, 1, func(l Life) Report {
		return withAServer(l, func(d *deploys) {
			forget := func(c *cluster.Config) { c.Buckets[core.Express] = c.Buckets[core.Standard] }
			d.operate(forget, func(ctx context.Context, c *cluster.Cluster) {
				_, unverified := admin.Verify(ctx, c, verify.Options{})
				for _, err := range []error{unverified, admin.Scrub(ctx, c, admin.ScrubOptions{}, new(admin.Scrubbed))} {
					if err == nil || !strings.Contains(err.Error(), "also has the bucket exp") {
						t.Errorf("without the express bucket: %v", err)
					}
				}
			})
		})
	})
}

func TestOneSlowRequestDoesNotStopAServer(t *testing.T) {
	tier.Computing(t)
	bubble(t, oneBucket, func(l Life) Report {
		return withAServer(l, func(d *deploys) {
			for i, kind := range []func(*memstores.Request) bool{listsGenerations, readsIdentity} {
				for n := 1; n <= 4; n++ { // Others than the read lease send such requests too.
					pause, delayed := d.pauseAfter(kind, n)
					if t.Log("the longest time between two acknowledgements is", pause); pause >= longestPause || !delayed {
						t.Errorf("request %d of kind %d was delayed: %t, and the server pauses for %v", n, i, delayed, pause)
					}
				}
			}
			d.slowListings()
		})
	})
}

// eachStep runs a test for every few requests of a start. Seeds draw the others.
func eachStep(t *testing.T, steps, stride int, test func(l Life, step int) Report) {
	for step := 1; step <= steps; step += stride {
		t.Run(fmt.Sprint(step), func(t *testing.T) {
			parallel(t)
			bubble(t, severalBuckets, func(l Life) Report { return test(l, step) })
		})
	}
}

func TestAnInterruptedFirstStartIsFinishedByTheNext(t *testing.T) {
	tier.Computing(t)
	eachStep(t, stepsOfAStart/2, 8, func(l Life, step int) Report {
		d := l.beginDeploys()
		d.startFirst(func(nodes []*node) {
			d.replaceAt(step, nodes[0], nodes[1])
			d.expectOneServer(takenOverWithin)
		})
		return d.finish()
	})
}

func TestAnInterruptedTakeoverGoesOnWithoutAQuestion(t *testing.T) {
	tier.Computing(t)
	eachStep(t, stepsOfAStart, 16, func(l Life, step int) Report {
		return withAServer(l, func(d *deploys) {
			defer d.net.open(metastoreLost, "")()
			next := d.spare()[0]
			d.killAt(step, next)
			if d.expectOneServer(takenOverWithin); d.current != next.p.Load() {
				t.Error("the new server does not serve")
			}
		})
	})
}

func TestAnOvertakenRestoreLeavesItsSuccessorAlone(t *testing.T) {
	tier.Computing(t)
	eachStep(t, stepsOfAStart, 24, func(l Life, step int) Report {
		return withAServer(l, func(d *deploys) {
			defer d.net.open(metastoreLost, "")()
			nodes := d.spare()
			d.overtakeAt(step, nodes[0], nodes[1])
			d.expectOneServer(takenOverWithin)
		})
	})
}

// storeLatency is that of a request to S3 in the same region.
const storeLatency = 26 * time.Millisecond

func distant(l *launch) {
	l.config.Unprobed = false
	l.meddler.Store(new(meddler(func(q *memstores.Request, trip *memstores.Trip) {
		if q != nil {
			trip.There, trip.Back = storeLatency/2, storeLatency/2
		} else { // etcd runs in the process.
			trip.There, trip.Back = time.Millisecond, 0
		}
	})))
}

// timeTakeover returns how long a new server needs until it serves.
func (d *deploys) timeTakeover() time.Duration {
	defer d.net.open(metastoreLost, "")()
	n := d.spare()[0]
	var began time.Time
	d.launch(n, func(l *launch) { distant(l); began = time.Now() })
	d.awaitReady(n)
	took := time.Since(began)
	d.expectOneServer(takenOverWithin)
	return took
}

// restart has the server start again on its directory, and write a slot each time.
func (d *deploys) restart(times int) {
	n := d.current.node
	d.s.locked(func() { n.change = nil }) // Probes are costly.
	for range times {
		d.stop(n, starRestarted)
		n.down.Store(false)
		d.awaitReady(n)
		d.eventually("an append succeeds", func() bool { return d.u.sendBatch(d.topics[0], d.u.plainBatch(1, 10), n).err == nil })
	}
	d.expectOneServer(takenOverWithin)
}

func TestRestartsDoNotSlowATakeover(t *testing.T) {
	tier.Computing(t)
	bubble(t, 1, func(l Life) Report {
		return withAServer(l, func(d *deploys) {
			plain := d.timeTakeover()
			d.restart(30)
			took := d.timeTakeover()
			if t.Logf("a takeover takes %v, and %v after restarts", plain, took); took > plain*5/4 {
				t.Error("restarts slow it")
			}
		})
	})
}

func TestAStartOutlastsThreeDenials(t *testing.T) {
	tier.Computing(t)
	bubble(t, oneBucket, func(l Life) Report {
		return withAServer(l, func(d *deploys) {
			defer d.net.open(metastoreLost, "")()
			var attempts atomic.Int64
			next := d.spare()[0]
			d.launch(next, func(l *launch) {
				l.server.CheckFiles = func() error { attempts.Add(1); return nil }
				l.denied = func(*http.Request) bool { return attempts.Load() <= 3 }
			})
			d.awaitReady(next)
			d.expectOneServer(time.Minute)
		})
	})
}
