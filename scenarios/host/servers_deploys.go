package host

import (
	"fmt"
	"slices"
	"strings"
	"time"

	"nova/core/keys"
	"nova/prod/store"
)

const (
	// takenOverWithin bounds a takeover that meets no fault, from the last start of its process. It takes about four seconds.
	takenOverWithin = 10 * time.Second
	// stepsOfAStart is more requests than a takeover sends before it serves. A first start needs half as many.
	stepsOfAStart = 260
)

// deploys is a run of servers with --take-over and production's dials, which an operator starts again and again.
// Between two actions exactly one serves. Replaced ones stay until their node is needed.
//
// The five rules of package start are judged by expectOneServer, serveOnce, expectSameServer, noteRestore and
// deployWrongly.
type deploys struct {
	*recovery
	dir        string   // for files
	current    *process // that serves
	generation uint32   // its own
}

func (l Life) beginDeploys() *deploys {
	l.shape.recovers, l.shape.takesOver, l.shape.shippedDials, l.shape.deployed = true, true, true, true
	d := &deploys{recovery: &recovery{run: l.beginServers(3, stormy)}}
	d.u, d.dir = d.newUser(0), l.Dir
	return d
}

// runWithDeploys draws a first start and a few actions, under clients and often under faults.
func (l Life) runWithDeploys() Report {
	d := l.beginDeploys()
	d.startFirst(d.drawFirstStart())
	for i := range 4 {
		act := pick(d.rng, d.deploy, d.deploy, d.deploy, d.deploy, d.deploy, d.deployUpgrade, d.deployWrongly, d.deployWrongly, d.delayOneRequest, d.slowListings)
		if d.net.has(fmt.Sprint("deploy ", i+1)) {
			act()
		}
		d.expectSameServer()
	}
	switch d.rng.IntN(8) {
	case 0: // Every replaced server's grace period ends.
		time.Sleep(5 * time.Minute)
		d.expectSameServer()
	case 1:
		d.loseTheServer()
	}
	return d.finish()
}

func (d *deploys) finish() Report {
	defer d.u.over.CloseIdleConnections()
	for _, n := range d.stars {
		if d.current != nil && n != d.current.node {
			d.remove(n, starKilled)
		}
	}
	return d.end(d.topics)
}

// remove ends the process at a node, if it has one, and leaves the node empty.
func (d *deploys) remove(n *node, how fault) {
	if n.down.Store(true); n.p.Load().lives.Load() {
		d.stop(n, how)
	}
	select {
	case <-n.kill: // The process has exited by itself.
	default:
	}
}

// launch starts a server on a new directory. The supervisor gives each of its processes to change first.
func (d *deploys) launch(n *node, change func(*launch)) {
	d.remove(n, starKilled)
	address := d.newAddress(d.emptyVolume())
	d.newMachine(address)
	d.launchOn(n, address, change)
}

func (d *deploys) launchOn(n *node, a *metaAddress, change func(*launch)) {
	before := n.p.Load()
	d.log.Info("a server is deployed", "node", n.name, "on", a.volume.name)
	d.s.locked(func() { n.address, n.change = a, change })
	for n.down.Store(false); n.p.Load() == before; {
		time.Sleep(10 * time.Millisecond)
	}
}

// spare returns the nodes that do not serve, in any order.
func (d *deploys) spare() []*node {
	nodes := slices.DeleteFunc(slices.Clone(d.stars), func(n *node) bool { return d.current != nil && n == d.current.node })
	d.rng.Shuffle(len(nodes), func(i, j int) { nodes[i], nodes[j] = nodes[j], nodes[i] })
	return nodes
}

// drawStep draws from the first half of some steps in 200 seeds, and from the second half in the next 200.
func (d *deploys) drawStep(steps int) int { return 1 + d.rng.IntN(steps/2) + int(d.seed/200%2)*steps/2 }

// firstStart is how a cluster comes to be: it starts servers, and returns when it has started the last.
type firstStart func(nodes []*node)

