package directory

import (
	"os"
	"reflect"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"nova/internal/tier"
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
	return u.run(succeeds, says, append(args, "--server", u.server.URL)...)
}

func (u *undoing) records(api *client.Client, basin, name string) (all []s2.SequencedRecord) {
	for r, err := range api.Stream(basin, name).Read(u.t.Context(), client.From(0)) {
		must(u.t, err)
		all = append(all, r)
	}
	return all
}

var undoHint = regexp.MustCompile(`To undo this, run before .*\n  nova (.*) NEW\n`)

// undoFourMistakes makes each, waits, and runs the command that it has printed.
func (u *undoing) undoFourMistakes(wait time.Duration) {
	const plain, secret = client.DefaultBasin, "secret-basin"
	t, ctx, key := u.t, u.t.Context(), s2.EncryptionKey{1}
	must(t, os.WriteFile(u.path("key"), []byte(key.Base64()), 0o600))
	api, err := client.New(u.server.URL, client.EncryptionKey(key))
	must(t, err)
	must(t, api.CreateBasin(ctx, secret, s2.BasinConfig{StreamCipher: new(s2.AES256GCM)}))
	mistakes := []struct {
		basin, stream, command string
		toBasin, toStream      string
		want                   []s2.SequencedRecord
		undo                   []string
	}{
		{basin: plain, stream: "deleted", command: "stream delete deleted", toBasin: plain, toStream: "deleted"},
		{basin: plain, stream: "trimmed", command: "stream trim trimmed 6", toBasin: plain, toStream: "untrimmed"},
		{basin: plain, stream: "expired", command: "stream set expired --max-age 1s", toBasin: plain, toStream: "unexpired"},
		{basin: secret, stream: "s", command: "basin delete --with-streams " + secret, toBasin: "recovered-basin", toStream: "s"},
	}
	for i := range mistakes {
		m, s := &mistakes[i], api.Stream(mistakes[i].basin, mistakes[i].stream)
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
		hint := undoHint.FindStringSubmatch(u.call(true, "To undo this", strings.Fields(m.command)...))
		m.undo = slices.Concat(strings.Fields(hint[1]), []string{m.toStream, "--encryption-key-file", u.path("key")}, u.cluster)
		if m.toBasin != m.basin {
			m.undo[slices.Index(m.undo, "--to")+1] = m.toBasin
		}
	}
	time.Sleep(wait)
	for _, m := range mistakes {
		u.call(true, "4 records", m.undo...)
		u.call(true, "the target already had 4 records", m.undo...)
		s := api.Stream(m.toBasin, m.toStream)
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
	u.call(false, "the possible times are from", recoverAt("deleted", "30d")...)
	u.call(false, "between its creation and its deletion", recoverAt("absent", "now")...)
}

func TestMistakesAreUndone(t *testing.T) {
	tier.Processes(t)
	r := newRig(t)
	u := undoing{r, r.start(r.server("data")), []string{"--data", r.path("data")}}
	u.undoFourMistakes(0)
	r.awaitHealthy("data", "the window is 10m")

	u.server.Stop()
	u.server = r.start(r.server("data", "--auditor-read-grace", "7d"))
	r.awaitHealthy("data", "the window is 7d")
	r.run(true, "KEPT UNTIL", "lost", "ls", "--dropped", "--data", r.path("data"))
	u.server.Stop()
	tool(t, "grep", "WARN.*the undo window shrinks", r.start(r.server("data")).LogFile())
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
			u.undoFourMistakes(time.Minute)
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
	r.run(true, "An intact slot stays until then", "why", key, "--data", r.path("data"))
}
