package directory

import (
	"context"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"sync"
	"testing"
	"time"

	"nova/core/format"
	"nova/core/keys"
	"nova/core/mirror"
	"nova/internal/testkit/tier"
	"nova/prod/client"
	"nova/prod/s2"
	"nova/scenarios/internal/fleet"
)

func (r *rig) copyArgs(from, to string, flags ...string) []string {
	return append([]string{"backup", "copy", "--data", r.path(from), "--to", r.path(to)}, flags...)
}

// commandOn prepares a command that falls back on a fleet's S3 server, and never on AWS.
func (r *rig) commandOn(stores *fleet.Fleet, args ...string) *exec.Cmd {
	command := stores.Command(r.nova, args...)
	command.Env = append(command.Env, "AWS_ENDPOINT_URL_S3="+stores.StoreURL())
	return command
}

// refusesCopy requires that a run fails, and leaves every object of its target as it was.
func (r *rig) refusesCopy(from, to, says string) {
	r.t.Helper()
	objects := func() string {
		return tool(r.t, "find", r.path(to), "-type", "f", "-path", "*/objects/local/*", "-exec", "cksum", "{}", "+")
	}
	before := objects()
	if r.run(false, says, r.copyArgs(from, to)...); objects() != before {
		r.t.Errorf("the refusal %q has changed objects", says)
	}
}

// namedObjects returns the files of the settled objects that a ref of the newest backup names. A copy can do without the others.
func (r *rig) namedObjects(dir string) []string {
	r.t.Helper()
	root := filepath.Dir(r.files(dir + "/objects/local/*/nova")[0]) + "/"
	newest, err := keys.ParseManifest(strings.TrimPrefix(slices.Max(r.files(dir+"/objects/local/*/"+keys.ManifestsPrefix+"*")), root))
	must(r.t, err)
	unseal := func(key string) string {
		object, err := os.ReadFile(root + key)
		must(r.t, err)
		val, err := format.Unseal(key, string(object))
		must(r.t, err)
		return val
	}
	manifest, err := format.DecodeManifest(unseal(newest.Manifest()))
	must(r.t, err)
	refs := mirror.NewLosses(nil)
	for n := range manifest.Parts {
		rows, err := format.DecodeRows(unseal(newest.Part(n)))
		must(r.t, err)
		for _, row := range rows {
			refs.Take(row)
		}
	}
	settled := r.files(dir + "/objects/local/*/data/*/*/*/*")
	return slices.DeleteFunc(settled, func(file string) bool { return refs.IsSpare(strings.TrimPrefix(file, root)) })
}

