package fleet

import (
	"net"
	"slices"
	"strings"
)

// Lite prepares an s2-lite on a bucket of the fleet. Start it with the path of S2's command-line program.
func (f *Fleet) Lite(bucket string) *Process { return f.lite("--bucket", bucket) }

// LiteOnDirectory is Lite on a directory that exists.
func (f *Fleet) LiteOnDirectory(dir string) *Process { return f.lite("--local-root", dir) }

func (f *Fleet) lite(storeFlag, store string) *Process {
	f.tb.Helper()
	links, err := net.Interfaces()
	if err != nil || slices.ContainsFunc(links, func(l net.Interface) bool { return l.Flags&(net.FlagUp|net.FlagLoopback) == net.FlagUp }) {
		f.tb.Fatal("s2-lite listens on all addresses: run the test under unshare -n, with only lo up")
	}
	address := f.freeAddress()
	_, port, _ := strings.Cut(address, ":")
	p := f.newProcess("s2-lite", nil)
	p.args, p.URL, p.metricsURL = []string{"lite", storeFlag, store, "--port", port}, "http://"+address, "http://"+address
	p.Env, p.probe = []string{"AWS_ENDPOINT_URL_S3=" + p.proxy.url, "AWS_REGION=us-east-1"}, "/v1/basins"
	return p
}
