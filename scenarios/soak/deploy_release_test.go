package soak

import (
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"nova/internal/testkit/novabin"
	"nova/internal/testkit/poll"
	"nova/internal/testkit/tier"
	"nova/scenarios/internal/fleet"
)

// upgrades runs some commands on each machine: first with the binary of s.release, and then with the current one.
func (s *shipped) upgrades(commands []command, machines ...*fleet.Machine) {
	for _, binary := range []novabin.Binary{novabin.Release(s.t, s.release), s.nova} {
		var stops []func()
		for _, m := range machines {
			m.Install(binary)
			if slices.Contains(commands[0].args, "--take-over") { // Each pod gets an empty directory.
				left, _ := filepath.Glob(filepath.Join(m.Root, "lib/nova/*"))
				for _, path := range left {
					s.must(os.RemoveAll(path))
				}
			}
			for _, c := range commands {
				stops = append(stops, s.start(m, c))
			}
		}
		if isShared := len(machines) > 1; isShared && binary == s.nova {
			s.upgradeSharedMetastore(machines[0], commands[0].env)
		}
		s.serves(machines...)
		for _, stop := range stops {
			stop()
		}
	}
}

// upgradeSharedMetastore takes the changelog's step. The command refuses until the registrations of the killed
// processes have expired.
func (s *shipped) upgradeSharedMetastore(m *fleet.Machine, env []string) {
	poll.Within(10*time.Minute).Match(s.t, `^upgraded$`, func() string {
		if out, err := m.Command(env, "upgrade").CombinedOutput(); err != nil {
			return string(out)
		}
		return "upgraded"
	})
}

// Release 0.13 shipped its units and manifests without TLS.
func TestTheFilesOfRelease013StillStartItsClusters(t *testing.T) {
	tier.Soak(t)
	ofRelease := func(s *shipped) *shipped { s.release = novabin.Pebble; return s }
	for name, serve := range singleServers {
		t.Run("serve by "+name, func(t *testing.T) {
			s := ofRelease(newShipped(t))
			s.upgrades([]command{serve(s)}, s.machine())
		})
	}
	for name, role := range map[string]func(*shipped, string) command{
		"systemd":    func(s *shipped, name string) command { return s.unit(name, "docs/operations/fleet.md") },
		"Kubernetes": (*shipped).pod,
	} {
		t.Run("a fleet by "+name, func(t *testing.T) {
			s := ofRelease(newShipped(t))
			a, star, auditor := s.machine(), role(s, "star"), role(s, "auditor")
			auditor.args = append(auditor.args, "--metrics-listen=:7090")         // It shares the star's machine.
			auditor.env = append(auditor.env, "NOVA_TOKENS=/etc/nova/unreadable") // Its unit had another user than the star's.
			a.Install(novabin.Release(t, s.release))
			s.finish(a, command{env: star.env, args: []string{"init", "--name=prod"}})
			s.upgrades([]command{star, auditor}, a, s.machine())
		})
	}
	for name, serve := range serversOnPostgres {
		t.Run("two servers by "+name, func(t *testing.T) {
			s := ofRelease(newShippedOnPostgres(t))
			a, b, c := s.machineBesidePostgres(), s.machineBesidePostgres(), s.onPostgres(serve(s))
			if name == "Compose" { // Its database has no TLS, so it needs the changelog's step.
				s.Postgres.Set("ssl", "off")
				if out, err := a.Command(c.env, c.args...).CombinedOutput(); err == nil || !strings.Contains(string(out), "sslmode=disable") {
					t.Fatalf("without an sslmode: %v\n%s", err, out)
				}
				c.env = append(c.env, "NOVA_POSTGRES=postgres://nova@postgres/nova?sslmode=disable")
			}
			s.upgrades([]command{c}, a, b)
		})
	}
}
