package soak

import (
	"crypto/tls"
	"crypto/x509"
	"fmt"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"runtime"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"sigs.k8s.io/yaml"

	"nova/internal/child"
	"nova/internal/testkit/novabin"
	"nova/internal/testkit/pgtest"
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
	secrets string // the folder with the tokens file, tls.crt and tls.key
	release string // the commit whose files run, which have no TLS; "": the working tree
	records uint64 // that serves has appended
}

// command is what a shipped file starts.
type command struct {
	env, args []string
	socket    string // the address in its socket unit, if it has one
}

func newShipped(t *testing.T) *shipped {
	flags := []string{"--etcd-prefix=other/", "--standard-bucket=other", "--express-bucket=other"}
	return newShippedOn(t, fleet.Config{InitFlags: flags, Buckets: []string{"other", "my-streams"}})
}

func newShippedOn(t *testing.T, stores fleet.Config) *shipped {
	if runtime.GOOS != "linux" || os.Geteuid() != 0 {
		t.Skip("network namespaces need root on Linux")
	}
	t.Parallel()
	nova := novabin.Current(t)
	f := fleet.Start(t, nova, stores)
	s := &shipped{disaster: &disaster{Fleet: f, t: t, nova: nova}, network: f.NewNetwork(), secrets: t.TempDir()}
	s.token = strings.TrimSpace(s.shell(`"$0" token admin --file tokens --may read,append,manage`))
	s.shell(s.certifies("docs/operations/kubernetes.md") + ",DNS:" + clusterName)
	return s
}

// clusterName is the name by which the manual's clients call a cluster.
const clusterName = "nova.example.com"

// certifies returns the command of a page that makes tls.crt and tls.key. It ends with the certificate's names.
func (s *shipped) certifies(page string) string {
	found := regexp.MustCompile(`(?m)^(openssl req .*)( -addext \S+)(.*)`).FindStringSubmatch(s.file(page))
	return found[1] + found[3] + found[2]
}

// shell runs a command in the folder of the secrets, and returns its standard output. $0 is nova.
func (s *shipped) shell(line string) string {
	s.t.Helper()
	cmd := exec.CommandContext(s.t.Context(), "sh", "-c", line, string(s.nova))
	cmd.Dir = s.secrets
	out, err := cmd.Output()
	s.must(err)
	return string(out)
}

func (s *shipped) secret(name string) []byte {
	text, err := os.ReadFile(filepath.Join(s.secrets, name))
	s.must(err)
	return text
}