func TestABackupCopyHarmsNothing(t *testing.T) {
	tier.Processes(t)
	r := newRig(t)
	server := r.start(r.server("data", localDials))
	load := r.NewLoad(r.client(server), loadStreams)
	r.offer(load, 20)()
	r.run(true, "", "backup", "now", "--data", r.path("data"))
	r.awaitStatus("data", "none: this disk holds the only copy of the records")
	r.awaitStatus("data", "they are of the metastore, and hold no records")
	r.awaitStatus("data", "belongs to this cluster  directory "+r.path("data/objects"))
	r.run(false, "is within --data", r.copyArgs("data", "data/objects/copy")...)
	r.run(false, "whose parent must exist", r.copyArgs("data", "unmounted/copy")...)

	must(t, os.Mkdir(r.path("copy"), 0o700))
	must(t, os.WriteFile(r.path("copy/notes"), nil, 0o600))
	r.run(true, "on the server's own file system", r.copyArgs("data", "copy")...)
	r.awaitStatus("data", "on the same file system: this disk holds the only copy")
	await(t, "records are rewritten", func() bool { return len(r.files("data/objects/local/*/data/*/*/*/*")) >= loadStreams })
	await(t, "a backup names a settled object", func() bool {
		r.run(true, "", "backup", "now", "--data", r.path("data"))
		return len(r.namedObjects("data")) > 0
	})
	server.Stop()
	tool(t, "cp", "-R", r.path("data"), r.path("snapshot"))
	r.start(server)
	r.offer(load, 20)()
	server.Stop()
	r.run(true, "has everything acknowledged before", r.copyArgs("data", "copy")...)
	r.run(true, "copied 1 object (0 B), and removed 1", r.copyArgs("data", "copy")...) // That of the run itself.

	r.refusesCopy("snapshot", "copy", "It may have records that the server lacks")
	r.refusesCopy("data", "snapshot", "that nova backup copy has not written")
	r.start(r.server("other", localDials)).Stop()
	r.refusesCopy("other", "copy", "it holds another cluster")

	settled := r.namedObjects("data")[0]
	intact, err := os.ReadFile(settled)
	must(t, err)
	must(t, os.WriteFile(settled, make([]byte, len(intact)), 0o600))
	r.run(true, "has lost", r.copyArgs("data", "damaged", "--accept-loss")...)
	r.run(false, "it is damaged", r.copyArgs("data", "damaged")...)
	must(t, os.WriteFile(settled, intact, 0o600))
	r.run(true, "copied 2 objects", r.copyArgs("data", "damaged")...)

	must(t, os.Rename(r.files("data/objects/local/*/data")[0], r.path("settled")))
	r.refusesCopy("data", "copy", "An earlier copy is kept")
	r.run(true, "has lost", r.copyArgs("data", "lossy", "--accept-loss")...)

	tool(t, "cp", "-R", r.path("copy"), r.path("torn"))
	must(t, os.Remove(r.namedObjects("torn")[0]))
	r.refused(r.server("torn", localDials, "--restore"), "lacks all or part of 1 object")

	r.refused(r.server("copy", localDials), "directory "+r.path("copy/objects")+" holds")
	restored := r.start(r.server("copy", localDials, "--restore"))
	r.readBack(load, restored)
	r.verify("copy")
	r.run(false, "or a server, uses it", r.copyArgs("data", "copy")...)
	restored.Stop()
	r.refusesCopy("data", "copy", "a server has used it")
	if r.files("copy/notes") == nil {
		t.Error("a file that is not Nova's is gone")
	}
}

// churn appends to some streams, trims them, and creates and deletes others.
type churn struct {
	mu     sync.Mutex
	acked  acknowledged
	asked  [churnStreams]uint64 // the highest trim
	doomed int                  // short-lived streams whose deletion was asked for
}

const churnStreams = 3

// acknowledged is what a churn was told up to some moment.
type acknowledged struct {
	end, trim        [churnStreams]uint64
	created, deleted int // short-lived streams, each with one record
}

func (c *churn) locked(f func()) {
	c.mu.Lock()
	defer c.mu.Unlock()
	f()
}

func numbered(n uint64) client.Batch {
	return client.Batch{Records: []client.Record{client.Bytes(strconv.AppendUint(nil, n, 10))}}
}

func lasting(c *client.Client, i int) *client.Stream {
	return c.Stream(client.DefaultBasin, fmt.Sprint("lasting/", i))
}

func brief(c *client.Client, i int) *client.Stream {
	return c.Stream(client.DefaultBasin, fmt.Sprint("brief/", i))
}

// write appends records that hold their own numbers, until a request fails. Stream 0 is never trimmed.
func (c *churn) write(ctx context.Context, to *client.Client, i int) {
	s := lasting(to, i)
	for n, err := uint64(0), s.Create(ctx, s2.StreamConfig{}); err == nil; n++ {
		trims := i > 0 && n%50 == 49
		if trims {
			c.locked(func() { c.asked[i] = n - 20 })
			_, err = s.Command(ctx, s2.Command{Name: s2.Trim, First: n - 20}, nil)
		} else {
			_, err = s.Append(ctx, numbered(n))
		}
		c.locked(func() {
			if err == nil {
				c.acked.end[i], c.acked.trim[i] = n+1, c.asked[i]
			}
		})
		time.Sleep(20 * time.Millisecond)
	}
}

func (c *churn) createAndDelete(ctx context.Context, to *client.Client) {
	for n := 0; brief(to, n).Create(ctx, s2.StreamConfig{}) == nil; n++ {
		if _, err := brief(to, n).Append(ctx, numbered(0)); err != nil {
			return
		}
		if c.locked(func() { c.acked.created, c.doomed = n+1, n/2 }); n > 1 && n%2 == 0 {
			if brief(to, n/2-1).Delete(ctx) != nil {
				return
			}
			c.locked(func() { c.acked.deleted = n / 2 })
		}
		time.Sleep(100 * time.Millisecond)
	}
}

