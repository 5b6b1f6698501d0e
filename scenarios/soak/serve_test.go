package soak

import (
	"fmt"
	"io/fs"
	"maps"
	"math/rand/v2"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"runtime"
	"slices"
	"strings"
	"testing"
	"time"

	"nova/internal/testkit/novabin"
	"nova/internal/testkit/tier"
	"nova/prod/client"
	"nova/prod/s2"
	"nova/scenarios/internal/fleet"
)

// served is a nova serve on the bucket "served". The fleet's own cluster is another's.
type served struct {
	*disaster
	dir    string
	flags  []string
	server *fleet.Process
}

func newServed(t testing.TB, flags ...string) *served {
	if test, ok := t.(*testing.T); ok {
		test.Parallel()
	}
	nova := novabin.Current(t)
	short, err := os.MkdirTemp("", "serve") // The path of a socket is bounded.
	if err != nil {
		t.Fatal(err)
	}
	s := &served{dir: filepath.Join(short, "data"), flags: flags}
	t.Cleanup(func() { s.must(os.RemoveAll(short)) })
	s.disaster = &disaster{Fleet: fleet.Start(t, nova, fleet.Config{Buckets: []string{"served", "empty"}}), t: t, nova: nova}
	s.server = s.with()
	return s
}

// with prepares a server with further flags.
func (s *served) with(flags ...string) *fleet.Process {
	return s.Server(fmt.Sprint("serve-", rand.Uint32()), slices.Concat([]string{"--data", s.dir, "--bucket", "served"}, s.flags, flags)...)
}

// refused requires that a server ends with a message.
func (s *served) refused(says string, flags ...string) {
	s.t.Helper()
	if err := s.with(flags...).Start(s.nova); err == nil || !strings.Contains(err.Error(), says) {
		s.t.Fatalf("nova serve %s: %v; want %q", flags, err, says)
	}
}

func (s *served) operate(says string, args ...string) {
	s.t.Helper()
	s.run(true, says, append(args, "--data", s.dir)...)
}

// load appends for a moment.
func (s *served) load() *fleet.Load {
	load := s.NewLoad(s.Client(time.Minute, s.server), 4)
	defer load.Offer(100)()
	await(s.t, "appends are acknowledged", func() bool { return load.Stats().Acked >= 20 })
	return load
}

// objects returns when each object of a bucket was written.
func (s *served) objects(bucket string) map[string]time.Time {
	all := map[string]time.Time{}
	s.must(fs.WalkDir(os.DirFS(filepath.Join(s.BucketsDir(), bucket)), ".", func(path string, entry fs.DirEntry, err error) error {
		if err != nil || entry.IsDir() {
			return err
		}
		info, err := entry.Info()
		if err == nil {
			all[path] = info.ModTime()
		}
		return err
	}))
	return all
}

// The first start makes a cluster with production's settings. Later ones refuse what is not theirs.
func TestServeStarts(t *testing.T) {
	tier.Processes(t)
	s := newServed(t)
	s.refused("runs its own metastore", "--etcd", "localhost:2379")
	s.refused("give a shorter --data", "--data", filepath.Join(s.dir, strings.Repeat("x", 100)))
	s.refused("there is no bucket mistyped", "--bucket", "mistyped")

	bringBack := s.CutOff("served")
	s.must(s.server.Launch(s.nova))
	await(t, "the server waits for its bucket", func() bool {
		log, err := os.ReadFile(s.server.LogFile())
		return err == nil && strings.Contains(string(log), "the bucket does not answer")
	})
	if alive, ready := s.server.Probe("/healthz"), s.server.Probe("/readyz"); alive != http.StatusOK || ready != http.StatusServiceUnavailable {
		t.Errorf("without its bucket the probes answer %d and %d", alive, ready)
	}
	bringBack()
	await(t, "the server is ready", func() bool { return s.server.Probe("/readyz") == http.StatusOK })
	load := s.load()

	s.refused("the data directory is in use")
	s.refused("start with --restore", "--data", s.dir+"2")
	s.run(false, "is the directory of a nova serve", "dev", "--data", s.dir)
	s.must(os.MkdirAll(filepath.Join(s.dir+"3", "s3"), 0o700))
	s.refused("is the directory of a nova dev", "--data", s.dir+"3")
	s.awaitStatus("HEALTHY") // One status gives etcd only three seconds.
	s.operate("every invariant holds", "verify")
	s.operate("load/0", "why", "nova-default/load/0")
	s.operate("", "deletions")
	s.operate("", "backup", "now")
	s.operate("format 4", "upgrade")
	s.checkPorts()
	s.checkStaging()

	s.server.Stop()
	s.refused("give --bucket served", "--bucket", "empty")
	s.refused("bucket nova-standard does not belong to", "--bucket", "nova-standard")
	if left := s.objects("empty"); len(left) > 0 {
		t.Errorf("a refused bucket has %v", left)
	}
	s.must(s.server.Start(s.nova))
	s.must(load.ReadBack(4))
}