func (s *shipped) file(name string) string {
	text, err := os.ReadFile(filepath.Join("../..", name))
	if s.release != "" {
		text, err = exec.CommandContext(s.t.Context(), "git", "show", s.release+":"+name).Output()
	}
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
	needsTokens := args[0] == "star" || args[0] == "serve" || (args[0] == "auditor" && s.release == "")
	if needsTokens && !strings.Contains(s.file(name), "\nUser=nova\n") {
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

// compose is a service of a Compose file.
func (s *shipped) compose(name, service string) command {
	var file struct {
		Services map[string]struct {
			Command     []string
			Environment map[string]string
		}
	}
	s.must(yaml.Unmarshal([]byte(s.file("deploy/"+name+".yaml")), &file))
	c := command{env: []string{"NOVA_BUCKET=my-streams"}, args: file.Services[service].Command}
	for name, value := range file.Services[service].Environment {
		c.env = append(c.env, name+"="+value)
	}
	return c
}

func (s *shipped) machine() *fleet.Machine {
	m := s.network.NewMachine(s.nova)
	m.WriteFile("etc/nova/tokens", s.secret("tokens"))
	for _, folder := range []string{"etc/nova/", "etc/nova-tls/"} {
		m.WriteFile(folder+"tls.crt", s.secret("tls.crt"))
		m.WriteFile(folder+"tls.key", s.secret("tls.key"))
		m.WriteFile(folder+"ca.crt", s.secret("tls.crt"))
	}
	return m
}

// start starts a service, which must still run when stop is called or the test ends.
func (s *shipped) start(m *fleet.Machine, c command) (stop func()) {
	cmd, log := m.Service(c.socket, c.env, c.args...), &strings.Builder{}
	cmd.Stdout, cmd.Stderr, cmd.Cancel = log, log, nil
	p, err := child.Start(cmd)
	s.must(err)
	stop = sync.OnceFunc(func() {
		select {
		case <-p.Done():
			s.t.Errorf("nova %s has ended:\n%s", c.args, log)
		default:
			p.Kill()
		}
	})
	s.t.Cleanup(stop)
	return stop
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

// awaitReady returns how the test reaches a machine's server.
func (s *shipped) awaitReady(m *fleet.Machine) (url string, _ http.RoundTripper) {
	s.t.Helper()
	url = "https://" + m.IP + ":7070"
	if s.release != "" {
		url = "http://" + m.IP + ":7070"
	}
	trusted := &tls.Config{ServerName: clusterName, RootCAs: x509.NewCertPool()}
	trusted.RootCAs.AppendCertsFromPEM(s.secret("tls.crt"))
	direct := &http.Client{Transport: &http.Transport{TLSClientConfig: trusted}, Timeout: 10 * time.Second}
	poll.Within(2*time.Minute).Until(s.t, url+" is ready", func() bool {
		answer, err := direct.Get(url + "/readyz")
		return err == nil && answer.Body.Close() == nil && answer.StatusCode == http.StatusOK
	})
	return url, direct.Transport
}

// serves appends to one stream through each machine in turn. Only one can lead it, so the others forward.
func (s *shipped) serves(machines ...*fleet.Machine) {
	s.t.Helper()
	patience := fleet.NoRetries
	if s.release != "" { // The stars of killed servers are still registered.
		patience = time.Minute
	}
	for _, m := range slices.Concat(machines, machines) {
		url, transport := s.awaitReady(m)
		c, err := client.New(url, client.Token(s.token), client.Over(transport), client.Patience(patience))
		s.must(err)
		stream := c.Stream(client.DefaultBasin, "shipped")
		if s.records == 0 {
			s.must(stream.Create(s.t.Context(), s2.StreamConfig{}))
		}
		_, err = stream.Append(s.t.Context(), client.Batch{Records: []client.Record{client.Text(fmt.Sprint(s.records))}, Match: client.At(s.records)})
		s.must(err)
		s.records++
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
		s.finish(a, s.unit("verify", "docs/operations/fleet.md"))
		s.awaitStatus(a, star.env, "HEALTHY")
		s.start(s.machine(), command{env: append(star.env, "NOVA_URL=https://"+a.IP+":7070"), args: star.args})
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
		s.awaitStatus(c, s.pod("auditor").env, "HEALTHY")
		restore := s.pod("restore") // Beside a cluster that runs, it gets as far as its first check.
		if out, _ := c.Command(restore.env, restore.args...).CombinedOutput(); !strings.Contains(string(out), "the metastore is in use") {
			t.Errorf("the restore says:\n%s", out)
		}
	})
	for name, serve := range singleServers {
		t.Run("serve by "+name, func(t *testing.T) {
			s := newShipped(t)
			m := s.machine()
			s.start(m, serve(s))
			s.serves(m)
			s.awaitStatus(m, nil, "HEALTHY", "--data", "/var/lib/nova")
		})
	}
	for name, serve := range serversOnPostgres {
		t.Run("two servers by "+name, func(t *testing.T) {
			s := newShippedOnPostgres(t)
			a, b := s.machineBesidePostgres(), s.machineBesidePostgres()
			s.start(a, s.onPostgres(serve(s)))
			s.start(b, s.onPostgres(serve(s)))
			s.serves(a, b)
		})
	}
}

var singleServers = map[string]func(*shipped) command{
	"systemd": func(s *shipped) command {
		c := s.unit("serve", "docs/operations/install.md")
		c.socket = regexp.MustCompile(`ListenStream=(.*)`).FindStringSubmatch(s.file("deploy/nova-serve.socket"))[1]
		return c
	},
	"Kubernetes":   func(s *shipped) command { return s.pod("serve") },
	"a Deployment": func(s *shipped) command { return s.pod("serve-takeover") },
	"Compose":      func(s *shipped) command { return s.compose("compose", "nova") },
}

var serversOnPostgres = map[string]func(*shipped) command{
	"Kubernetes": func(s *shipped) command {
		c := s.pod("serve-postgres")
		c.env = append(c.env, "NOVA_POSTGRES=postgres://nova@db/nova")
		return c
	},
	"Compose": func(s *shipped) command { return s.compose("compose-postgres", "nova-1") },
}

// newShippedOnPostgres has a database with TLS, whose authority the machines do not know.
func newShippedOnPostgres(t *testing.T) *shipped {
	s := newShippedOn(t, fleet.Config{NoInit: true, Postgres: true, Buckets: []string{"my-streams"}})
	s.shell("openssl req -x509 -newkey rsa:2048 -nodes -subj /CN=db -out server.crt -keyout server.key")
	for _, name := range []string{"server.crt", "server.key"} {
		s.Postgres.WriteFile("data/"+name, string(s.secret(name)))
	}
	s.Postgres.Set("ssl", "on")
	return s
}

// machineBesidePostgres knows the database by the names that the manual and Compose give it.
func (s *shipped) machineBesidePostgres() *fleet.Machine {
	m := s.machine()
	host, _, _ := strings.Cut(s.network.Postgres, ":")
	m.WriteFile("etc/hosts", []byte(host+" db postgres\n"))
	return m
}

// onPostgres adds the database's port and password.
func (s *shipped) onPostgres(c command) command {
	_, port, _ := strings.Cut(s.network.Postgres, ":")
	c.env = append(c.env, "PGPORT="+port, "NOVA_POSTGRES_PASSWORD="+pgtest.Password)
	return c
}
