package releases

import (
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"nova/internal/testkit/novabin"
	"nova/prod/embedded"
)

// servedDir is the --data of a fixture of `nova serve`. Its bucket and journal lie beside it.
const servedDir = "served"

// withoutBucket ends the name of a fixture of a `nova serve` that keeps its objects in --data.
const withoutBucket = "-directory"

// backupCopy is what `nova backup copy` made of the fixture release6 + withoutBucket, before its last appends.
const backupCopy = release6 + "-copy" + withoutBucket

// isServed reports whether a fixture is of `nova serve`. The others are of `nova dev`.
func isServed(name string) bool {
	commit, _, _ := strings.Cut(name, "-")
	return slices.Contains(servedReleases, commit)
}

// starter starts a server on a fixture's directory.
type starter func(nova novabin.Binary, flags ...string) *dev

// serverOf returns how to start the kind of server that wrote a release's fixture.
func serverOf(t *testing.T, release, dir string) starter {
	if !isServed(release) {
		return func(nova novabin.Binary, flags ...string) *dev { return startDev(t, nova, dir, flags...) }
	}
	var inBucket []string
	if !strings.HasSuffix(release, withoutBucket) {
		const bucket = "nova-served"
		store, err := embedded.StartVersityProcess(t.Context(), embedded.ProcessConfig{Dir: dir, Buckets: []string{bucket}, SideCar: true})
		must(t, err)
		t.Cleanup(func() { must(t, store.Stop()) })
		inBucket = []string{"--s3", "http://" + store.Addr, "--bucket", bucket}
	}
	journal := []string{"--journal", filepath.Join(dir, "journal")}
	if strings.HasSuffix(release, onPostgres) {
		db := startPostgres(t, dir)
		return func(nova novabin.Binary, flags ...string) *dev {
			d := startServe(t, nova, slices.Concat(inBucket, []string{"--postgres", db.URL(), "--local-dials"}), append(flags, journal...)...)
			d.postgres = db
			return d
		}
	}
	short, err := os.MkdirTemp("", "n") // The path of a socket is bounded.
	must(t, err)
	t.Cleanup(func() { must(t, os.RemoveAll(short)) })
	must(t, os.Symlink(dir, filepath.Join(short, "d")))
	return func(nova novabin.Binary, flags ...string) *dev {
		return startServe(t, nova, []string{"--data", filepath.Join(short, "d", servedDir)}, slices.Concat(flags, inBucket, journal)...)
	}
}

func startServe(t *testing.T, nova novabin.Binary, cluster []string, flags ...string) *dev {
	t.Helper()
	args := slices.Concat([]string{"serve", "--listen", "127.0.0.1:0", "--local-dials"}, cluster, flags)
	p := novabin.Start(t, nova.Command(t, args...))
	d := &dev{t: t, nova: nova, args: args, cluster: cluster, child: p}
	const waiting = "run nova upgrade" // Only a server on PostgreSQL says so.
	if p.Await(`(serving.*http://|`+waiting+`)`) == waiting {
		output(t, d.operate("upgrade"))
	}
	d.url = p.Await(`serving.*(http://[\d.:]+)`)
	return d
}
