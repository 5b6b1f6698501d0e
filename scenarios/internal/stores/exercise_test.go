package stores

import (
	"io"
	"net/http"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"nova/core"
	"nova/internal/testkit/novabin"
	"nova/internal/testkit/poll"
	"nova/prod/client"
	"nova/prod/driver"
	"nova/prod/s2"
	"nova/prod/store"
	"nova/scenarios/internal/fleet"
)

const bucket, streams = "streams", 4

// server is a store that runs, and has an empty bucket.
type server struct {
	scheme     string
	flags, env []string // by which nova reaches it
	config     store.Config
	logs       string // what nova serve must say of it
}

func must(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

var await = poll.Within(3 * time.Minute).Until

// rig runs nova on a server.
type rig struct {
	*fleet.Fleet
	server
	t    *testing.T
	nova novabin.Binary
	root string
}

func exercise(t *testing.T, s server) {
	nova := novabin.Current(t)
	for name, test := range map[string]func(*rig){"check": (*rig).check, "serve": (*rig).serve, "copy": (*rig).copyAndRestore, "demo": (*rig).demo} {
		t.Run(name, func(t *testing.T) {
			if name != "check" { // Its thousands of requests would starve servers that have short timeouts.
				t.Parallel()
			}
			root, err := os.MkdirTemp("", "stores") // The path of a socket is bounded.
			must(t, err)
			t.Cleanup(func() { must(t, os.RemoveAll(root)) })
			test(&rig{fleet.WithoutStores(t), s, t, nova, root})
		})
	}
}

func (r *rig) url(prefix string) string { return r.scheme + "://" + bucket + "/" + prefix }
func (r *rig) dir(name string) string   { return filepath.Join(r.root, name) }

// run runs a command that must succeed, and say something.
func (r *rig) run(says string, args ...string) {
	r.t.Helper()
	cmd := r.Command(r.nova, slices.Concat(args, r.flags)...)
	cmd.Env = slices.Concat(cmd.Env, []string{"NOVA_S3="}, r.env)
	out, err := cmd.CombinedOutput()
	if r.t.Logf("nova %s:\n%s", args[0], out); err != nil || !strings.Contains(string(out), says) {
		r.t.Fatalf("%v, want %q", err, says)
	}
}

// start runs nova serve on a new directory.
func (r *rig) start(dir string, flags ...string) *fleet.Process {
	r.t.Helper()
	p := r.Server(dir, slices.Concat([]string{"--data", r.dir(dir), "--local-dials"}, flags, r.flags)...)
	p.Env = append([]string{"NOVA_S3="}, r.env...)
	must(r.t, p.Start(r.nova))
	return p
}

// store reaches the whole bucket.
func (r *rig) store() *store.Store {
	r.t.Helper()
	endpoint, err := store.Connect(r.config)
	must(r.t, err)
	r.t.Cleanup(endpoint.Close)
	store, err := endpoint.Store(bucket, store.Bucket{Name: bucket})
	must(r.t, err)
	return store
}

// keys lists the keys below a prefix that contain a text.
func (r *rig) keys(prefix, text string) (keys []string) {
	r.t.Helper()
	store := r.store()
	defer store.Endpoint().Close()
	listing, err := store.Do(r.t.Context(), core.List(bucket, prefix+"/", "", 10_000), nil)
	must(r.t, err)
	for _, item := range listing.Items {
		if strings.Contains(item.Key, text) {
			keys = append(keys, item.Key)
		}
	}
	return keys
}

func (r *rig) offer(load *fleet.Load) {
	r.t.Helper()
	enough := load.Stats().Acked + 20
	defer load.Offer(20)()
	await(r.t, "appends are acknowledged", func() bool { return load.Stats().Acked >= enough })
}

// check runs the probe and the store cases.
func (r *rig) check() {
	r.run(r.url("checked"), "bucket", "check", r.url("checked"))
	if left := r.keys("checked", ""); len(left) > 0 {
		r.t.Errorf("the check has left %q", left)
	}
}

// demo runs the demo beside other keys, one of which looks like the folder of another run.
func (r *rig) demo() {
	others := []string{"shown/" + store.DemoFolder + "other/key", "shown/photo"}
	for _, key := range others {
		empty := &driver.Body{Open: func() io.ReadCloser { return http.NoBody }}
		_, err := r.store().Do(r.t.Context(), core.Create(core.Obj{Store: bucket, Key: key}, nil, core.Ms(time.Now().Add(time.Minute).UnixMilli())), empty)
		must(r.t, err)
	}
	r.run("Nothing leaked and nothing was lost", "demo", "--bucket", r.url("shown"))
	if left := r.keys("shown", ""); !slices.Equal(left, others) {
		r.t.Errorf("the demo has left %q, want %q", left, others)
	}
}

func (r *rig) serve() {
	const prefix = "served." // Azure's adapter translates such a dot.
	flags := []string{"--bucket", r.url(prefix), "--take-over"}
	first := r.start("first", flags...)
	doomed := r.Client(time.Minute, first).Stream(client.DefaultBasin, "doomed")
	must(r.t, doomed.Create(r.t.Context(), s2.StreamConfig{}))
	_, err := doomed.Append(r.t.Context(), client.Batch{Records: []client.Record{client.Text("soon deleted")}})
	must(r.t, err)
	var garbage []string
	await(r.t, "the stream is rewritten", func() bool { garbage = r.keys(prefix, "/data/"); return len(garbage) > 0 })
	load := r.NewLoad(r.Client(time.Minute, first), streams)
	r.offer(load)
	first.Kill()
	log, err := os.ReadFile(first.LogFile())
	if strings.Count(string(log), r.logs) != 1 {
		r.t.Errorf("the log does not say %q once (%v):\n%s", r.logs, err, log)
	}
	garbage = append(garbage, r.keys(prefix, "/chain/")...)

	second := r.start("second", flags...)
	load.ReadFrom(r.Client(time.Minute, second))
	r.offer(load)
	must(r.t, r.Client(time.Minute, second).Stream(client.DefaultBasin, "doomed").Delete(r.t.Context()))
	await(r.t, "the stream's object and the first server's slots are deleted", func() bool {
		return !slices.ContainsFunc(r.keys(prefix, ""), func(key string) bool { return slices.Contains(garbage, key) })
	})
	must(r.t, load.ReadBack(streams))
	r.run("every invariant holds", "verify", "--data", r.dir("second"))
}

func (r *rig) copyAndRestore() {
	local := r.OnDirectory("local", r.dir("local"), "--local-dials")
	must(r.t, local.Start(r.nova))
	load := r.NewLoad(r.Client(time.Minute, local), streams)
	r.offer(load)
	r.run(r.url("copied")+" has everything", "backup", "copy", "--data", r.dir("local"), "--to", r.url("copied"))
	local.Kill()
	load.ReadFrom(r.Client(time.Minute, r.start("restored", "--bucket", "local="+r.url("copied"), "--restore")))
	must(r.t, load.ReadBack(streams))
	r.run("every invariant holds", "verify", "--data", r.dir("restored"))
}
