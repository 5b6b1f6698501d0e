package bench

import (
	"bufio"
	"flag"
	"fmt"
	"os"
	"strings"
	"syscall"
	"testing"
	"time"

	clientv3 "go.etcd.io/etcd/client/v3"
	"golang.org/x/sync/errgroup"

	"nova/core"
	"nova/core/format"
	"nova/core/keys"
	"nova/core/restore"
	"nova/internal/testkit/novabin"
	"nova/prod/client"
	"nova/prod/store"
	"nova/scenarios/internal/fleet"
)

var (
	backupRows = flag.Int("backup-rows", 1_000_000, "rows in etcd for BenchmarkBackupAndRestore")
	slotsFor   = flag.Duration("slots-for", 5*time.Minute, "length of the load between its backup and its restore; 0: no restore")
)

// fillEtcd writes the descriptors and names of idle streams. A row has about 200 bytes.
func fillEtcd(b *testing.B, f *fleet.Fleet, rows int) {
	var writers errgroup.Group
	writers.SetLimit(16)
	for first := 0; first < rows/2; first += core.TxnOps / 2 {
		writers.Go(func() error {
			var puts []clientv3.Op
			for i := range core.TxnOps / 2 {
				id := uint64(1<<20 + first + i)
				stream := format.Stream{Bucket: client.DefaultBasin, Birth: 1, Request: store.NewID(),
					Name: fmt.Sprintf("tenants/%s/devices/%s/sessions/%s/events/%d", store.NewID(), store.NewID(), store.NewID(), id)}
				puts = append(puts, clientv3.OpPut("nova/"+keys.Stream(id), stream.Encode()),
					clientv3.OpPut("nova/"+keys.Name(stream.Bucket, stream.Name), format.Name{ID: id, Birth: 1}.Encode()))
			}
			_, err := f.Etcd.Txn(b.Context()).Then(puts...).Commit()
			return err
		})
	}
	check(b, writers.Wait())
}

// BenchmarkBackupAndRestore backs a million rows up beside 1,000 appends a second, lets the load go
// on, deletes etcd, and restores it. The restore's time leaves out its wait for old requests.
func BenchmarkBackupAndRestore(b *testing.B) {
	for b.Loop() { // Without a loop, the whole benchmark would run twice.
		continue
	}
	const streams, perSecond, baseline = 2000, 1000, 15 * time.Second
	nova := current(b)
	f := startFleet(b, nova, fleet.Config{QuotaBytes: 8 << 30, CompactEvery: time.Minute})
	fillEtcd(b, f, *backupRows)
	star := f.Star(nova, "star")
	load := f.NewLoad(f.Client(time.Minute, star), streams)
	stop := load.Offer(perSecond)
	time.Sleep(5 * time.Second)
	warm := load.Stats()
	time.Sleep(baseline)
	alone := load.StatsSince(warm)

	backup, began := f.Command(nova, "backup", "now"), time.Now()
	out, err := backup.CombinedOutput()
	if err != nil {
		b.Fatalf("%v\n%s", err, out)
	}
	beside := load.StatsSince(alone)
	b.ReportMetric(time.Since(began).Seconds(), "backup-s")
	b.ReportMetric(peakMiB(backup.ProcessState), "backup-MiB")
	b.ReportMetric(float64(beside.P99)/float64(alone.P99), "p99-beside/alone")
	b.Logf("alone: %v\nbeside: %v\n%s", alone, beside, out)
	if len(beside.Failed) > 0 {
		b.Errorf("appends failed beside the backup: %v", beside.Failed)
	}

	time.Sleep(time.Until(began.Add(*slotsFor)))
	b.ReportMetric(0, "ns/op")
	if stop(); *slotsFor == 0 {
		return
	}
	star.Kill()
	f.DeleteEtcd()
	f.StartEtcd()
	timeRestore(b, f, nova)
	check(b, star.Start(nova))
	check(b, load.ReadBack(5))
}

func timeRestore(b *testing.B, f *fleet.Fleet, nova novabin.Binary) {
	cmd, began := f.Command(nova, "restore"), time.Now()
	out, err := cmd.StdoutPipe()
	check(b, err)
	cmd.Stderr = cmd.Stdout
	check(b, cmd.Start())
	var log []string
	for lines := bufio.NewScanner(out); lines.Scan(); {
		if !strings.Contains(lines.Text(), restore.Waiting.String()) {
			log = append(log, fmt.Sprintf("%4.0f s %s", time.Since(began).Seconds(), lines.Text()))
		}
	}
	b.Log(strings.Join(log, "\n"))
	check(b, cmd.Wait())
	b.ReportMetric(time.Since(began).Seconds()-float64(core.SpecDials().RequestLife)/1000, "restore-s")
	b.ReportMetric(peakMiB(cmd.ProcessState), "restore-MiB")
}

// peakMiB is the highest resident memory of a process on Linux.
func peakMiB(p *os.ProcessState) float64 {
	return float64(p.SysUsage().(*syscall.Rusage).Maxrss) / 1024
}
