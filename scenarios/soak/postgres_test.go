package soak

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"sync"
	"syscall"
	"testing"
	"time"

	"nova/internal/testkit/novabin"
	"nova/internal/testkit/pgtest"
	"nova/internal/testkit/tier"
	"nova/prod/client"
	"nova/prod/s2"
	"nova/scenarios/history"
	"nova/scenarios/internal/fleet"
)

// locks counts the servers that have a name, and the one whose turn it is.
const locks = `SELECT count(*) FROM nova.kv WHERE key > '\xff' AND lease IS NOT NULL`

// backdateRetention makes the retention markers due. That of a deleted stream may stay until its date,
// which is up to a week away.
const backdateRetention = `UPDATE nova.kv
	SET key = decode(regexp_replace(encode(key, 'escape'), '/[0-9]{9}([0-9]{10}~)', '/000000100\1'), 'escape')
	WHERE key LIKE 'due/retention/%' AND key NOT LIKE '%/000000100%'`

// pair is two nova serve on PostgreSQL.
type pair struct {
	*disaster
	flags   []string // of servers and commands
	servers int      // that were prepared
}

// newPair starts the stores, and no server.
func newPair(t *testing.T, flags ...string) *pair {
	t.Parallel()
	f := fleet.Start(t, "", fleet.Config{Postgres: true, NoInit: true})
	p := &pair{disaster: &disaster{Fleet: f, t: t, nova: novabin.Current(t)}}
	p.flags = append([]string{"--bucket=nova-standard", "--postgres-history=5s"}, flags...)
	p.churn.patient = true
	return p
}

func (p *pair) server(flags ...string) *fleet.Process {
	p.servers++
	s := p.Server(fmt.Sprint("server-", p.servers), slices.Concat(p.flags, flags)...)
	p.t.Cleanup(func() { p.hasNoPassword(logOf(s)); p.namesNoEtcd(logOf(s)) })
	return s
}

func logOf(p *fleet.Process) string {
	log, _ := os.ReadFile(p.LogFile()) // It may not have started.
	return string(log)
}

func (p *pair) hasNoPassword(text string) {
	if strings.Contains(text, pgtest.Password) {
		p.t.Errorf("the password is in:\n%s", text)
	}
}

// start starts two new servers at once, and sends the clients to them.
func (p *pair) start(flags ...string) {
	p.t.Helper()
	p.use(p.server(flags...), p.server(flags...))
	second := make(chan error)
	go func() { second <- p.processes[1].Start(p.nova) }()
	p.must(errors.Join(p.processes[0].Start(p.nova), <-second))
}

func (p *pair) use(servers ...*fleet.Process) {
	p.processes, p.churn.client = servers, p.Client(time.Minute, servers...)
	for _, s := range p.churn.streams {
		s.Stream = p.churn.client.Stream(client.DefaultBasin, s.name)
	}
}

func (p *pair) operate(says string, args ...string) string {
	p.t.Helper()
	return p.run(true, says, append(args, p.flags...)...)
}

func (p *pair) refused(says string, flags ...string) {
	p.t.Helper()
	if err := p.server(flags...).Start(p.nova); !strings.Contains(fmt.Sprint(err), says) {
		p.t.Fatalf("the start ends with %v, want %q", err, says)
	}
}

func (p *pair) awaitEnd(says string, servers ...*fleet.Process) {
	p.t.Helper()
	for _, s := range servers {
		if log := s.AwaitFailure(); !strings.Contains(log, says) {
			p.t.Fatalf("%s has ended without %q:\n%s", s.Name, says, log)
		}
	}
}

// awaitServed returns once the clients that work has started have had more answers.
func (p *pair) awaitServed() {
	enough := p.churn.acked.Load() + 40
	await(p.t, "clients are served", func() bool { return p.churn.acked.Load() >= enough })
}

func (p *pair) expectIntact() {
	p.t.Helper()
	p.churn.each(p.t, (*churned).check)
	p.operate("", "verify")
}

