package directory

import (
	"net/http"
	"os"
	"path/filepath"
	"reflect"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"nova/internal/testkit/tier"
	"nova/prod/client"
	"nova/prod/s2"
	"nova/scenarios/internal/fleet"
)

// undoing is a server, and the flags by which a command finds its buckets.
type undoing struct {
	*rig
	server  *fleet.Process
	cluster []string
}

func (u *undoing) call(succeeds bool, says string, args ...string) string {
	u.t.Helper()
	if i := slices.Index(args, "--server"); i >= 0 { // A printed command names a server that may be gone.
		args = slices.Delete(slices.Clone(args), i, i+2)
	}
	return u.run(succeeds, says, append(args, "--server", u.server.URL)...)
}

func (u *undoing) records(api *client.Client, basin, name string) (all []s2.SequencedRecord) {
	for r, err := range api.Stream(basin, name).Read(u.t.Context(), client.From(0)) {
		must(u.t, err)
		all = append(all, r)
	}
	return all
}

var printedCommand = regexp.MustCompile(`(?:To undo this, run before \S+|run):\n  nova (.*)\n`)

// printed returns the arguments of the command that an output advises.
func printed(t testing.TB, output string) []string {
	t.Helper()
	found := printedCommand.FindStringSubmatch(output)
	if found == nil {
		t.Fatalf("no command is printed:\n%s", output)
	}
	return strings.Fields(found[1])
}

func valueOf(args []string, flag string) string { return args[slices.Index(args, flag)+1] }

// undoMistakes makes each, waits, and runs the command that it has printed.
func (u *undoing) undoMistakes(wait time.Duration) {
	const plain, secret, private = client.DefaultBasin, "secret-basin", "private-basin"
	t, ctx, key := u.t, u.t.Context(), s2.EncryptionKey{1}
	must(t, os.WriteFile(u.path("key"), []byte(key.Base64()), 0o600))
	api, err := client.New(u.server.URL, client.EncryptionKey(key))
	must(t, err)
	for _, basin := range []string{secret, private} {
		must(t, api.CreateBasin(ctx, basin, s2.BasinConfig{StreamCipher: new(s2.AES256GCM)}))
	}
	mistakes := []struct {
		basin, stream, command string
		toBasin, toStream      string
		want                   []s2.SequencedRecord
		undo                   []string
	}{
		{basin: plain, stream: "deleted", command: "stream delete deleted"},
		{basin: plain, stream: "trimmed", command: "stream trim trimmed 6"},
		{basin: plain, stream: "expired", command: "stream set expired --max-age 1s"},
		{basin: private, stream: "one", command: "stream delete one -b " + private + " --encryption-key-file " + u.path("key")},
		{basin: secret, stream: "s", command: "basin delete --with-streams " + secret},
	}
	for i := range mistakes {
		m, s := &mistakes[i], api.Stream(mistakes[i].basin, mistakes[i].stream)
		if m.basin == plain {
			s = s.WithoutKey()
		}
		must(t, s.Create(ctx, s2.StreamConfig{}))
		record := func(timestamp uint64, r s2.Record) client.Record {
			return client.Record{Timestamp: &timestamp, Record: r}
		}
		data := s2.Record{Headers: []s2.Header{{Name: []byte("of"), Value: []byte(m.stream)}}, Body: []byte("body")}
		_, err := s.Append(ctx, client.Batch{Records: []client.Record{
			record(1, s2.Command{Name: s2.Fence, Token: "token"}.Record()), record(2, data), record(3, data),
			record(4, s2.Command{Name: s2.Trim, First: 2}.Record()), record(5, data), record(6, data),
		}})
		must(t, err)
		await(t, "the intended trim is seen", func() bool { m.want = u.records(api, m.basin, m.stream); return len(m.want) == 4 })
		m.undo = printed(t, u.call(true, "To undo this", strings.Fields(m.command)...))
		if m.toBasin, m.toStream = m.basin, valueOf(m.undo, "--to"); strings.HasPrefix(m.command, "basin") {
			m.toBasin, m.toStream, m.undo = m.toStream, m.stream, append(m.undo, "--encryption-key-file", u.path("key"))
		}
	}
	time.Sleep(wait)
	for _, m := range mistakes {
		u.run(true, "4 records", m.undo...)
		u.run(true, "the target already had 4 records", m.undo...)
		s := api.Stream(m.toBasin, m.toStream)
		if m.basin == plain {
			s = s.WithoutKey()
		}
		config, err := s.Config(ctx)
		must(t, err)
		if got := u.records(api, m.toBasin, m.toStream); !reflect.DeepEqual(got, m.want) || config.RetentionPolicy.AgeSecs != 0 {
			t.Errorf("after nova %s: %v with %+v, want %v", m.command, got, config.RetentionPolicy, m.want)
		}
		_, err = s.Append(ctx, client.Batch{Records: []client.Record{client.Text("next")}, Token: new("token")})
		must(t, err)
	}
	if left := u.records(api, plain, "trimmed"); len(left) != 1 {
		t.Errorf("the original has %v, want only its trim", left)
	}
	recoverAt := func(name, at string) []string {
		return append([]string{"stream", "recover", name, "--at", at, "--to", "other"}, u.cluster...)
	}
	if out := u.call(false, "the possible times are from", recoverAt("deleted", "30d")...); !strings.Contains(out, "--at 30d was taken as") {
		t.Error(out)
	}
	u.call(false, "between its creation and its deletion", recoverAt("absent", "now")...)
}

