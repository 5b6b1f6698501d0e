package directory

import (
	"bufio"
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"net"
	"net/http"
	"strings"
	"testing"
	"time"

	"golang.org/x/sys/unix"

	"nova/internal/testkit/certtest"
	"nova/internal/testkit/tier"
	"nova/prod/client"
	"nova/prod/s2"
)

// follower reads the stream of a tenant of its own, over a connection of its own.
type follower struct {
	*tenant
	media s2.Media
	conn  *net.TCPConn
}

func (f *follower) follow(ctx context.Context) (*http.Response, error) {
	request, err := http.NewRequestWithContext(ctx, http.MethodGet, f.url+"/v1/streams/1/records?seq_num=0&wait=3600", nil)
	if err != nil {
		return nil, err
	}
	request.Header = http.Header{"Authorization": {"Bearer " + f.token}, "S2-Basin": {client.DefaultBasin}, "Accept": {f.media.ContentType()}}
	over := f.over.Clone()
	over.DisableCompression = true
	over.DialContext = func(ctx context.Context, network, address string) (net.Conn, error) {
		conn, err := (&net.Dialer{KeepAlive: -1}).DialContext(ctx, network, address)
		f.conn, _ = conn.(*net.TCPConn)
		return conn, err
	}
	return over.RoundTrip(request)
}

// dropPackets has the kernel discard all that arrives for the follower, without an answer.
func (f *follower) dropPackets() error {
	raw, err := f.conn.SyscallConn()
	if err != nil {
		return err
	}
	var unattached error
	err = raw.Control(func(fd uintptr) {
		dropAll := &unix.SockFprog{Len: 1, Filter: &unix.SockFilter{Code: unix.BPF_RET | unix.BPF_K}}
		unattached = unix.SetsockoptSockFprog(int(fd), unix.SOL_SOCKET, unix.SO_ATTACH_FILTER, dropAll)
	})
	return errors.Join(err, unattached)
}

// vanish returns how long the follower keeps its tenant's only place after its packets are dropped.
func (f *follower) vanish(t *testing.T) time.Duration {
	_, err := f.follow(t.Context())
	must(t, err)
	time.Sleep(time.Second) // The client has acknowledged all so far.
	must(t, f.dropPackets())
	for began := time.Now(); ; time.Sleep(2 * time.Second) {
		answer, err := f.follow(t.Context())
		must(t, err)
		_ = f.conn.Close() // After a whole answer, the transport may have closed it.
		if kept := time.Since(began); answer.StatusCode == http.StatusOK || kept > 5*time.Minute {
			return kept
		}
	}
}

// pause reads nothing for ten minutes, and then every record, which are more than the buffers take.
func (f *follower) pause(t *testing.T) {
	const records = 32
	answer, err := f.follow(t.Context())
	must(t, err)
	for range records {
		must(t, f.post(t.Context(), "/1/records", s2.Text, strings.NewReader(strings.Repeat("x", 500_000))))
	}
	time.Sleep(10 * time.Minute)
	for text, read := bufio.NewReader(answer.Body), 0; read < records; {
		line, err := text.ReadString('\n')
		must(t, err)
		read += strings.Count(line, "x") / 500_000
	}
}

// The kernel's timers cannot be simulated, so this takes ten minutes. Run it with -parallel 20.
func TestVanishedFollowersGoAndPausedOnesStay(t *testing.T) {
	tier.Soak(t)
	r := newRig(t)
	certtest.Write(t, r.path("cert"), certtest.Life/2)
	for _, secure := range []bool{false, true} {
		server := r.server("plain", "--tenant-limits", "open-requests=1")
		if secure {
			server = r.server("secure", "--tenant-limits", "open-requests=1", "--tls-cert", r.path("cert"), "--tls-key", r.path("cert"))
			server.URL = strings.Replace(server.URL, "http:", "https:", 1)
		} else {
			server.HoldPort()
		}
		r.start(server)
		for _, version := range []int{1, 2} {
			over := &http.Transport{Protocols: new(http.Protocols), TLSClientConfig: &tls.Config{InsecureSkipVerify: true}}
			over.Protocols.SetHTTP1(version == 1)
			over.Protocols.SetHTTP2(version == 2)
			over.Protocols.SetUnencryptedHTTP2(version == 2)
			admin, err := client.New(server.URL, client.Over(over))
			must(t, err)
			run := func(what string, media s2.Media, test func(*follower, *testing.T)) {
				name := fmt.Sprintf("%s-http%d-tls-%v", what, version, secure)
				f := &follower{tenant: r.issueTenant(admin, server.URL, over, name+"/"), media: media}
				t.Run(name, func(t *testing.T) { t.Parallel(); test(f, t) })
			}
			vanishes := func(f *follower, t *testing.T) {
				kept := f.vanish(t)
				if t.Log("its place is free after", kept); kept < 100*time.Second || kept > 150*time.Second {
					t.Error("want 100 to 150 seconds")
				}
			}
			run("vanished-events", s2.Events, vanishes)
			run("vanished-lines", s2.Text, vanishes)
			run("paused", s2.Events, (*follower).pause)
		}
	}
}
