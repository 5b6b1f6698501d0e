package main

import (
	"encoding/json"
	"flag"
	"fmt"
	"io"
	"net"
	"strings"
	"sync"
	"testing"
	"time"

	"nova/internal/testkit/novabin"
	"nova/internal/testkit/poll"
	"nova/internal/testkit/tier"
	"nova/prod/admin/verify"
	"nova/prod/embedded"
)

var strayFor = flag.Duration("stray-for", 5*time.Second, "how long an auditor's S3 address leads to an empty store")

// port is an address that leads where the test wants.
type port struct {
	net.Listener
	mu    sync.Mutex
	to    string
	conns []net.Conn
}

func newPort(t *testing.T, to string) *port {
	t.Helper()
	l, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = l.Close() })
	p := &port{Listener: l, to: to}
	go func() {
		for {
			in, err := l.Accept()
			if err != nil {
				return
			}
			p.mu.Lock()
			out, err := net.Dial("tcp", p.to)
			if err != nil {
				_ = in.Close()
			} else {
				p.conns = append(p.conns, in, out)
				for _, c := range [][2]net.Conn{{in, out}, {out, in}} {
					go func() { _, _ = io.Copy(c[0], c[1]); _ = c[0].Close() }()
				}
			}
			p.mu.Unlock()
		}
	}()
	return p
}

// lead leads the address elsewhere, and cuts what led to the old place.
func (p *port) lead(to string) {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.to = to
	for _, c := range p.conns {
		_ = c.Close()
	}
	p.conns = nil
}

// Spec B10: An auditor is at work, and its S3 address leads to another server, with an
// empty bucket of the same name, for a while. Nothing is given up, one line says what is
// wrong, and the work goes on when the address leads home. Started so, it refuses
func TestAnAuditorWhoseStoreStrays(t *testing.T) {
	tier.Soak(t)
	t.Parallel()
	if testing.Short() {
		t.Skip("runs three servers")
	}
	const bucket = "records"
	etcd, err := embedded.StartEtcdProcess(t.Context(), embedded.ProcessConfig{})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = etcd.Stop() })
	var stores [2]*embedded.VersityProcess
	for i := range stores {
		if stores[i], err = embedded.StartVersityProcess(t.Context(), embedded.ProcessConfig{Buckets: []string{bucket}}); err != nil {
			t.Fatal(err)
		}
		t.Cleanup(func() { _ = stores[i].Stop() })
	}
	home, empty := stores[0].Addr, stores[1].Addr
	with := func(address string, args ...string) []string {
		return append(args, "--etcd", etcd.Etcd[0], "--s3", "http://"+address, "--standard-bucket", bucket, "--express-bucket", bucket, "--local-dials")
	}
	run := func(stdin string, args ...string) string {
		t.Helper()
		c := command(t, args...)
		c.Stdin = strings.NewReader(stdin)
		out, err := c.CombinedOutput()
		if err != nil {
			t.Fatalf("nova %s: %v\n%s", args[0], err, out)
		}
		return string(out)
	}
	run("", with(home, "init", "--name", "test")...)
	_, at := daemonOf(t, with(home, "star", "--star", "s", "--listen", "127.0.0.1:0"), `for=clients address=(\S+)`)
	awaitDefaultBasin(t, at[0])

	p := newPort(t, home)
	auditor, _ := daemonOf(t, with(p.Addr().String(), "auditor", "--auditor", "a"), `msg=(auditing)`)
	want := map[string]string{}
	stream := func(stdin, verb, name string) string {
		return terminal{T: t}.does(stdin, 0, "", "stream", verb, name, "--server", at[0])
	}
	appendSome := func(of string) {
		for i := range 10 {
			name := fmt.Sprint(of, i)
			stream("", "create", name)
			want[name] = strings.Repeat(name+" holds this line\n", 1000)
			stream(want[name], "append", name)
		}
	}
	appendSome("before")
	p.lead(empty)
	strayed := time.Now()
	appendSome("meanwhile")
	time.Sleep(time.Until(strayed.Add(*strayFor)))

	refused := novabin.Start(t, command(t, with(p.Addr().String(), "auditor", "--auditor", "b")...))
	refused.Await(`does not belong to cluster "test"`)
	defer time.AfterFunc(2*time.Minute, refused.Kill).Stop()
	if err := refused.Wait(); fmt.Sprint(err) != "exit status 1" {
		t.Errorf("an auditor that is started on the empty store: %v", err)
	}
	p.lead(home)

	poll.Within(5*time.Minute).Until(t, "the auditor goes on", func() bool {
		var v verify.Verdict
		if out := run("", with(home, "verify", "--json")...); json.Unmarshal([]byte(out), &v) != nil {
			t.Fatal(out)
		}
		return v.Standing.Markers["denorm"]+v.Standing.Markers["trimcheck"]+v.Standing.Markers["reap"]+v.Standing.Markers["orphan"] == 0
	})
	for name, text := range want {
		if got := stream("", "read", name); got != text {
			t.Errorf("stream %s: %d bytes of %d are read", name, len(got), len(text))
		}
	}
	said := auditor.Output.String()
	if n := strings.Count(said, "treated as down"); n != 1 {
		t.Errorf("%d lines say that the store is wrong:\n%s", n, said)
	}
}
