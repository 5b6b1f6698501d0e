package directory

import (
	"flag"
	"net"
	"os"
	"os/exec"
	"slices"
	"testing"

	"nova/internal/child"
	"nova/internal/testkit/tier"
	"nova/prod/client"
	"nova/prod/s2"
)

var s2Program = flag.String("s2", "", "path of S2's command-line program, for the comparisons with s2-lite")

// startLite starts s2-lite on a directory.
func (r *rig) startLite(dir string) (url string) {
	if *s2Program == "" {
		r.t.Skip("needs s2-lite: pass -s2")
	}
	links, err := net.Interfaces()
	if err != nil || slices.ContainsFunc(links, func(l net.Interface) bool { return l.Flags&(net.FlagUp|net.FlagLoopback) == net.FlagUp }) {
		r.t.Fatal("s2-lite listens on all addresses: run the test under unshare -n, with only lo up")
	}
	must(r.t, os.Mkdir(r.path(dir), 0o700))
	lite, err := child.Start(exec.Command(*s2Program, "lite", "--local-root", r.path(dir), "--port", "8080"))
	must(r.t, err)
	r.t.Cleanup(lite.Kill)
	url = "http://127.0.0.1:8080"
	await(r.t, "s2-lite serves", func() bool {
		return clientOf(r.t, url).CreateBasin(r.t.Context(), client.DefaultBasin, s2.BasinConfig{}) == nil
	})
	return url
}

func TestACopyFromLiteAndBack(t *testing.T) {
	tier.Soak(t)
	const streams = 1000
	r := newRig(t)
	lite := r.startLite("lite")
	awaitTrims := func(basin string) { // s2-lite applies them in the background.
		c := clientOf(t, lite)
		for info, err := range c.Streams(t.Context(), basin, "") {
			must(t, err)
			await(t, info.Name+" is trimmed", func() bool { return isTrimmed(t, c.Stream(basin, info.Name)) })
		}
	}
	populate(t, lite, streams)
	awaitTrims(basin)
	nova := r.start(r.server("data")).URL
	t.Log(r.run(true, "", "copy", "--all", "--source", lite, "--target", nova))
	requireEqual(t, lite, nova, basin, streams)
	r.awaitStatus("data", "HEALTHY")
	t.Log(r.run(true, "", "copy", basin, "copied-back", "--source", nova, "--target", lite))
	r.run(true, " 0 records", "copy", basin, "copied-back", "--source", nova, "--target", lite)
	awaitTrims("copied-back")
	requireEqual(t, lite, lite, "copied-back", streams)
}

// isTrimmed reports whether no record is left below a trim.
func isTrimmed(t *testing.T, s *client.Stream) bool {
	first := ^uint64(0)
	for r, err := range s.Read(t.Context()) {
		must(t, err)
		first = min(first, r.SeqNum)
		if command, _ := r.Command(); command.First > first {
			return false
		}
	}
	return true
}