// contend has clients of both servers use one stream. judge stops them, checks that their history is
// linearizable, and deletes the stream.
func (p *pair) contend() (judge func()) {
	const name = "contended"
	stream := p.churn.client.Stream(client.DefaultBasin, name)
	p.must(stream.Create(p.t.Context(), s2.StreamConfig{}))
	var h history.History
	var users sync.WaitGroup
	running, stop := context.WithCancel(p.t.Context())
	for i := range 4 {
		c := p.Client(5*time.Second, p.processes[i%2], p.processes[1-i%2])
		user := h.Client(fmt.Sprint("client ", i), c.Stream(client.DefaultBasin, name), rand.New(rand.NewPCG(1, uint64(i))))
		users.Go(func() {
			for ; running.Err() == nil; time.Sleep(100 * time.Millisecond) {
				user.Act(p.t.Context())
			}
		})
	}
	return func() {
		stop()
		users.Wait()
		p.must(h.Judge(p.t.Context(), stream))
		p.t.Logf("a linearizable history of %d operations", h.Operations())
		p.must((&churned{Stream: stream}).remove(p.t.Context()))
	}
}

// Two first starts race, with production's settings and the same init file.
func TestPostgresServes(t *testing.T) {
	tier.Tools(t)
	p := newPair(t)
	initFile, err := filepath.Abs("../../deploy/init.json")
	p.must(err)
	p.start("--init-file", initFile)
	if clusters := p.Objects("nova/cluster"); len(clusters) != 1 {
		t.Fatalf("the bucket has the clusters %q", clusters)
	}
	p.work()()
	for range 2 { // A replacement takes the name that has become free.
		p.processes[0].Stop()
		p.Postgres.Await(locks, "1")
		p.use(p.processes[1], p.server())
		p.must(p.processes[1].Start(p.nova))
	}
	if nodes := p.operate("serve-2-standard", "node", "ls"); strings.Contains(nodes, "serve-3") {
		t.Errorf("four servers, two at a time, have left:\n%s", nodes)
	}
	p.expectIntact()

	var status string
	await(t, "the cluster is healthy", func() bool {
		status, err = p.Run(p.nova, append([]string{"status"}, p.flags...)...)
		return err == nil
	})
	for _, text := range []string{status, p.processes[0].Page("/console/status")} {
		if p.hasNoPassword(text); regexp.MustCompile(`\betcd\b`).MatchString(text) || !strings.Contains(text, "PostgreSQL") {
			t.Errorf("the wrong metastore is named in:\n%s", text)
		}
	}
	p.hasNoPassword(p.operate(`"etcd_in_use"`, "status", "--json") + p.operate("--postgres", "serve", "--help") + p.processes[0].Page("/metrics"))
	for _, command := range []string{"why my-application/events", "deletions", "backup now", "backup ls", "bucket ls", "parked ls", "lost ls", "upgrade"} {
		p.hasNoPassword(p.operate("", strings.Fields(command)...))
	}
	p.refused("start with --restore", "--postgres-schema=other")
	p.refused("check the user, and the password", "--postgres", strings.Replace(p.Postgres.URL(), "@", "-not@", 1))
	p.Postgres.Stop()
	p.hasNoPassword(p.run(false, "NO ANSWER", "status"))
}

func TestPostgresServesTheOfficialClient(t *testing.T) {
	tier.Tools(t)
	p := newPair(t)
	if _, err := exec.LookPath("npm"); err != nil {
		t.Skip("needs Node and npm, as make clients does")
	}
	p.start()
	for _, server := range p.processes {
		run := exec.CommandContext(t.Context(), "../clients/run.sh", "s2.mjs")
		run.Env = append(os.Environ(), "SERVER="+server.URL)
		if out, err := run.CombinedOutput(); err != nil {
			t.Fatalf("through %s: %v\n%s", server.Name, err, out)
		}
	}
}