// checkStaging requires that the staging file, which has no name any more, is in the directory.
func (s *served) checkStaging() {
	open, err := filepath.Glob(fmt.Sprintf("/proc/%d/fd/*", s.server.PID()))
	s.must(err)
	isStaging := func(fd string) bool {
		target, _ := os.Readlink(fd) // It may have been closed.
		return strings.Contains(target, filepath.Join(filepath.Base(s.dir), "nova-staging-"))
	}
	if runtime.GOOS == "linux" && !slices.ContainsFunc(open, isStaging) {
		s.t.Error("the server does not stage slots in its directory")
	}
}

// checkPorts requires that the server listens for clients and metrics only, and closes etcd's socket
// to other users.
func (s *served) checkPorts() {
	if info, err := os.Stat(filepath.Join(s.dir, "run")); err != nil || info.Mode().Perm() != 0o700 {
		s.t.Errorf("the folder of etcd's socket: %v, %v", info, err)
	}
	if runtime.GOOS != "linux" {
		return
	}
	proc, ports, tables := fmt.Sprint("/proc/", s.server.PID()), 0, ""
	for _, table := range []string{"tcp", "tcp6"} {
		text, _ := os.ReadFile(filepath.Join(proc, "net", table)) // There may be no IPv6.
		tables += string(text)
	}
	open, err := filepath.Glob(filepath.Join(proc, "fd", "*"))
	s.must(err)
	for _, fd := range open {
		target, _ := os.Readlink(fd) // It may have been closed.
		for line := range strings.Lines(tables) {
			const state, inode, listening = 3, 9, "0A"
			if f := strings.Fields(line); f[state] == listening && target == "socket:["+f[inode]+"]" {
				ports++
			}
		}
	}
	if ports != 2 {
		s.t.Errorf("the server listens at %d TCP ports, want 2", ports)
	}
}

// A first start is killed after each step of making the cluster. The next one finishes that cluster,
// with the backups that a restore needs.
func TestServeFinishesAnInit(t *testing.T) {
	tier.Soak(t)
	for name, request := range map[string]string{
		"only etcd has the cluster": "^PUT .*/nova/cluster$",
		"the row lacks the bucket":  "^GET .*/nova/cluster$",
		"the cluster has no backup": "^PUT .*/nova/backup/",
	} {
		t.Run(name, func(t *testing.T) {
			s := newServed(t, localDials)
			s.server.StallNext(request)
			s.must(s.server.Launch(s.nova))
			await(t, "the start has come so far", func() bool { return s.server.Requests()[fleet.Stalled] > 0 })
			s.server.Kill()
			if log, err := os.ReadFile(s.server.LogFile()); err != nil || strings.Contains(string(log), "msg=serving") {
				t.Fatalf("the first start was not interrupted: %v\n%s", err, log)
			}
			s.must(s.server.Start(s.nova))
			load := s.load()
			s.operate("every invariant holds", "verify")
			s.server.Kill()
			isNoFolder := func(e fs.DirEntry) bool { return isHidden(e) || !e.IsDir() }
			if clusters, err := os.ReadDir(filepath.Join(s.BucketsDir(), "served")); err != nil || len(slices.DeleteFunc(clusters, isNoFolder)) != 1 {
				t.Errorf("the bucket has %v, %v; want one cluster", clusters, err)
			}
			s.must(os.RemoveAll(s.dir))
			restore := s.with("--restore")
			s.must(restore.Start(s.nova))
			restore.Stop()
			s.must(s.server.Start(s.nova))
			s.must(load.ReadBack(4))
		})
	}
}

