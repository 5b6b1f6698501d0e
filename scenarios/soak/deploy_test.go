package soak

import (
	"fmt"
	"net/http"
	"os"
	"path/filepath"
	"regexp"
	"runtime"
	"slices"
	"strings"
	"testing"
	"time"

	"sigs.k8s.io/yaml"

	"nova/internal/child"
	"nova/internal/testkit/novabin"
	"nova/internal/testkit/poll"
	"nova/internal/testkit/tier"
	"nova/prod/client"
	"nova/prod/s2"
	"nova/scenarios/internal/fleet"
)

// shipped runs the commands of the files in deploy/ on machines of their own. Only the addresses and
// the credentials of the stores are replaced.
type shipped struct {
	*disaster
	network *fleet.Network
	token   string
}

// command is what a shipped file starts.
type command struct {
	env, args []string
	socket    string // the address in its socket unit, if it has one
}

func newShipped(t *testing.T) *shipped {
	if runtime.GOOS != "linux" || os.Geteuid() != 0 {
		t.Skip("network namespaces need root on Linux")
	}
	t.Parallel()
	nova := novabin.Current(t)
	flags := []string{"--etcd-prefix=other/", "--standard-bucket=other", "--express-bucket=other"}
	f := fleet.Start(t, nova, fleet.Config{InitFlags: flags, Buckets: []string{"other", "my-streams"}})
	s := &shipped{disaster: &disaster{Fleet: f, t: t, nova: nova}, network: f.NewNetwork()}
	out := s.run(true, "", "token", "admin", "--file", filepath.Join(f.BucketsDir(), "..", "tokens"), "--may", "read,append,manage")
	s.token = regexp.MustCompile(`(?m)^\S{20,}$`).FindString(out)
	return s
}

func (s *shipped) file(name string) string {
	text, err := os.ReadFile(filepath.Join("../..", name))
	s.must(err)
	return string(text)
}

// settings returns the variables that a file assigns at the start of a line, after a prefix.
func (s *shipped) settings(name, prefix string) (env []string) {
	for _, m := range regexp.MustCompile(`(?m)^`+prefix+`(NOVA_(\w+)=.*)`).FindAllStringSubmatch(s.file(name), -1) {
		if m[2] == "ETCD" {
			m[1] = "NOVA_ETCD=" + s.network.Etcd
		}
		env = append(env, m[1])
	}
	return env
}

// unit is a systemd unit with the environment file of a page of the manual.
func (s *shipped) unit(name, page string) command {
	name = "deploy/nova-" + name + ".service"
	args := strings.Fields(regexp.MustCompile(`ExecStart=\S+(.*)`).FindStringSubmatch(s.file(name))[1])
	if needsTokens := args[0] == "star" || args[0] == "serve"; needsTokens && !strings.Contains(s.file(name), "\nUser=nova\n") {
		s.t.Errorf("%s cannot read a tokens file that belongs to the user nova", name)
	}
	return command{env: slices.Concat(s.settings(name, "Environment="), s.settings(page, "")), args: args}
}

type manifest struct {
	Containers []struct {
		Args []string
		Env  []struct{ Name, Value string }
	}
	Spec, Template, JobTemplate *manifest
}

func (s *shipped) pod(name string) (c command) {
	m := &manifest{}
	s.must(yaml.Unmarshal([]byte(s.file("deploy/kubernetes/"+name+".yaml")), m))
	for m.Containers == nil {
		m = slices.DeleteFunc([]*manifest{m.Spec, m.Template, m.JobTemplate}, func(m *manifest) bool { return m == nil })[0]
	}
	for _, v := range m.Containers[0].Env {
		c.env = append(c.env, v.Name+"="+v.Value)
	}
	if c.args = m.Containers[0].Args; !strings.HasPrefix(name, "serve") {
		c.env = append(s.settings("deploy/kubernetes/kustomization.yaml", " +- "), c.env...)
	}
	return c
}

func (s *shipped) machine() *fleet.Machine {
	m := s.network.NewMachine(s.nova)
	tokens, err := os.ReadFile(filepath.Join(s.BucketsDir(), "..", "tokens"))
	s.must(err)
	s.must(os.WriteFile(filepath.Join(m.Root, "etc/nova/tokens"), tokens, 0o600))
	s.must(os.Chown(filepath.Join(m.Root, "etc/nova/tokens"), fleet.User, 0))
	return m
}

// start starts a service, which must still run at the end of the test.
func (s *shipped) start(m *fleet.Machine, c command) {
	cmd, log := m.Service(c.socket, c.env, c.args...), &strings.Builder{}
	cmd.Stdout, cmd.Stderr, cmd.Cancel = log, log, nil
	p, err := child.Start(cmd)
	s.must(err)
	s.t.Cleanup(func() {
		select {
		case <-p.Done():
			s.t.Errorf("nova %s has ended:\n%s", c.args, log)
		default:
			p.Kill()
		}
	})
}

