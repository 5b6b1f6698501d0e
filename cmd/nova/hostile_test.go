package main

import (
	"bytes"
	"context"
	"errors"
	"flag"
	"fmt"
	"io"
	"net"
	"os"
	"regexp"
	"strconv"
	"strings"
	"syscall"
	"testing"
	"time"

	"nova/internal/testkit/bodies"
	"nova/internal/testkit/tier"
	"nova/prod/client"
	"nova/prod/s2"
)

var hostile = flag.Int("hostile", 1, "how many times the hostile clients of TestMemoryIsBounded there are")

// memoryOf is how many MiB a process has in memory now, and the most that it ever had.
func memoryOf(t *testing.T, pid int) (now, most int) {
	t.Helper()
	status, err := os.ReadFile(fmt.Sprintf("/proc/%d/status", pid))
	if err != nil {
		t.Skipf("the memory of a process is read from Linux's /proc: %v", err)
	}
	of := func(field string) int {
		m := regexp.MustCompile(field + `:\s+(\d+) kB`).FindSubmatch(status)
		if m == nil {
			t.Fatalf("/proc has no %s:\n%s", field, status)
		}
		n, _ := strconv.Atoi(string(m[1]))
		return n >> 10
	}
	return of("VmRSS"), of("VmHWM")
}

// crowd is clients that hold a connection each.
type crowd struct {
	t  *testing.T
	at string
}

// send opens connections that each send a request and some of its body, and then are silent.
// Nobody reads what is answered.
func (c *crowd) send(n int, head string, body []byte) {
	for range n {
		conn, err := net.Dial("tcp", c.at)
		if err != nil {
			c.t.Fatal(err)
		}
		c.t.Cleanup(func() { _ = conn.Close() })
		_ = conn.(*net.TCPConn).SetReadBuffer(4 << 10)
		go func() { // it may be refused half-way
			_, _ = io.WriteString(conn, head+" HTTP/1.1\r\nHost: localhost\r\nS2-Basin: nova-default\r\nContent-Type: text/plain\r\nAccept: text/plain\r\n"+fmt.Sprintf("Content-Length: %d\r\n\r\n", len(body)*2))
			_, _ = conn.Write(body)
		}()
	}
}

// A star has readers that take nothing, appends whose line never ends, and appends that bring
// as much as they can.
//
// Spec H5: `nova star` stays under 512 MiB of memory beside readers that take nothing, lines that do
// not end and large appends. Beside some two hundred of them it goes on serving others, and ends in
// good order
func TestMemoryIsBounded(t *testing.T) { // alone: its clients leave others little of the processors
	tier.Processes(t)
	dev, at := daemonOf(t, []string{"dev", "--data", t.TempDir(), "--listen", "127.0.0.1:0"}, `--etcd (\S+)`, `--s3 (\S+)`)
	star, at := daemonOf(t, []string{"star", "--star", "beset", "--listen", "127.0.0.1:0", "--local-dials", "--etcd", at[0], "--s3", at[1]}, `for=clients address=(\S+)`)
	c, err := client.New(at[0])
	if err != nil {
		t.Fatal(err)
	}
	ctx, cancel := context.WithTimeout(t.Context(), 10*time.Minute)
	defer cancel()
	for _, name := range []string{"fat", "thin"} {
		if err := c.Stream(client.DefaultBasin, name).Create(ctx, s2.StreamConfig{}); err != nil {
			t.Fatal(err)
		}
	}
	fat, thin := c.Stream(client.DefaultBasin, "fat"), c.Stream(client.DefaultBasin, "thin")
	line := client.Text(bodies.Text(66_000))
	appendFat := func(n int) error {
		w := fat.Writer(ctx)
		for range n {
			if w.Add(line) != nil {
				break
			}
		}
		return w.Close()
	}
	if err := appendFat(400); err != nil {
		t.Fatal(err)
	}
	told := func(what string) {
		now, most := memoryOf(t, star.PID())
		t.Logf("%s: %d MiB, and %d MiB at the most", what, now, most)
		if most >= 512 {
			t.Errorf("%s: the star had %d MiB of memory", what, most)
		}
	}
	told("at rest")
	all := crowd{t, at[0]}
	all.send(60**hostile, "GET /v1/streams/fat/records?seq_num=0", nil)
	time.Sleep(time.Second)
	told("with readers that take nothing")
	all.send(12**hostile, "POST /v1/streams/fat/records", bytes.Repeat([]byte("x"), 60<<20))
	all.send(100**hostile, "POST /v1/streams/fat/records", bytes.Repeat([]byte("x"), 1000<<10))
	time.Sleep(time.Second)
	told("with lines that do not end")
	for range 50 * *hostile {
		go func() { _ = appendFat(100) }()
	}
	beside := t.Errorf
	if *hostile > 1 { // by thousands they keep others out for longer than a client waits
		beside = t.Logf
	}
	began := time.Now()
	small := thin.Writer(ctx) // Unlike Append, it resolves an append that a slow store leaves undecided.
	if err := errors.Join(small.Add(client.Text("thin")), small.Close()); err != nil {
		beside("an append beside them: %v", err)
	}
	n := 0
	for _, failed := range thin.Read(ctx) {
		n++
		err = errors.Join(err, failed)
	}
	if err != nil || n != 1 {
		beside("a read beside them: %d records, %v", n, err)
	}
	t.Logf("a small append and a read beside them took %v", time.Since(began).Round(time.Millisecond))
	time.Sleep(time.Second)
	told("with fat appends")
	_, most := memoryOf(t, dev.PID())
	t.Logf("nova dev, which has the stores and auditors: %d MiB at the most", most)
	began = time.Now()
	_ = star.Signal(syscall.SIGTERM)
	for syscall.Kill(star.PID(), 0) == nil && time.Since(began) < time.Minute {
		time.Sleep(10 * time.Millisecond)
	}
	took := time.Since(began)
	t.Logf("the star ended in %v", took.Round(time.Millisecond))
	if log := star.Output.String(); strings.Contains(log, `phase="the server indexes`) {
		t.Errorf("beset by its clients, the star did not hand its streams back:\n%s", log)
	}
}
