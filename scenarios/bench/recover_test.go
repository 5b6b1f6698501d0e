//go:build linux

package bench

import (
	"strings"
	"syscall"
	"testing"
	"time"

	"nova/internal/testkit/novabin"
	"nova/prod/client"
)

// BenchmarkRecover deletes one stream of 100,000, and recovers it.
func BenchmarkRecover(b *testing.B) {
	c := populate(b, novabin.Current(b), false, 100_000)
	c.run("backup", "now")
	c.start("5m")
	defer c.stop()
	name, server := c.name(c.readable(1)), c.processes[0].URL
	_, hint, _ := strings.Cut(c.run("stream", "delete", name, "--server", server), "\n  nova ")
	command := c.Command(c.nova, append(strings.Fields(hint), "--server", server)...)
	began := time.Now()
	if out, err := command.CombinedOutput(); err != nil {
		b.Fatalf("%v\n%s", err, out)
	}
	took, peakMiB := time.Since(began), command.ProcessState.SysUsage().(*syscall.Rusage).Maxrss>>10
	c.report("one is recovered in %.1f s, %.1f s of CPU and %d MiB", took.Seconds(), (command.ProcessState.UserTime() + command.ProcessState.SystemTime()).Seconds(), peakMiB)
	if got := c.run("stream", "read", "NEW", "--basin", client.DefaultBasin, "--server", server); got != idleRecord+"\n" {
		b.Errorf("the recovered stream has %q", got)
	}
	if took > time.Minute || peakMiB > 512 {
		b.Error("want at most a minute and 512 MiB")
	}
}