func TestMistakesAreUndone(t *testing.T) {
	tier.Processes(t)
	r := newRig(t)
	u := undoing{r, r.start(r.server("data")), []string{"--data", r.path("data")}}
	u.undoMistakes(0)
	r.awaitHealthy("data", "the window is 10m")

	u.server.Stop()
	u.server = r.start(r.server("data", "--auditor-read-grace", "7d"))
	r.awaitHealthy("data", "the window is 7d")
	r.run(true, "KEPT UNTIL", "lost", "ls", "--dropped", "--data", r.path("data"))
	u.server.Stop()
	u.server = r.start(r.server("data"))
	r.awaitHealthy("data", "the window is 7d")
	u.server.Stop()
	tool(t, "grep", "WARN.*the undo window shrinks", r.start(r.server("data", "--undo-window", "1h")).LogFile())
	r.awaitHealthy("data", "the window is 1h")
}

func (r *rig) fillStream(server *fleet.Process, name string, records ...client.Record) *client.Stream {
	s := r.client(server).Stream(client.DefaultBasin, name)
	must(r.t, s.Create(r.t.Context(), s2.StreamConfig{}))
	_, err := s.Append(r.t.Context(), client.Batch{Records: records})
	must(r.t, err)
	return s
}

func TestARecoveryFindsItsClusterAndItsTime(t *testing.T) {
	tier.Processes(t)
	r := newRig(t)
	a, b := r.start(r.server("a")), r.start(r.server("b"))
	must(t, r.fillStream(b, "mine", texts(3)...).Delete(t.Context()))
	must(t, r.client(b).Stream(client.DefaultBasin, "mine").Create(t.Context(), s2.StreamConfig{}))
	r.run(true, "an earlier stream of this name was deleted", "why", "mine", "--data", r.path("b"))
	again := printed(t, r.run(false, "had no records", "stream", "recover", "mine", "--at", "0s", "--to", "mine2", "--data", r.path("b")))

	astray := r.Command(r.nova, again...)
	astray.Env = append(astray.Env, "NOVA_SERVER="+a.URL)
	if out, err := astray.CombinedOutput(); err == nil || !strings.Contains(string(out), "nothing was copied, but the recovery has placed a hold that stops all deletion: the server is of another cluster") {
		t.Errorf("with the other cluster in NOVA_SERVER: %v\n%s", err, out)
	}
	r.run(true, "3 records", again...)
	taken := slices.Clone(again)
	taken[slices.Index(taken, "--to")+1] = "mine"
	r.run(true, "3 records", printed(t, r.run(false, "To recover under a new name", taken...))...)
	r.run(true, "mine2", "stream", "ls", "--server", b.URL)
	r.run(true, "mine2 of the other cluster", append(again, "--server", a.URL)...)
}