// require is called once the churn has ended.
func (c *churn) require(t *testing.T, from *client.Client, want acknowledged) {
	for i := range churnStreams {
		var first, next uint64
		for r, err := range lasting(from, i).Read(t.Context(), client.From(0)) {
			must(t, err)
			if next == 0 {
				first, next = r.SeqNum, r.SeqNum
			}
			if _, isTrim := r.Command(); r.SeqNum != next || !isTrim && string(r.Body) != fmt.Sprint(next) {
				t.Fatalf("stream %d has %q at %d, where %d is due", i, r.Body, r.SeqNum, next)
			}
			next++
		}
		if first < want.trim[i] || first > c.asked[i] || next < want.end[i] {
			t.Errorf("stream %d has [%d, %d), and [%d, %d) was acknowledged", i, first, next, want.trim[i], want.end[i])
		}
	}
	for n := range want.created {
		tail, err := brief(from, n).Tail(t.Context())
		if n < want.deleted && err == nil || n >= c.doomed && (err != nil || tail.SeqNum != 1) {
			t.Errorf("brief stream %d ends at %d (%v), and %d were deleted", n, tail.SeqNum, err, want.deleted)
		}
	}
	t.Logf("restored: %+v", want)
}

// The fifth run is killed once it has added slots behind a gap, since the server has deleted those in between.
func TestDrillOfFiveCopies(t *testing.T) {
	tier.Soak(t)
	for _, toBucket := range []bool{false, true} {
		t.Run(map[bool]string{false: "directory", true: "bucket"}[toBucket], func(t *testing.T) { drill(t, toBucket) })
	}
}

func drill(t *testing.T, toBucket bool) {
	r := newRig(t)
	stores, args, folder := r.Fleet, r.copyArgs("data", "copy"), r.path("copy/objects/local")
	restored := r.server("copy", localDials, "--restore")
	if toBucket {
		stores = fleet.Start(t, r.nova, fleet.Config{NoInit: true, Buckets: []string{"copies"}})
		args[len(args)-1], folder = "s3://copies/nova", filepath.Join(stores.BucketsDir(), "copies/nova")
		restored = stores.Server("restored", "--data", r.path("copy"), "--bucket", "local=s3://copies/nova", localDials, "--restore")
	}
	slots := func(in string) (names []string) {
		files, err := filepath.Glob(in + "/*/chain/*/*/*")
		must(t, err)
		for _, file := range files {
			names = append(names, file[len(in):])
		}
		return names
	}
	server := r.start(r.server("data", localDials))
	ctx, stop := context.WithCancel(t.Context())
	var c churn
	var users sync.WaitGroup
	defer users.Wait()
	defer stop()
	for i := range churnStreams {
		users.Go(func() { c.write(ctx, r.client(server), i) })
	}
	users.Go(func() { c.createAndDelete(ctx, r.client(server)) })

	var promised acknowledged
	for run, killed := 1, false; !killed; run++ {
		var now acknowledged
		copied := slots(folder)
		await(t, "the server has gone on", func() bool {
			c.locked(func() { now = c.acked })
			own := slots(r.path("data/objects/local"))
			return now.trim[1] > promised.trim[1] && now.deleted > promised.deleted && (run < 5 || len(own) > 0 && own[0] > slices.Max(copied))
		})
		command := r.commandOn(stores, args...)
		command.Stdout, command.Stderr = t.Output(), t.Output()
		must(t, command.Start())
		ended := make(chan error, 1)
		go func() { ended <- command.Wait() }()
		for run >= 5 && len(ended) == 0 && len(slots(folder)) < len(copied)+10 {
			time.Sleep(time.Millisecond)
		}
		if run >= 5 {
			_ = command.Process.Kill() // If it has finished, the next is killed.
		}
		if err := <-ended; err == nil {
			promised = now
		} else if killed = run >= 5 && command.ProcessState.ExitCode() == -1; !killed {
			t.Fatalf("run %d: %v", run, err)
		}
	}
	server.Kill()
	stop()
	users.Wait()
	must(t, os.RemoveAll(r.path("data")))

	c.require(t, r.client(r.start(restored)), promised)
	if out, err := stores.Run(r.nova, "verify", "--data", r.path("copy")); err != nil {
		t.Errorf("nova verify: %v\n%s", err, out)
	}
}