// isHidden reports whether an entry of a bucket's folder is the S3 server's own.
func isHidden(entry fs.DirEntry) bool { return strings.HasPrefix(entry.Name(), ".") }

func TestServePricesRequestsByItsFlags(t *testing.T) {
	tier.Soak(t)
	s := newServed(t, localDials, "--price-per-1000-puts=7", "--price-per-1000-gets=0.25")
	s.must(s.server.Start(s.nova))
	const want = "at $7 for 1,000 PUTs or LISTs and $0.25 for"
	await(t, "the console has the prices", func() bool { return strings.Contains(s.server.Page("/console/status"), want) })
	s.operate(want, "status")
	s.operate("at $3 for 1,000 PUTs or LISTs and $0.25 for", "status", "--price-per-1000-puts=3")
}

func TestServeAppliesItsInitFile(t *testing.T) {
	tier.Processes(t)
	s := newServed(t)
	example, err := filepath.Abs("../../deploy/init.json")
	s.must(err)
	wrong := filepath.Join(t.TempDir(), "wrong.json")
	s.must(os.WriteFile(wrong, []byte(`{"basins": [{"name": "first-basin"},`+"\n"+`{"name": "second-basin", "confg": {}}]}`), 0o600))
	s.refused(`line 2, at /basins/1/confg`, "--init-file", wrong)
	if _, err := os.Stat(s.dir); !os.IsNotExist(err) || len(s.objects("served")) > 0 {
		t.Fatalf("an invalid file has changed something: %v", err)
	}
	s.server = s.with("--init-file", example)
	events := s.Client(fleet.NoRetries, s.server).Stream("my-application", "events")
	for want := range uint64(2) {
		s.must(s.server.Start(s.nova))
		config, err := events.Config(t.Context())
		s.must(err)
		patient := s.Client(time.Minute, s.server).Stream("my-application", "events") // A ready star may have no chain yet.
		ack, err := patient.Append(t.Context(), client.Batch{Records: []client.Record{client.Text("x")}})
		s.must(err)
		if ack.Start.SeqNum != want || config.RetentionPolicy.AgeSecs != 30*24*3600 {
			t.Errorf("start %d: the record has number %d, and the stream keeps records for %d s", want, ack.Start.SeqNum, config.RetentionPolicy.AgeSecs)
		}
		c := s.Client(fleet.NoRetries, s.server)
		basin, err := c.BasinConfig(t.Context(), "my-application")
		if s.must(err); (basin.StreamCipher != nil) != (want > 0) {
			t.Errorf("start %d: the basin's cipher is %v, and was set after the first", want, basin.StreamCipher)
		}
		_, err = c.ConfigureBasin(t.Context(), "my-application", s2.BasinPatch{StreamCipher: s2.To(s2.AES256GCM)})
		s.must(err)
		s.server.Stop()
	}
}

