package directory

import (
	"fmt"
	"math/rand/v2"
	"os"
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

// operating is a server with buckets, on Pebble or on PostgreSQL, and its operator.
type operating struct {
	*rig
	stores  *fleet.Fleet
	dir     string   // unless on PostgreSQL
	flags   []string // that commands on PostgreSQL share with the server
	running *fleet.Process
}

func newOperating(t *testing.T, postgres bool, flags ...string) *operating {
	o := &operating{rig: newRig(t), dir: "data", flags: flags}
	o.stores = fleet.Start(t, o.nova, fleet.Config{NoInit: true, Postgres: postgres, Buckets: []string{"old", "new"}})
	return o
}

// target is how a command finds the cluster.
func (o *operating) target() []string {
	if o.stores.Postgres != nil {
		return o.flags
	}
	return []string{"--data", o.path(o.dir)}
}

func (o *operating) process(flags ...string) *fleet.Process {
	if o.stores.Postgres == nil {
		flags = append(o.target(), flags...)
	}
	return o.stores.Server(fmt.Sprint("serve-", rand.Uint32()), slices.Concat(o.flags, flags)...)
}

func (o *operating) serve(flags ...string) {
	o.t.Helper()
	o.running = o.start(o.process(flags...))
}

func (o *operating) try(line string) (string, error) {
	return o.stores.Run(o.nova, append(strings.Fields(line), o.target()...)...)
}

func (o *operating) does(says, line string) string {
	o.t.Helper()
	out, err := o.try(line)
	if err != nil || !strings.Contains(out, says) {
		o.t.Fatalf("nova %s: %v, want %q:\n%s", line, err, says, out)
	}
	return out
}

// shows ignores the exit code.
func (o *operating) shows(pattern, line string) bool {
	out, _ := o.try(line)
	return regexp.MustCompile(pattern).MatchString(out)
}

// loseMetastore needs a server that has ended.
func (o *operating) loseMetastore() {
	o.dir += "+"
	if o.stores.Postgres != nil {
		o.stores.Postgres.SQL("DROP SCHEMA nova CASCADE")
	}
}

func (o *operating) stream(name string, options ...client.Option) *client.Stream {
	c, err := client.New(o.running.URL, options...)
	must(o.t, err)
	return c.Stream(client.DefaultBasin, name)
}

func (o *operating) readError(name string, options ...client.Option) error {
	for _, err := range o.stream(name, options...).Read(o.t.Context(), client.From(0)) {
		return err
	}
	return nil
}

func TestWhatAnOperatorSetsLasts(t *testing.T) {
	tier.Processes(t)
	testWhatAnOperatorSetsLasts(t, false)
}

func TestPostgresKeepsWhatAnOperatorSets(t *testing.T) {
	tier.Soak(t)
	testWhatAnOperatorSetsLasts(t, true)
}

// See "What outlasts a restart" in docs/serve.md.
func testWhatAnOperatorSetsLasts(t *testing.T, postgres bool) {
	const limits = "--tenant-limits=stored-bytes=1KiB"
	o := newOperating(t, postgres, localDials, "--bucket=nova-standard")
	o.serve("--express-bucket=nova-express", "--undo-window=20s")
	o.fillStream(o.running, "lost", texts(3)...)
	await(t, "the records are rewritten", func() bool { return len(o.stores.Objects("data/*/*/*/*")) > 0 })
	o.running.Stop()
	o.serve(limits)
	checks := o.setEverything()
	for _, event := range []struct {
		name   string
		happen func()
	}{
		{"a kill", func() { o.running.Kill(); o.serve(limits) }},
		{"a stop", func() { o.running.Stop(); o.serve(limits) }},
		{"a third restart", func() {
			o.running.Stop()
			if postgres {
				o.stores.Postgres.Stop()
				o.stores.Postgres.Restart()
			}
			o.serve(limits)
		}},
		{"a takeover", func() {
			defer o.running.Kill()
			o.dir += "+"
			o.serve(limits, fmt.Sprint("--take-over=", !postgres))
		}},
		{"a restore", func() { o.running.Kill(); o.loseMetastore(); o.serve(limits, "--restore") }},
	} {
		event.happen()
		for what, holds := range checks {
			await(t, what+" outlasts "+event.name, func() bool { time.Sleep(100 * time.Millisecond); return holds() })
		}
	}
	o.does("paused until", "pause gc --for 5s --reason briefly")
	o.running.Restart(o.nova)
	await(t, "a pause ends", func() bool { time.Sleep(time.Second); return !o.shows("briefly", "status --no-stores") })
}

// setEverything returns a check for each thing that it has set.
func (o *operating) setEverything() map[string]func() bool {
	t, ctx, admin := o.t, o.t.Context(), o.client(o.running)
	star := "serve-express"
	if o.stores.Postgres != nil {
		star = "serve-1-express"
	}
	o.does("", "bucket retire nova-express --force --accept-loss")
	o.does("", "node decommission --wait --star "+star)

	for _, file := range slices.Concat(o.stores.Objects("chain/*-standard/*/*"), o.stores.Objects("data/*/*/*/*")) { // Otherwise an auditor would rebuild it.
		must(t, os.Remove(file))
	}
	await(t, "the loss is found", func() bool {
		time.Sleep(time.Second)
		return o.readError("lost", client.Patience(-1)) != nil && o.shows("nova-default/lost", "lost ls")
	})
	o.does("given up", "lost accept --all")

	full, revoked := o.newTenant(o.running, "full/"), o.newTenant(o.running, "revoked/")
	must(t, full.appender(4096)(ctx))
	must(t, admin.RevokeToken(ctx, "revoked/"))
	o.run(true, "", "stream", "set", "full/1", "--max-age", "24h", "--server", o.running.URL)

	// A recovery that is refused for its token keeps its hold.
	recovery := o.stores.Command(o.nova, slices.Concat(strings.Fields("stream recover full/1 --at now --to again --server "+o.running.URL), o.target())...)
	recovery.Env = append(recovery.Env, "NOVA_TOKEN="+full.token[:len(full.token)-4]+"AAAA")
	if out, err := recovery.CombinedOutput(); err == nil {
		t.Fatalf("the recovery has finished: %s", out)
	}

	o.does("paused until", "pause orphan --for 1h --reason resumed")
	o.does("paused until", "pause reap --for 1h --reason inspection")
	pauses := o.does("inspection", "resume orphan --json")
	refuses := func(to *tenant, code s2.Code) bool {
		to.url = o.running.URL
		return s2.HasCode(to.appender(1)(ctx), code)
	}
	return map[string]func() bool{
		"a pause, with its end": func() bool { return o.shows(regexp.QuoteMeta(pauses), "resume gc --json") },
		"a hold":                func() bool { return o.shows("the unfinished recovery of nova-default/full/1", "status") },
		"the undo window":       func() bool { return o.shows("the window is 20s", "status") },
		"a retirement":          func() bool { return o.shows("nova-express.*retired", "bucket ls") },
		"a decommission":        func() bool { return o.shows(star+".*decommissioned", "node ls") },
		"an accepted loss":      func() bool { return s2.HasCode(o.readError("lost"), s2.CodeLost) },
		"a token and its limit": func() bool { return refuses(full, s2.CodeQuotaExhausted) },
		"a revocation":          func() bool { return refuses(revoked, s2.CodeAuthn) },
		"a stream's settings": func() bool {
			config, err := o.stream("full/1").Config(ctx)
			return err == nil && config.RetentionPolicy.AgeSecs == 24*60*60
		},
	}
}
