package soak

import (
	"bufio"
	"context"
	"flag"
	"fmt"
	"io"
	"net/http"
	"os"
	"os/exec"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"nova/internal/testkit/novabin"
	"nova/internal/testkit/tier"
	"nova/prod/client"
	"nova/scenarios/internal/fleet"
)

var restarts = flag.Int("restarts", 1, "how often TestDrill restarts each server")

// trio is three nova serve on PostgreSQL, with default settings.
type trio struct {
	*fleet.Fleet
	tb      testing.TB
	nova    novabin.Binary
	servers []*fleet.Process
}

// newTrio starts the stores, and no server.
func newTrio(tb testing.TB, flags ...string) *trio {
	c := &trio{Fleet: fleet.Start(tb, "", fleet.Config{Postgres: true, NoInit: true}), tb: tb, nova: novabin.Current(tb)}
	for i := range 3 {
		c.servers = append(c.servers, c.Server(fmt.Sprint("server-", i+1), append(flags, "--bucket=nova-standard")...))
	}
	return c
}

func (c *trio) must(err error) {
	c.tb.Helper()
	if err != nil {
		c.tb.Fatal(err)
	}
}

func (c *trio) start(servers ...*fleet.Process) {
	for _, s := range servers {
		c.must(s.Start(c.nova))
	}
}

// balancerRise is how long a balancer takes to notice that a server is ready.
const balancerRise = 2 * time.Second

func (c *trio) restartInTurn() {
	for _, s := range c.servers {
		s.Restart(c.nova)
		time.Sleep(balancerRise)
	}
}

// Three servers behind each balancer of the manual are restarted in turn, and then scaled to one. No
// client sees an error or a duplicate, and the plain one repeats no append.
func TestDrill(t *testing.T) {
	tier.Soak(t)
	t.Run("haproxy", func(t *testing.T) { drill(t, (*fleet.Fleet).HAProxy) })
	t.Run("nginx", func(t *testing.T) { drill(t, (*fleet.Fleet).Nginx) })
}

func drill(t *testing.T, balance func(*fleet.Fleet, []*fleet.Process) *fleet.Balancer) {
	const streams = 60
	c := newTrio(t)
	c.start(c.servers...)
	balancer := balance(c.Fleet, c.servers)
	plain := c.Client(fleet.NoRetries, balancer.Plain)
	load := c.NewLoad(plain, streams)
	stops := []func(){c.runScript("restart.py", balancer), c.runScript("restart.mjs", balancer), load.Offer(flagOr("rate", *rate, 300))}
	var followed [6]atomic.Uint64
	following, unfollow := context.WithCancel(t.Context())
	defer unfollow()
	ended := make(chan error, len(followed))
	for i := range followed {
		url := fmt.Sprintf("%s/v1/streams/load%%2F%d/records?seq_num=0", balancer.Plain.URL, i)
		go func() { ended <- followEvents(following, url, &followed[i]) }()
	}
	for range *restarts {
		c.restartInTurn()
		t.Log(load.Stats())
	}
	c.servers[0].Stop()
	c.servers[1].Stop()
	time.Sleep(time.Second)
	for _, stop := range slices.Backward(stops) {
		stop()
	}
	if t.Log(load.Stats()); len(load.Stats().Failed) > 0 {
		t.Error("plain appends have failed")
	}
	c.must(load.ReadBack(streams))
	for i := range followed {
		tail, err := plain.Stream(client.DefaultBasin, fmt.Sprint("load/", i)).Tail(t.Context())
		c.must(err)
		await(t, "a follower has every record", func() bool { return len(ended) > 0 || followed[i].Load() == tail.SeqNum })
	}
	if len(ended) > 0 {
		t.Errorf("a follower has ended: %v", <-ended)
	}
}

// runScript returns once a script of scenarios/clients is at work. stop requires that it ends well.
func (c *trio) runScript(name string, b *fleet.Balancer) (stop func()) {
	script := exec.CommandContext(c.tb.Context(), "../clients/run.sh", name, b.URL)
	script.Env, script.Stderr = append(os.Environ(), "SERVER_CA="+b.CA), os.Stderr
	input, err := script.StdinPipe()
	c.must(err)
	pipe, err := script.StdoutPipe()
	c.must(err)
	c.must(script.Start())
	output := bufio.NewReader(pipe)
	if line, err := output.ReadString('\n'); line != "started\n" {
		c.tb.Fatalf("%s has not started: %q, %v", name, line, err)
	}
	return func() {
		_ = input.Close() // The script may have failed.
		text, _ := io.ReadAll(output)
		if c.tb.Logf("%s:\n%s", name, text); script.Wait() != nil {
			c.tb.Errorf("%s has failed", name)
		}
	}
}