// A server waits for PostgreSQL, and is killed while it makes the cluster. Two others finish it.
func TestPostgresFirstStartIsKilled(t *testing.T) {
	tier.Tools(t)
	p := newPair(t)
	steps := []string{"^PUT .*/nova/cluster$"}
	if tier.Selected("soak") {
		steps = append(steps, "^PUT .*/nova/part/")
	}
	for _, step := range steps {
		p.Postgres.Stop()
		first := p.server()
		first.StallNext(step)
		p.must(first.Launch(p.nova))
		await(t, "it waits", func() bool { return strings.Contains(logOf(first), "PostgreSQL does not answer") })
		p.Postgres.Restart()
		await(t, "it sends "+step, func() bool { return first.Requests()[fleet.Stalled] > 0 })
		first.Kill()
	}
	p.start()
	if clusters := p.Objects("nova/cluster"); len(clusters) != 1 {
		t.Fatalf("the bucket has the clusters %q", clusters)
	}
	p.work()()
	p.expectIntact()
}

// The servers are killed in turn under load, and so is PostgreSQL: once, or in make soak ten times.
func TestPostgresSurvivesKills(t *testing.T) {
	tier.Tools(t)
	p := newPair(t, localDials)
	p.start()
	judge, stop := p.contend(), p.work()
	rounds := 1
	if tier.Selected("soak") {
		rounds = *lossRounds
	}
	for range rounds {
		for _, server := range p.processes {
			server.Kill()
			p.awaitServed()
			p.must(server.Start(p.nova))
			p.awaitServed()
		}
		p.Postgres.Kill()
		p.Postgres.Restart()
		p.awaitServed()
	}
	stop()
	judge()
	p.expectIntact()

	p.churn.each(t, (*churned).remove)
	await(t, "the bucket and the rows drain", func() bool {
		time.Sleep(time.Second)
		return len(p.Objects("data/*/*/*/*"))+len(p.Objects("chain/*/*/*")) == 0 &&
			p.Rows("ref/")+p.Rows("stream/")+p.Rows("name/")+p.Rows("writer/")+p.Rows("trim/") == 0
	})
	await(t, "the markers of streams and objects drain", func() bool {
		p.Postgres.SQL(backdateRetention)
		time.Sleep(time.Second)
		return p.Rows("due/retention/")+p.Rows("due/teardown/")+p.Rows("due/denorm/")+p.Rows("due/reap/") == 0
	})
	if tier.Selected("soak") { // A backup pins its history for a minute.
		older := fmt.Sprint("SELECT count(*) FROM nova.past WHERE gone < ", p.Number("SELECT rev FROM nova.head"))
		await(t, "the history drains", func() bool { time.Sleep(time.Second); return p.Number(older) == 0 })
	}
	t.Log("rows left: ", p.Postgres.SQL(`SELECT string_agg(kind || ' ' || n, ', ') FROM
		(SELECT substring(encode(key, 'escape') FROM '^(?:due/)?[^/]*') kind, count(*) n FROM nova.kv GROUP BY 1 ORDER BY 1) kinds`))
	p.operate("", "verify")
}

// A server that has stalled for longer than its locks last keeps its name, unless another has taken it.
func TestPostgresServerStalls(t *testing.T) {
	tier.Soak(t)
	p := newPair(t)
	p.start()
	stop, stalled := p.work(), p.processes[1]
	stalled.Signal(syscall.SIGSTOP)
	p.Postgres.Await(locks, "1")
	stalled.Signal(syscall.SIGCONT)
	p.Postgres.Await(locks, "2")

	stalled.Signal(syscall.SIGSTOP)
	p.Postgres.Await(locks, "1")
	p.must(p.server().Start(p.nova))
	stalled.Signal(syscall.SIGCONT)
	p.awaitEnd("another has taken its name", stalled)
	p.awaitServed()
	stop()
	p.expectIntact()
}
