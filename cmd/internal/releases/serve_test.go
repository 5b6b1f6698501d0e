package releases

import (
	"bufio"
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"testing"

	"nova/internal/child"
	"nova/internal/novabin"
	"nova/prod/embedded"
)

// servedDir is the --data of a fixture of `nova serve`. Its bucket and journal lie beside it.
const servedDir = "served"

// starter starts a server on a fixture's directory.
type starter func(nova novabin.Binary, flags ...string) *dev

// serverOf returns how to start the kind of server that wrote a release's fixture.
func serverOf(t *testing.T, release, dir string) starter {
	if release != release3 {
		return func(nova novabin.Binary, flags ...string) *dev { return startDev(t, nova, dir, flags...) }
	}
	const bucket = "nova-served"
	store, err := embedded.StartVersityProcess(t.Context(), embedded.ProcessConfig{Dir: dir, Buckets: []string{bucket}, SideCar: true})
	must(t, err)
	t.Cleanup(func() { must(t, store.Stop()) })
	short, err := os.MkdirTemp("", "n") // The path of a socket is bounded.
	must(t, err)
	t.Cleanup(func() { must(t, os.RemoveAll(short)) })
	must(t, os.Symlink(dir, filepath.Join(short, "d")))
	return func(nova novabin.Binary, flags ...string) *dev {
		flags = append(flags, "--s3", "http://"+store.Addr, "--bucket", bucket, "--journal", filepath.Join(dir, "journal"))
		return startServe(t, nova, filepath.Join(short, "d", servedDir), flags...)
	}
}

var servingLine = regexp.MustCompile(`serving.*(http://[\d.:]+)`)

func startServe(t *testing.T, nova novabin.Binary, data string, flags ...string) *dev {
	t.Helper()
	args := append([]string{"serve", "--data", data, "--listen", "127.0.0.1:0", "--local-dials"}, flags...)
	d := &dev{t: t, nova: nova, data: data, cmd: command(t, nova, args...)}
	log, w, err := os.Pipe()
	must(t, err)
	d.cmd.Stderr = w
	d.child, err = child.Start(d.cmd)
	must(t, err)
	must(t, w.Close())
	url := make(chan string, 1)
	go func() {
		defer close(url)
		for lines := bufio.NewScanner(log); lines.Scan(); {
			_, _ = fmt.Fprintln(t.Output(), lines.Text())
			if m := servingLine.FindStringSubmatch(lines.Text()); m != nil {
				url <- m[1]
			}
		}
	}()
	t.Cleanup(func() {
		d.child.Kill()
		<-url
		must(t, log.Close())
	})
	d.url = <-url
	if d.url == "" {
		t.Fatalf("nova serve has not started: %v", d.child.Wait())
	}
	return d
}