func (d *deploys) drawFirstStart() firstStart {
	step := d.drawStep(stepsOfAStart / 2)
	return pick[firstStart](d.rng,
		func(nodes []*node) { d.launch(nodes[0], nil) },
		func(nodes []*node) { d.killAt(step, nodes[0]) },
		func(nodes []*node) { d.replaceAt(step, nodes[0], nodes[1]) },
		func(nodes []*node) { d.replaceAt(step, nodes[0], nodes[1]) },
		func(nodes []*node) { d.overtakeAt(step, nodes[0], nodes[1]) },
		func(nodes []*node) {
			var together group
			for _, n := range nodes[1 : 2+d.rng.IntN(2)] {
				together.all.Go(func() { d.launch(n, nil) })
			}
			d.killAt(step, nodes[0])
			together.all.Wait()
		})
}

// startFirst makes the cluster and its streams.
func (d *deploys) startFirst(start firstStart) {
	over := d.net.open(metastoreLost, "")
	start(d.spare())
	d.expectOneServer(resumesAsShipped)
	if over(); d.current == nil {
		return
	}
	d.s.PutBeside(d.clusterID()+"/"+store.CopiesKey, "yes") // See Life.begin.
	d.eventually("the default basin is made", func() bool { return len(d.rowsUnder(keys.Basin(basin))) > 0 })
	d.topics = append(d.u.ledBy(2, d.current.node), &topic{name: "deleted", stamped: true})
	_ = d.u.createStream(basin, d.topics[2].name, d.topics[2].settings()) // It is judged.
}

// work has clients use some servers for a few seconds, or until stop is called. Some delete and configure streams.
func (d *deploys) work(at ...*node) (stop func()) {
	var users group
	until := users.start()
	limit := time.AfterFunc(6*time.Second, users.stop)
	d.balanced.Store(&at)
	some := func(do func(*user, *topic)) func(*user) { return func(u *user) { do(u, pick(u.rng, d.topics...)) } }
	others := []func(*user){some((*user).look), some((*user).follow), (*user).manage, func(u *user) { u.operate(d.topics[2]) }}
	for _, do := range []func(*user){some((*user).append), pick(d.rng, others...), pick(d.rng, others...)} {
		u := d.newUser(1 + d.rng.IntN(1<<20))
		users.all.Go(func() { u.work(until, 400*time.Millisecond, func() { do(u) }) })
	}
	return func() {
		limit.Stop()
		users.end()
	}
}

// deploy starts a server with the right settings. Anything may happen to it, and to the old one.
func (d *deploys) deploy() {
	if d.current == nil {
		return
	}
	old, nodes, step := d.current.node, d.spare(), d.drawStep(stepsOfAStart)
	switch d.rng.IntN(10) {
	case 0:
		d.deployUnnoticed(old, nodes[0])
		return
	case 1, 2:
		d.replaceAPlainServer(old, nodes[0])
		return
	case 3, 4:
		d.replaceASlowServer(old, nodes[0])
		return
	}
	defer d.net.open(metastoreLost, "")()
	defer d.work(old, old, nodes[0], nodes[1])()
	within := takenOverWithin
	if d.rng.IntN(3) == 0 {
		d.net.faulty.Store(true)
		defer d.net.faulty.Store(false)
		within = resumesAsShipped
	}
	var ending group
	defer ending.all.Wait()
	after, end := d.net.between(0, 3*time.Second), pick(d.rng,
		func() {},
		func() {},
		func() { d.remove(old, starRestarted) },
		func() { d.remove(old, starKilled) },
		func() { old.p.Load().freeze(5 * time.Second) })
	ending.all.Go(func() { time.Sleep(after); end() })
	pick(d.rng,
		func() { d.launch(nodes[0], d.delayFence) },
		func() { d.launch(nodes[0], d.delayFence) },
		func() { d.killAt(step, nodes[0]) },
		func() { d.killAt(step, nodes[0], 1+d.rng.IntN(stepsOfAStart/4)) },
		func() { d.replaceAt(step, nodes[0], nodes[1]) },
		func() { d.overtakeAt(step, nodes[0], nodes[1]) },
		func() { d.overtakeAt(step, nodes[0], nodes[1]) },
		func() { d.delayAt(step, nodes[0]); within += time.Minute },
		func() { d.cutAt(step, nodes[0]); within += time.Minute },
	)()
	ending.all.Wait()
	if d.expectOneServer(within); d.current != nil && d.current.node == old {
		d.s.blame("a server was deployed, and the old one serves")
	}
}

