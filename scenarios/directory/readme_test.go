package directory

import (
	"crypto/x509"
	"fmt"
	"math/rand/v2"
	"os"
	"regexp"
	"slices"
	"strings"
	"testing"

	"nova/internal/testkit/certtest"
	"nova/internal/testkit/tier"
	"nova/prod/client"
	"nova/scenarios/internal/fleet"
)

// reader follows "Run it in production" of README.md in each setup, and the manual's moves between them. Only the
// paths, the addresses and the dials are its own.
type reader struct {
	*rig
	stores *fleet.Fleet
	token  string
	load   *fleet.Load

	authority *x509.CertPool

	makeToken, copy, finish, scrub string
	fresh                          [3]string // starts a new cluster in each setup
	serve                          [3]string // starts one that began on a disk
}

// commandsOf returns the arguments of the commands with flags in a section of the manual.
func commandsOf(t *testing.T, file, heading string, count int) (lines []string) {
	page, err := os.ReadFile("../../" + file)
	must(t, err)
	_, section, _ := strings.Cut(string(page), "## "+heading+"\n")
	section, _, _ = strings.Cut(section, "\n## ")
	for _, found := range regexp.MustCompile("(?:bin/|`|```shell\n)nova ([^`#\n]* --[^`#\n]*)").FindAllStringSubmatch(section, -1) {
		lines = append(lines, found[1])
	}
	if len(lines) != count {
		t.Fatalf("%q in %s has other commands than this test: %q", heading, file, lines)
	}
	return lines
}

func newReader(t *testing.T, postgres bool) *reader {
	setups := commandsOf(t, "README.md", "Run it in production", 3)
	onBucket := setups[1]
	onDisk := strings.Replace(onBucket, " --bucket my-streams", "", 1)
	onPostgres := strings.Replace(onBucket, "--data data", "--postgres postgres://nova@db/nova --peer-ca tls.crt", 1)
	toBucket := commandsOf(t, "docs/moving.md", "Moving to a bucket", 3)
	toPostgres := commandsOf(t, "docs/moving.md", "Moving to another metastore", 1)
	const tokens = " --tokens tokens"
	r := &reader{
		rig: newRig(t), makeToken: setups[0], copy: toBucket[0], finish: toBucket[2],
		scrub: commandsOf(t, "docs/monitor.md", "The full check", 1)[0],
		fresh: [3]string{onDisk, onBucket, onPostgres}, serve: [3]string{onDisk, toBucket[1] + tokens, toPostgres[0] + tokens},
	}
	r.stores = fleet.Start(t, r.nova, fleet.Config{NoInit: true, Postgres: postgres, Buckets: []string{"my-streams"}})
	token, err := r.Command(r.nova, r.args(r.makeToken)...).Output()
	must(t, err)
	r.token = strings.TrimSpace(string(token))
	r.authority = x509.NewCertPool()
	r.authority.AddCert(certtest.Write(t, r.path("tls.pem"), certtest.Life))
	return r
}

func (r *reader) args(line string) []string {
	args := strings.Fields(strings.NewReplacer("'", "", " --listen :7070", "", " --peer-name nova.example.com", "").Replace(line))
	for i, arg := range args {
		if arg == "data" || arg == "tokens" {
			args[i] = r.path(arg)
		} else if arg == "tls.crt" || arg == "tls.key" {
			args[i] = r.path("tls.pem")
		} else if strings.HasPrefix(arg, "postgres://") {
			args[i] = r.stores.Postgres.URL()
		}
	}
	if slices.Contains(args, "--data") {
		args = append(args, "--postgres=")
	}
	return args
}

func (r *reader) paste(succeeds bool, says, line string) {
	r.t.Helper()
	if out, err := r.commandOn(r.stores, r.args(line)...).CombinedOutput(); (err == nil) != succeeds || !strings.Contains(string(out), says) {
		r.t.Fatalf("nova %s: %v, want %q:\n%s", line, err, says, out)
	}
}

