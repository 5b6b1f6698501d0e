package fleet

import (
	"io"
	"net"
	"net/http"
	"strings"
	"sync"
)

// LoseStore breaks every request of the process to the store, or leaves it unanswered.
func (p *Process) LoseStore(silently bool) (mend func()) {
	set := func(hold func(string)) {
		p.proxy.mu.Lock()
		defer p.proxy.mu.Unlock()
		p.proxy.hold = hold
	}
	mended := make(chan struct{})
	set(func(string) {
		if silently {
			<-mended
		}
		panic(http.ErrAbortHandler)
	})
	mend = sync.OnceFunc(func() { set(nil); close(mended) })
	p.fleet.tb.Cleanup(mend)
	return mend
}

// PeerPath is the way by which other servers reach a process. Clients do not use it.
type PeerPath struct{ passing sync.RWMutex }

// OwnPeerPath is called before the process starts.
func (p *Process) OwnPeerPath() *PeerPath {
	path := &PeerPath{}
	l, err := net.Listen("tcp", "127.0.0.1:0")
	must(p.fleet.tb, err)
	p.fleet.tb.Cleanup(func() { _ = l.Close() })
	p.args = append(p.args, "--url", "http://"+l.Addr().String())
	go func() {
		for near, err := l.Accept(); err == nil; near, err = l.Accept() {
			far, err := net.Dial("tcp", strings.TrimPrefix(p.URL, "http://"))
			if err != nil {
				_ = near.Close()
				continue
			}
			go path.pass(near, far)
			go path.pass(far, near)
		}
	}()
	return path
}

// Cut lets no byte pass.
func (p *PeerPath) Cut() (mend func()) {
	p.passing.Lock()
	return p.passing.Unlock
}

func (p *PeerPath) pass(to io.WriteCloser, from io.Reader) {
	defer func() { _ = to.Close() }()
	for buffer := make([]byte, 16<<10); ; {
		n, errRead := from.Read(buffer)
		p.passing.RLock()
		_, errWrite := to.Write(buffer[:n])
		p.passing.RUnlock()
		if errRead != nil || errWrite != nil {
			return
		}
	}
}