func TestAStreamIsRecoveredAfterTwoTakeovers(t *testing.T) {
	tier.Processes(t)
	r := newRig(t)
	r.Fleet = fleet.Start(t, r.nova, fleet.Config{NoInit: true, Buckets: []string{"streams"}})
	takeOver := func(dir string, flags ...string) *fleet.Process {
		p := r.Server(dir, append(flags, "--data", r.path(dir), "--bucket", "streams", "--take-over", "--local-dials")...)
		must(t, p.Launch(r.nova))
		await(t, "the server has taken over", func() bool { return p.Probe("/readyz") == http.StatusOK })
		return p
	}
	u := undoing{rig: r, server: takeOver("first", "--undo-window", "1h")}
	r.fillStream(u.server, "orders", texts(5)...)
	await(t, "the records are rewritten", func() bool {
		settled, _ := filepath.Glob(filepath.Join(r.BucketsDir(), "streams/*/data/*/*"))
		return len(settled) > 0
	})
	want := u.records(r.client(u.server), client.DefaultBasin, "orders")
	undo := printed(t, u.call(true, "To undo this", "stream", "delete", "orders"))
	takeOver("second")
	u.server = takeOver("third")
	r.awaitStatus("third", "the window is 1h")

	u.call(true, "5 records", undo...)
	if got := u.records(r.client(u.server), client.DefaultBasin, valueOf(undo, "--to")); !reflect.DeepEqual(got, want) {
		t.Errorf("it has %v, want %v", got, want)
	}
	u.call(true, "5 records", "stream", "recover", "orders", "--at", valueOf(undo, "--at"), "--to", "orders", "--bucket", "streams")
}

func TestMistakesAreUndoneAfterAMinute(t *testing.T) {
	tier.Soak(t)
	for _, setup := range []string{"directory", "bucket", "postgres"} {
		t.Run(setup, func(t *testing.T) {
			r := newRig(t)
			u := undoing{r, r.server("data"), []string{"--data", r.path("data")}}
			if setup != "directory" {
				r.Fleet = fleet.Start(t, r.nova, fleet.Config{NoInit: true, Postgres: setup == "postgres", Buckets: []string{"streams"}})
				u.server = r.Server("server", "--data", r.path("data"), "--bucket", "streams")
			}
			if setup == "postgres" {
				u.server, u.cluster = r.Server("server", "--bucket", "streams"), []string{"--bucket", "streams"}
			}
			r.start(u.server)
			u.undoMistakes(time.Minute)
		})
	}
}

// A killed server has left an intact slot behind a gap.
func TestDroppedSlotsAreListed(t *testing.T) {
	tier.Processes(t)
	r := newRig(t)
	server := r.start(r.server("data"))
	s := r.client(server).Stream(client.DefaultBasin, "orders")
	must(t, s.Create(t.Context(), s2.StreamConfig{}))
	_, err := s.Append(t.Context(), client.Batch{Records: []client.Record{client.Text("first")}})
	must(t, err)
	server.Kill()
	slots := r.files("data/objects/local/*/chain/*/*/*")
	if len(slots) != 1 {
		t.Fatalf("the slots are %q", slots)
	}
	third := strings.TrimSuffix(slots[0], "0") + "2" // Slot 1 is the lost one.
	tool(t, "cp", slots[0], third)
	s = r.client(r.start(r.server("data"))).Stream(client.DefaultBasin, "orders")
	_, err = s.Append(t.Context(), client.Batch{Records: []client.Record{client.Text("second")}}) // It waits for the cut.
	must(t, err)
	key := third[strings.Index(third, "chain/"):]
	if out := r.run(true, key, "lost", "ls", "--dropped", "--data", r.path("data")); !strings.Contains(out, "nova-default/orders  0-0") {
		t.Error(out)
	}
	r.run(true, "--dropped", "lost", "ls", "--data", r.path("data"))
	r.awaitStatus("data", "as is normal when a server stops. If one has crashed, nova lost ls --dropped")
	r.run(true, "An intact object stays until then", "why", key, "--data", r.path("data"))
}