// loseTheServer stops the one that serves. One that it has replaced must take the cluster back.
func (d *deploys) loseTheServer() {
	if d.current == nil || !slices.ContainsFunc(d.spare(), func(n *node) bool { return !n.down.Load() }) {
		return
	}
	defer d.net.open(metastoreLost, "")()
	d.remove(d.current.node, pick(d.rng, starRestarted, starKilled))
	d.expectOneServer(resumesAsShipped)
}

// isStarting reports whether a process may be about to serve without a question.
func (p *process) isStarting() bool {
	why := p.waitsFor()
	return !p.serves.Load() && (why == "" || p.isUpgrading() || (strings.Contains(why, "restoring the cluster") && !strings.Contains(why, "another")))
}

// triesAgain reports whether a process pauses before it repeats a start that has failed.
func (p *process) triesAgain() bool {
	return !p.serves.Load() && strings.Contains(p.waitsFor(), "the last attempt has failed")
}

// expectOneServer waits until exactly one server is ready and no other starts, and makes that the current one.
// A replaced server that has not noticed yet gets a request.
func (d *deploys) expectOneServer(within time.Duration) {
	d.current = nil
	var states []string
	for began := time.Now(); time.Since(began) < within; time.Sleep(max(200*time.Millisecond, time.Since(began)/20)) {
		up := slices.DeleteFunc(slices.Clone(d.stars), func(n *node) bool { return n.down.Load() })
		var serving []*node
		states = nil
		for _, n := range up {
			if n.p.Load().runs.Load() {
				serving = append(serving, n)
			}
			states = append(states, fmt.Sprintf("%s runs: %t, %s", n.name, n.p.Load().runs.Load(), n.p.Load().waitsFor()))
		}
		if slices.ContainsFunc(up, func(n *node) bool { return n.p.Load().isStarting() || n.p.Load().triesAgain() }) {
			continue
		}
		for _, n := range serving {
			u := d.u.as(d.u.credential)
			u.staysAt = n
			u.listBasins()
		}
		if len(serving) == 1 && slices.Equal(d.u.readyServers(), serving) && d.isNewest(serving[0]) {
			d.current, d.generation = serving[0].p.Load(), d.newestGeneration()
			d.balanced.Store(&serving)
			return
		}
	}
	d.s.blame(fmt.Sprintf("a directory and the buckets work, and after %v not exactly one server is ready: %q", within, states))
}

// isNewest reports whether no restore has begun since that of a node's directory.
func (d *deploys) isNewest(n *node) (is bool) {
	newest := d.newestGeneration()
	d.s.locked(func() { is = n.address == d.s.address && d.s.generation >= newest })
	return is
}

// expectSameServer requires that the current server has not been ended, and serves.
func (d *deploys) expectSameServer() {
	if d.current == nil {
		return
	}
	if now := d.newestGeneration(); now != d.generation || !d.current.serves.Load() {
		d.s.blame(fmt.Sprintf("server %s was healthy in generation %d, and has been ended: the newest is %d", d.current.name, d.generation, now))
		d.current = nil
		return
	}
	for _, t := range d.topics[:2] {
		d.eventually("the server takes an append", func() bool { return d.u.sendBatch(t, d.u.plainBatch(1, 10), d.current.node).err == nil })
	}
}

func (d *deploys) awaitReady(n *node) {
	for began := time.Now(); !n.p.Load().serves.Load() && time.Since(began) < resumesAsShipped; {
		time.Sleep(50 * time.Millisecond)
	}
}
