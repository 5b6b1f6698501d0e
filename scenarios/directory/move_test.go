package directory

import (
	"fmt"
	"math/rand/v2"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"nova/internal/testkit/tier"
	"nova/prod/client"
	"nova/scenarios/internal/fleet"
)

const movedBucket = "local=s3://streams/team/nova"

// moving is a cluster whose records and issued token must outlast each move.
type moving struct {
	*rig
	stores *fleet.Fleet
	flags  []string
	load   *fleet.Load
	token  string
}

func (m *moving) on(bucket string, flags ...string) *fleet.Process {
	return m.stores.Server(fmt.Sprint("serve-", rand.Uint32()), append(append(flags, "--bucket", bucket), m.flags...)...)
}

func (m *moving) clientWith(p *fleet.Process, token string) *client.Client {
	c, err := client.New(p.URL, client.Token(token))
	must(m.t, err)
	return c
}

// check starts a server, reads everything, appends more, and stops it.
func (m *moving) check(p *fleet.Process, cluster ...string) {
	m.t.Helper()
	m.load.ReadFrom(m.clientWith(m.start(p), m.token))
	m.offer(m.load, 50)()
	must(m.t, m.load.ReadBack(loadStreams))
	if out, err := m.stores.Run(m.nova, append([]string{"verify"}, cluster...)...); err != nil {
		m.t.Fatalf("nova verify: %v\n%s", err, out)
	}
	p.Stop()
}

// upload relies on the S3 server keeping plain files.
func (m *moving) upload() (folder string) {
	folder = filepath.Join(m.stores.BucketsDir(), "streams/team/nova")
	must(m.t, os.RemoveAll(folder))
	must(m.t, os.CopyFS(folder, os.DirFS(m.path("data/objects/local"))))
	return folder
}

func moveToBucket(t *testing.T, postgres bool) *moving {
	m := &moving{rig: newRig(t)}
	m.stores = fleet.Start(t, m.nova, fleet.Config{NoInit: true, Postgres: postgres, Buckets: []string{"streams"}})
	m.flags = []string{localDials, "--tokens", m.path("tokens")}
	admin, err := m.Command(m.nova, "token", "admin", "--file", m.path("tokens"), "--basin", "*", "--may", "read,append,manage").Output()
	must(t, err)
	local, data := m.start(m.server("data", m.flags...)), []string{"--data", m.path("data"), "--postgres="}
	issue := m.Command(m.nova, "token", "issue", "tenant", "--prefix", "load/", "--may", "read,append,manage", "--server", local.URL)
	issue.Env = append(issue.Env, "NOVA_TOKEN="+string(admin))
	token, err := issue.Output()
	must(t, err)
	m.token = strings.TrimSpace(string(token))
	m.load = m.NewLoad(m.clientWith(local, m.token), loadStreams)
	m.offer(m.load, 50)()
	await(t, "records are rewritten", func() bool { return len(m.files("data/objects/local/*/data/*/*/*/*")) > 0 })
	local.Stop()

	m.refused(m.on(movedBucket, data...), "the upload is incomplete")
	object := strings.TrimPrefix(m.files("data/objects/local/*/data/*/*/*/*")[0], m.path("data/objects/local"))
	for says, spoil := range map[string]func(file string) error{
		"lacks all or part of 1 object": os.Remove,
		"aws s3 sync":                   func(file string) error { return os.Truncate(file, 1) },
		"sync --delete " + filepath.Dir(m.files("data/objects/local/*/data")[0]) + " s3://streams/team/nova/" + strings.Split(object, "/")[1]: func(file string) error { return os.Link(file, file+"0") },
	} {
		folder := m.upload()
		must(t, spoil(folder+object))
		state := func() string {
			return tool(t, "find", folder, m.path("data"), "-type", "f", "!", "-name", "nova.lock", "!", "-path", "*/.ballast/*", "-exec", "cksum", "{}", "+")
		}
		before := state()
		if m.refused(m.on(movedBucket, data...), says); state() != before {
			t.Errorf("the refusal %q has changed files", says)
		}
	}
	m.check(local, data...)

	folder := m.upload()
	must(t, os.CopyFS(folder+"-rehearsal", os.DirFS(folder)))
	m.refused(m.on(movedBucket, "--data", m.path("new"), "--postgres=", "--restore"), "was never compared with its directory")
	m.check(m.on(movedBucket, data...), data...)
	m.refused(m.on(movedBucket+"-rehearsal", data...), "has another upload")
	m.refused(m.server("data", m.flags...), "have moved to a bucket: give --bucket")
	m.refused(m.on("s3://streams/team/nova", data...), "local=s3://")
	must(t, os.RemoveAll(m.path("data/objects")))
	m.check(m.on(movedBucket, data...), data...)
	return m
}

func TestTheMoveToABucket(t *testing.T) {
	tier.Processes(t)
	m := moveToBucket(t, false)
	m.start(m.on("nova-standard", "--data", m.path("other"))).Stop()
	m.refused(m.server("other"), "was used with a bucket: give --bucket")
}

func TestPostgresAfterADirectoryAndABucket(t *testing.T) {
	tier.Tools(t)
	m := moveToBucket(t, true)
	m.refused(m.on("s3://streams/team/nova", "--restore"), "local=s3://")
	m.check(m.on(movedBucket, "--restore"), "--bucket", movedBucket, localDials)
	m.refused(m.on(movedBucket, "--data", m.path("data"), "--postgres="), "--restore")
}