func (r *reader) process(line string) *fleet.Process {
	if !strings.Contains(line, "--bucket") {
		return r.OnDirectory("step-1", r.path("data"), append(r.args(line)[1:], localDials)...)
	}
	return r.stores.Server(fmt.Sprint("serve-", rand.Uint32()), append(r.args(line)[1:], localDials)...)
}

// step starts a server, which must have all records so far, and appends more.
func (r *reader) step(line string) *fleet.Process {
	r.t.Helper()
	p := r.start(r.process(line))
	if strings.Contains(line, "--tls-cert") {
		p.URL = strings.Replace(p.URL, "http://", "https://", 1)
	}
	c, err := client.New(p.URL, client.Token(r.token), client.Authorities(r.authority))
	must(r.t, err)
	if r.load == nil {
		r.load = r.NewLoad(c, loadStreams)
	}
	r.load.ReadFrom(c)
	r.offer(r.load, 20)()
	must(r.t, r.load.ReadBack(loadStreams))
	return p
}

// firstTwoSteps also makes the mistakes that must lose nothing.
func (r *reader) firstTwoSteps() {
	local := r.step(r.serve[0])
	stop := r.offer(r.load, 20)
	r.paste(true, "s3://my-streams has everything", r.copy)
	stop()
	r.offer(r.load, 20)()
	r.refused(r.process(r.serve[1]), "in use")
	r.paste(false, "records no move", r.finish)
	r.paste(true, "are those in directory "+r.path("data/objects"), r.scrub)
	r.awaitStatus("data", "in s3://my-streams, made ")
	local.Stop()
	r.refused(r.process("serve --data "+r.path("new")+" --bucket local=s3://my-streams --take-over"), "first start it with its --data")
	if r.stores.Postgres != nil {
		r.refused(r.process(r.serve[2]), "first start it with its --data")
	}

	moved := r.step(r.serve[1])
	r.paste(true, "are those in s3://my-streams", r.scrub)
	r.paste(true, "is removed", r.finish)
	if left := r.files("data/objects"); left != nil {
		r.t.Errorf("the move is finished, and %s is left", left)
	}
	r.paste(false, "a server has used it", r.copy)
	must(r.t, r.load.ReadBack(loadStreams))
	moved.Stop()
}

func TestTheReadmesFirstTwoSteps(t *testing.T) {
	tier.Processes(t)
	newReader(t, false).firstTwoSteps()
}

func TestAServerThatBeginsInABucketIsRestored(t *testing.T) {
	tier.Processes(t)
	r := newReader(t, false)
	r.step(r.serve[1]).Stop()
	must(t, os.RemoveAll(r.path("data")))
	r.step(r.serve[1] + " --take-over").Stop()
}

func TestARestoreSaysHowToGiveTheBucket(t *testing.T) {
	tier.Processes(t)
	r := newReader(t, false)
	r.step(r.fresh[1]).Stop()
	r.paste(true, "has everything", "backup copy --data data --to s3://nova-standard/copy")
	r.paste(true, "has everything", "backup copy --data data --to "+r.path("copy"))
	must(t, os.RemoveAll(r.path("data")))
	r.refused(r.process(r.serve[1]+" --restore"), "give --bucket my-streams")
	r.refused(r.server("copy", localDials, "--restore"), "give --bucket my-streams=s3://NAME with a new --data")
	r.refused(r.process("serve --data "+r.path("copy")+" --bucket my-streams --restore"), "If you copied the bucket OLD, upload the files in")
	r.refused(r.process("serve --data data --bucket s3://nova-standard/copy --restore"), "give it as my-streams=s3://nova-standard/copy")
	r.step("serve --data data --bucket my-streams=s3://nova-standard/copy --restore --tokens tokens").Stop()
}

func TestPostgresEndsEachOrderOfTheReadmesSteps(t *testing.T) {
	tier.Soak(t)
	for first := range 3 {
		t.Run(fmt.Sprint("from step ", first+1), func(t *testing.T) {
			r := newReader(t, true)
			last := r.fresh[2]
			switch first {
			case 0:
				r.firstTwoSteps()
				last = r.serve[2]
			case 1:
				r.step(r.fresh[1]).Stop()
				last += " --restore"
			}
			r.step(last)
			r.step(last) // on the second machine
		})
	}
}
