package fleet

import (
	"crypto/x509"
	"encoding/pem"
	"fmt"
	"net"
	"net/http/httptest"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"time"

	"nova/internal/child"
)

// Balancer is HAProxy or nginx with its configuration from deploy/proxies.
type Balancer struct {
	Plain *Process // has only a URL, for Client: HTTP/1.1 without TLS
	URL   string   // for clients of HTTP/1.1 and HTTP/2
	CA    string   // the file of its certificate; "": it has no TLS
}

// HAProxy starts HAProxy before three servers.
func (f *Fleet) HAProxy(servers []*Process) *Balancer {
	return f.startHAProxy(f.exampleConfig("haproxy.cfg", servers))
}

// HAProxyForOne starts HAProxy before a single server.
func (f *Fleet) HAProxyForOne(server *Process) *Balancer {
	return f.startHAProxy(f.exampleConfig("haproxy-one-server.cfg", []*Process{server}))
}

func (f *Fleet) startHAProxy(config string) *Balancer {
	address := f.freeAddress()
	config = strings.Replace(config, "bind :7070", "bind "+address, 1)
	f.startBalancer(address, "haproxy", "-db", "-f", f.writeFile("haproxy.cfg", []byte(config)))
	return &Balancer{Plain: &Process{URL: "http://" + address}, URL: "http://" + address}
}

// writeCertificate writes nova.crt and nova.key for 127.0.0.1. The certificate is its own authority.
func (f *Fleet) writeCertificate() (cert, key string) {
	donor := httptest.NewTLSServer(nil)
	donor.Close()
	der, err := x509.MarshalPKCS8PrivateKey(donor.TLS.Certificates[0].PrivateKey)
	must(f.tb, err)
	cert = f.writeFile("nova.crt", pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: donor.Certificate().Raw}))
	return cert, f.writeFile("nova.key", pem.EncodeToMemory(&pem.Block{Type: "PRIVATE KEY", Bytes: der}))
}

// Nginx starts nginx before up to three servers.
func (f *Fleet) Nginx(servers []*Process) *Balancer {
	cert, _ := f.writeCertificate()
	plain, secure := f.freeAddress(), f.freeAddress()
	config := f.nginxPreamble()
	config += strings.NewReplacer("listen 443", "listen "+plain+"; listen "+secure, "/etc/nginx", f.dir).Replace(f.exampleConfig("nginx.conf", servers))
	f.startBalancer(secure, f.findNginx(), "-e", "stderr", "-c", f.writeFile("nginx.conf", []byte(config+"}\n")))
	return &Balancer{Plain: &Process{URL: "http://" + plain}, URL: "https://" + secure, CA: cert}
}

// nginxPreamble keeps nginx in the foreground and its files in the fleet's folder. It leaves the block http open.
func (f *Fleet) nginxPreamble() string {
	config := fmt.Sprintf("user root root; daemon off; master_process off; pid %s/nginx.pid; events { worker_connections 4096; }\nhttp { access_log off;\n", f.dir)
	for _, kind := range []string{"client_body", "proxy", "fastcgi", "uwsgi", "scgi"} {
		config += fmt.Sprintf("%s_temp_path %s;\n", kind, filepath.Join(f.dir, kind))
	}
	return config
}

// findNginx prefers the nginx of .ci/emulators, and refuses one that holds back the headers of an idle session.
func (f *Fleet) findNginx() string {
	cache, err := os.UserCacheDir()
	must(f.tb, err)
	program, err := exec.LookPath(filepath.Join(cache, "nova/nginx/env/bin/nginx"))
	if err != nil {
		program = "nginx"
	}
	var minor int
	said, _ := exec.Command(program, "-v").CombinedOutput() // A failure says no version.
	if _, err := fmt.Sscanf(string(said), "nginx version: nginx/1.%d", &minor); err != nil || minor < 23 {
		f.tb.Fatalf("nginx 1.23 or later is needed, which .ci/emulators installs; nginx -v says %q", said)
	}
	return program
}

// exampleConfig returns a file of deploy/proxies, with the addresses of the servers. The test's package lies
// directly below scenarios.
func (f *Fleet) exampleConfig(name string, servers []*Process) string {
	text, err := os.ReadFile(filepath.Join("../../deploy/proxies", name))
	must(f.tb, err)
	config := string(text)
	for i, s := range servers {
		config = strings.Replace(config, fmt.Sprintf("10.0.0.%d:7070", i+1), strings.TrimPrefix(s.URL, "http://"), 1)
	}
	config = regexp.MustCompile(`(?m)^ *server .*10\.0\.0\.\d:7070.*\n`).ReplaceAllString(config, "")
	if strings.Contains(config, "10.0.0.") {
		f.tb.Fatalf("the configuration has an address that is not one of the test's servers:\n%s", config)
	}
	return config
}

func (f *Fleet) writeFile(name string, content []byte) (path string) {
	path = filepath.Join(f.dir, name)
	must(f.tb, os.WriteFile(path, content, 0o600))
	return path
}

func (f *Fleet) startBalancer(address, program string, args ...string) {
	cmd, log := exec.Command(program, args...), &strings.Builder{}
	cmd.Stdout, cmd.Stderr = log, log
	started, err := child.Start(cmd)
	if err != nil {
		f.tb.Fatalf("install Debian's package %s: %v", program, err)
	}
	f.tb.Cleanup(func() {
		if started.Kill(); f.tb.Failed() {
			f.tb.Logf("the log of %s ends:\n%s", program, log.String()[max(0, log.Len()-4096):])
		}
	})
	for {
		if conn, err := net.Dial("tcp", address); err == nil {
			must(f.tb, conn.Close())
			return
		}
		select {
		case <-started.Done():
			f.tb.Fatalf("%s has ended", program)
		case <-time.After(50 * time.Millisecond):
		}
	}
}