// followEvents counts the records of server-sent events. Like a browser it connects again, but only
// if its own server has said that it stops.
func followEvents(ctx context.Context, url string, records *atomic.Uint64) error {
	for lastID := ""; ; {
		request, err := http.NewRequestWithContext(ctx, http.MethodGet, url, nil)
		if err != nil {
			return err
		}
		request.Close = true
		request.Header = http.Header{"S2-Basin": {client.DefaultBasin}, "Accept": {"text/event-stream"}, "Last-Event-ID": {lastID}}
		answer, err := http.DefaultClient.Do(request)
		if err != nil {
			return err
		}
		lines, data := bufio.NewScanner(answer.Body), ""
		for lines.Scan() {
			if id, ok := strings.CutPrefix(lines.Text(), "id: "); ok {
				lastID = id
			} else if lines.Text() != "" {
				data = lines.Text()
				records.Add(uint64(strings.Count(data, `"body"`)))
			}
		}
		_ = answer.Body.Close()
		if n := records.Load(); !strings.Contains(data, "server_draining") || n > 0 && !strings.HasPrefix(lastID, fmt.Sprintf("%d,%d,", n-1, n)) {
			return fmt.Errorf("%s after %d records and the id %q, with %.200q (%w)", answer.Status, n, lastID, data, lines.Err())
		}
	}
}

// BenchmarkPartialOutage takes something from one of three servers behind HAProxy for a minute. It
// reports when the last append has failed, and how many have after the first 30 seconds.
func BenchmarkPartialOutage(b *testing.B) {
	for _, lost := range []string{"bucket", "bucket-silently", "credentials", "peers"} {
		b.Run(lost, func(b *testing.B) {
			const streams = 60
			c := newTrio(b)
			victim := c.servers[0]
			victim.Env = []string{"AWS_SECRET_ACCESS_KEY=right"}
			secret, path := victim.DemandSecret("right"), victim.OwnPeerPath()
			c.start(c.servers...)
			load := c.NewLoad(c.Client(fleet.NoRetries, c.HAProxy(c.servers).Plain), streams)
			stop := load.Offer(flagOr("rate", *rate, 50))
			time.Sleep(3 * time.Second)
			mend := func() { secret.Change("right") }
			switch lost {
			case "credentials":
				secret.Change("another")
			case "peers":
				mend = path.Cut()
			default:
				mend = victim.LoseStore(lost == "bucket-silently")
			}
			var last time.Duration
			late := 0
			for began, before := time.Now(), load.Stats(); time.Since(began) < time.Minute; time.Sleep(200 * time.Millisecond) {
				before = load.StatsSince(before)
				for _, n := range before.Failed {
					if last = time.Since(began); last > 30*time.Second {
						late += n
					}
				}
			}
			stop() // An append that hangs keeps the benchmark from ending.
			mend()
			mended := time.Now()
			await(b, "the server is ready again", func() bool { return victim.Probe("/readyz") == http.StatusOK })
			b.ReportMetric(time.Since(mended).Seconds(), "return-s")
			b.ReportMetric(last.Seconds(), "last-failure-s")
			b.ReportMetric(float64(late), "failed-after-30s")
			b.ReportMetric(0, "ns/op")
			b.Log(load.Stats())
			c.must(load.ReadBack(streams))
		})
	}
}

// BenchmarkSpreading reports the shares of 600 active streams two minutes after growing from one server to
// three, and after a rolling restart. It also counts the streams that move in the minute after that.
func BenchmarkSpreading(b *testing.B) {
	const streams = 600
	c := newTrio(b)
	c.start(c.servers[0])
	balancer := c.HAProxy(c.servers)
	time.Sleep(balancerRise) // It begins by taking all servers for ready.
	load := c.NewLoad(c.Client(fleet.NoRetries, balancer.Plain), streams)
	stop := load.Offer(flagOr("rate", *rate, 60))
	leaders := func() []string {
		return strings.Fields(c.Postgres.SQL(`SELECT string_agg(substring(encode(val, 'escape') FROM 'serve-\d'), ' ' ORDER BY key) FROM nova.kv WHERE key LIKE 'writer/%'`))
	}
	measure := func(after string) {
		time.Sleep(2 * time.Minute)
		before, moved := leaders(), 0
		var shares []float64
		for i, s := range c.servers {
			shares = append(shares, 100*float64(strings.Count(strings.Join(before, " "), fmt.Sprint("serve-", i+1)))/streams)
			b.Logf("%s: %.0f%% of the streams; nova_led_streams is %.0f", after, shares[i], s.Metric("nova_led_streams"))
		}
		time.Sleep(time.Minute)
		for i, leader := range leaders() {
			if leader != before[i] {
				moved++
			}
		}
		b.ReportMetric(slices.Min(shares), after+"-least-%")
		b.ReportMetric(slices.Max(shares), after+"-most-%")
		b.ReportMetric(float64(moved), after+"-moved-later")
	}
	c.start(c.servers[1:]...)
	measure("grown")
	c.restartInTurn()
	measure("restarted")
	stop()
	b.ReportMetric(0, "ns/op")
	if b.Log(load.Stats()); len(load.Stats().Failed) > 0 {
		b.Error("appends have failed")
	}
	c.must(load.ReadBack(streams))
}