func TestServeRestoresALostDirectory(t *testing.T) {
	tier.Processes(t)
	s := newServed(t, localDials)
	s.must(s.server.Start(s.nova))
	old := s.dir + ".old"
	s.server.Stop()
	s.must(exec.Command("cp", "-a", s.dir, old).Run())
	s.must(s.server.Start(s.nova))
	load, c, ctx := s.load(), s.Client(time.Minute, s.server), t.Context()
	s.issue(c, "tenant")
	s.must(c.Stream(client.DefaultBasin, "aging").Create(ctx, s2.StreamConfig{RetentionPolicy: &s2.RetentionPolicy{AgeSecs: 3600}}))
	s.refused("stop them first, or check --bucket", "--data", s.dir+"2", "--restore")
	s.must(load.ReadBack(4))

	s.server.Kill()
	s.refused("is older than the bucket", "--data", old, "--restore")
	s.must(os.RemoveAll(filepath.Join(s.dir, "etcd", "pebble")))
	s.refused("pebble is damaged", "--restore")
	s.must(os.RemoveAll(s.dir))
	before := s.objects("served")
	s.refused("start with --restore")
	if after := s.objects("served"); !maps.Equal(before, after) {
		t.Fatalf("a plain start has changed the bucket from %v to %v", before, after)
	}

	first := s.with("--restore")
	s.must(first.Launch(s.nova))
	await(t, "the restore waits for old requests", func() bool {
		log, err := os.ReadFile(first.LogFile())
		return err == nil && strings.Contains(string(log), " left")
	})
	if alive, ready := first.Probe("/healthz"), first.Probe("/readyz"); alive != http.StatusOK || ready != http.StatusServiceUnavailable {
		t.Errorf("during a restore the probes answer %d and %d", alive, ready)
	}
	first.Kill()
	s.refused("start with --restore")
	for range 2 { // The second start has the cluster, and ignores the flag.
		s.must(first.Start(s.nova))
		first.Stop()
	}
	s.must(s.server.Start(s.nova))
	s.must(load.ReadBack(4))
	config, err := c.Stream(client.DefaultBasin, "aging").Config(ctx)
	s.must(err)
	s.must(c.RevokeToken(ctx, "tenant"))
	if config.RetentionPolicy.AgeSecs != 3600 {
		t.Errorf("the stream's policy is %+v", config.RetentionPolicy)
	}
	s.operate("every invariant holds", "verify")
}

func TestServeGrowsIntoAFleet(t *testing.T) {
	tier.Processes(t)
	s := newServed(t, localDials)
	s.must(s.server.Start(s.nova))
	load := s.load()
	s.server.Stop()
	grown := []string{localDials, "--etcd-prefix=grown/", "--standard-bucket=served", "--express-bucket=served"}
	s.run(true, "lost      nothing", append([]string{"restore"}, grown...)...)
	s.Star(s.nova, "star-a", append(grown, "--listen", strings.TrimPrefix(s.server.URL, "http://"))...)
	s.Star(s.nova, "star-b", grown...)
	s.Auditor(s.nova, "auditor", grown...)
	acked, stop := load.Stats().Acked, load.Offer(100)
	await(t, "the fleet takes appends", func() bool { return load.Stats().Acked > acked+20 })
	stop()
	s.must(load.ReadBack(4))
	s.run(true, "every invariant holds", append([]string{"verify"}, grown...)...)
	s.refused("a restore has replaced this metastore")
}

// awaitStatus asks the store itself, and not through the server's proxy.
func (s *served) awaitStatus(says string) {
	s.t.Helper()
	await(s.t, "the status says: "+says, func() bool {
		time.Sleep(time.Second)
		out, _ := s.Run(s.nova, "status", "--data", s.dir, "--s3", s.StoreURL()) // Its exit code is the verdict.
		return strings.Contains(out, says)
	})
}

func TestServeStaysWithinItsMemory(t *testing.T) {
	tier.Soak(t)
	s := newServed(t)
	s.must(s.server.Start(s.nova))
	load := s.NewLoad(s.Client(fleet.NoRetries, s.server), *streams)
	t.Logf("%d streams without records: a live heap of %d MiB", *streams, s.server.LiveMiB())
	stop := load.Offer(*rate)
	length := *duration
	if testing.Short() {
		length /= 40
	}
	time.Sleep(length)
	stop()
	t.Logf("after the load: a live heap of %d MiB, and %.0f MiB in the metastore", s.server.LiveMiB(), s.server.Metric("nova_etcd_used_bytes")/(1<<20))
	s.must(load.ReadBack(*streams))
	stats, peak := load.Stats(), s.server.PeakMiB()
	t.Logf("%s; at most %d MiB; requests: %s", stats, peak, s.server.Requests())
	delete(stats.Failed, string(s2.CodeRateLimited)) // A slow machine refuses some.
	if stats.Acked == 0 || len(stats.Failed) > 0 || peak > 1024 {
		t.Error("appends have failed, or the process has needed more than its default memory")
	}
}