func (s *shipped) finish(m *fleet.Machine, c command) {
	s.t.Helper()
	if out, err := m.Command(c.env, c.args...).CombinedOutput(); err != nil {
		s.t.Fatalf("nova %s: %v:\n%s", c.args, err, out)
	}
}

func (s *shipped) awaitStatus(m *fleet.Machine, env []string, says string, flags ...string) {
	s.t.Helper()
	poll.Within(2*time.Minute).Match(s.t, regexp.QuoteMeta(says), func() string {
		out, _ := m.Command(env, append([]string{"status"}, flags...)...).CombinedOutput() // Its text is judged.
		return string(out)
	})
}

// serves appends to one stream through each machine in turn. Only one can lead it, so the others forward.
func (s *shipped) serves(machines ...*fleet.Machine) {
	s.t.Helper()
	direct := &http.Client{Transport: &http.Transport{}, Timeout: 10 * time.Second}
	for i, m := range slices.Concat(machines, machines) {
		url := "http://" + m.IP + ":7070"
		poll.Within(time.Minute).Until(s.t, url+" is ready", func() bool {
			answer, err := direct.Get(url + "/readyz")
			return err == nil && answer.Body.Close() == nil && answer.StatusCode == http.StatusOK
		})
		c, err := client.New(url, client.Token(s.token), client.Over(direct.Transport), client.Patience(fleet.NoRetries))
		s.must(err)
		stream := c.Stream(client.DefaultBasin, "shipped")
		if i == 0 {
			s.must(stream.Create(s.t.Context(), s2.StreamConfig{}))
		}
		_, err = stream.Append(s.t.Context(), client.Batch{Records: []client.Record{client.Text(fmt.Sprint(i))}, Match: client.At(uint64(i))})
		s.must(err)
	}
}

func TestTheShippedFilesRun(t *testing.T) {
	tier.Soak(t)
	t.Run("a fleet under systemd", func(t *testing.T) {
		s := newShipped(t)
		a, b, star := s.machine(), s.machine(), s.unit("star", "docs/operations/fleet.md")
		s.finish(a, command{env: star.env, args: []string{"init", "--name", "prod"}})
		for _, m := range []*fleet.Machine{a, b} {
			s.start(m, star)
			s.start(m, s.unit("auditor", "docs/operations/fleet.md"))
		}
		s.serves(a, b)
		s.finish(a, s.unit("scrub", "docs/operations/fleet.md"))
		s.awaitStatus(a, star.env, "HEALTHY")
		s.start(s.machine(), command{env: append(star.env, "NOVA_URL=http://"+a.IP+":7070"), args: star.args})
		s.awaitStatus(a, star.env, "both have the URL")
	})
	t.Run("a fleet on Kubernetes", func(t *testing.T) {
		s := newShipped(t)
		a, b, c := s.machine(), s.machine(), s.machine()
		s.finish(c, s.pod("init"))
		s.start(a, s.pod("star"))
		s.start(b, s.pod("star"))
		s.start(c, s.pod("auditor"))
		s.serves(a, b)
		s.finish(c, s.pod("scrub"))
		s.awaitStatus(c, s.pod("auditor").env, "HEALTHY")
		restore := s.pod("restore") // Beside a cluster that runs, it gets as far as its first check.
		if out, _ := c.Command(restore.env, restore.args...).CombinedOutput(); !strings.Contains(string(out), "the metastore is in use") {
			t.Errorf("the restore says:\n%s", out)
		}
	})
	for name, serve := range map[string]func(*shipped) command{
		"systemd": func(s *shipped) command {
			c := s.unit("serve", "docs/operations/install.md")
			c.socket = regexp.MustCompile(`ListenStream=(.*)`).FindStringSubmatch(s.file("deploy/nova-serve.socket"))[1]
			return c
		},
		"Kubernetes":   func(s *shipped) command { return s.pod("serve") },
		"a Deployment": func(s *shipped) command { return s.pod("serve-takeover") },
		"Compose": func(s *shipped) command {
			var file struct {
				Services map[string]struct{ Command []string }
			}
			s.must(yaml.Unmarshal([]byte(s.file("deploy/compose.yaml")), &file))
			return command{env: []string{"NOVA_BUCKET=my-streams"}, args: file.Services["nova"].Command}
		},
	} {
		t.Run("serve by "+name, func(t *testing.T) {
			s := newShipped(t)
			m := s.machine()
			s.start(m, serve(s))
			s.serves(m)
			s.awaitStatus(m, nil, "HEALTHY", "--data", "/var/lib/nova")
		})
	}
}
