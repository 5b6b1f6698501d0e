package fleet

import (
	"fmt"
	"io"
	"math/rand/v2"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"

	"nova/internal/testkit/novabin"
)

// Network is a private network between the test and its machines. It needs root on Linux.
type Network struct {
	Etcd, S3, Postgres string // the fleet's stores, as machines reach them

	fleet          *Fleet
	bridge, subnet string
	machines       int
}

// Machine is a network namespace with its own /etc and /var/lib.
type Machine struct {
	IP   string
	Root string // has the folders etc and lib

	network *Network
	name    string
}

// User is the id of the unprivileged user that runs a machine's commands.
const User = 65532

func (f *Fleet) ip(format string, args ...string) {
	f.tb.Helper()
	if out, err := exec.Command("ip", strings.Fields(strings.NewReplacer(args...).Replace(format))...).CombinedOutput(); err != nil {
		f.tb.Fatalf("ip %s: %v: %s", format, err, out)
	}
}

// NewNetwork makes a bridge in the address range that is reserved for tests.
func (f *Fleet) NewNetwork() *Network {
	id := f.addBridge()
	n := &Network{fleet: f, bridge: fmt.Sprint("nova", id), subnet: fmt.Sprintf("198.18.%d.", id)}
	f.tb.Cleanup(func() { f.ip("link del BRIDGE", "BRIDGE", n.bridge) })
	f.ip("addr add IP/24 dev BRIDGE", "BRIDGE", n.bridge, "IP", n.subnet+"1")
	f.ip("link set BRIDGE up", "BRIDGE", n.bridge)
	n.S3 = "http://" + n.relay(f.s3.URL)
	if f.Postgres != nil {
		n.Postgres = n.relay(f.Postgres.Addr())
	} else {
		n.Etcd = "http://" + n.relay(f.Etcd.Endpoints()[0])
	}
	return n
}

// addBridge returns the number of a new bridge. Other tests may have taken some numbers.
func (f *Fleet) addBridge() int {
	var out []byte
	var err error
	for _, id := range rand.Perm(256) {
		if out, err = exec.Command("ip", "link", "add", fmt.Sprint("nova", id), "type", "bridge").CombinedOutput(); err == nil {
			return id
		}
	}
	f.tb.Fatalf("add a bridge: %v: %s", err, out)
	return 0
}

// relay makes a server on loopback reachable over the bridge, and returns its address there.
func (n *Network) relay(url string) string {
	l, err := net.Listen("tcp", n.subnet+"1:0")
	must(n.fleet.tb, err)
	n.fleet.tb.Cleanup(func() { must(n.fleet.tb, l.Close()) })
	pipe := func(to, from net.Conn) {
		_, _ = io.Copy(to, from) // Either end may close.
		_ = to.Close()
	}
	go func() {
		for near, err := l.Accept(); err == nil; near, err = l.Accept() {
			if far, err := net.Dial("tcp", strings.TrimPrefix(url, "http://")); err != nil {
				_ = near.Close()
			} else {
				go pipe(near, far)
				go pipe(far, near)
			}
		}
	}()
	return l.Addr().String()
}

// NewMachine adds a machine on which a binary is installed.
func (n *Network) NewMachine(nova novabin.Binary) *Machine {
	f := n.fleet
	n.machines++
	m := &Machine{network: n, name: fmt.Sprint(n.bridge, "-", n.machines), IP: fmt.Sprint(n.subnet, 1+n.machines), Root: f.tb.TempDir()}
	f.ip("netns add NAME", "NAME", m.name)
	f.tb.Cleanup(func() { f.ip("netns del NAME", "NAME", m.name) })
	for _, command := range []string{
		"link add NAME type veth peer name eth0 netns NAME", "link set NAME master BRIDGE up",
		"-n NAME addr add IP/24 dev eth0", "-n NAME link set eth0 up", "-n NAME link set lo up",
	} {
		f.ip(command, "NAME", m.name, "BRIDGE", n.bridge, "IP", m.IP)
	}
	for _, dir := range []string{"etc/nova", "lib/nova", "lib/nova-scrub", "lib/nova-verify"} {
		must(f.tb, os.MkdirAll(filepath.Join(m.Root, dir), 0o755))
		if strings.HasPrefix(dir, "lib/") {
			must(f.tb, os.Chown(filepath.Join(m.Root, dir), User, User))
		}
	}
	m.Install(nova)
	return m
}

// Install replaces the machine's binary.
func (m *Machine) Install(nova novabin.Binary) {
	must(m.network.fleet.tb, exec.Command("install", string(nova), filepath.Join(m.Root, "lib", "binary")).Run())
}

// WriteFile writes a file below Root that only User may read.
func (m *Machine) WriteFile(name string, text []byte) {
	tb, path := m.network.fleet.tb, filepath.Join(m.Root, name)
	must(tb, os.MkdirAll(filepath.Dir(path), 0o755))
	must(tb, os.WriteFile(path, text, 0o600))
	must(tb, os.Chown(path, User, 0))
}

// Command prepares a nova command that has only the given environment, and the stores' credentials.
func (m *Machine) Command(env []string, args ...string) *exec.Cmd { return m.Service("", env, args...) }

// Service is Command with the address of a socket unit, or "". At the first connection, systemd starts nova and
// passes it the socket.
func (m *Machine) Service(socket string, env []string, args ...string) *exec.Cmd {
	const enter = `hostname "$1" && mount --bind "$2/etc" /etc && mount --bind "$2/lib" /var/lib && user=$3 && shift 3 &&
		exec setpriv --reuid "$user" --regid "$user" --clear-groups --no-new-privs --pdeathsig KILL "$@"`
	f := m.network.fleet
	env = append([]string{
		"PATH=" + os.Getenv("PATH"), "AWS_EC2_METADATA_DISABLED=true", "AWS_ACCESS_KEY_ID=" + f.s3.AccessKey, "AWS_SECRET_ACCESS_KEY=" + f.s3.SecretKey,
	}, env...)
	if !slices.Contains(env, WithoutStore) {
		env = append(env, "NOVA_S3="+m.network.S3)
	}
	args = append([]string{"/var/lib/binary"}, args...)
	if socket != "" { // systemd empties the environment.
		args = slices.Concat([]string{"systemd-socket-activate", "--listen", socket, "env"}, env, args)
	}
	cmd := exec.CommandContext(f.tb.Context(), "ip", append([]string{"netns", "exec", m.name, "unshare", "--uts", "sh", "-c", enter, "sh", m.name, m.Root, fmt.Sprint(User)}, args...)...)
	cmd.Dir, cmd.Env, cmd.SysProcAttr = "/", env, dieWithParent()
	return cmd
}

// WithoutStore in the environment of a command hides the store from it.
const WithoutStore = "NOVA_S3="
