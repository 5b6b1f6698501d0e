package fleet

import (
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
)

// PlainProxies are the programs that PlainProxy can start.
var PlainProxies = []string{"traefik", "caddy", "nginx", "haproxy"}

// PlainProxy starts an HTTP proxy before a server, with the least configuration that keeps it on loopback, and returns
// its URL. HAProxy also gets some options. It skips the test if the program is neither on PATH nor installed by .ci/emulators.
func (f *Fleet) PlainProxy(program string, server *Process, options ...string) string {
	if program == "traefik" {
		return f.Traefik(server).Plain.URL
	}
	f.requireProxy(program)
	address, upstream := f.freeAddress(), strings.TrimPrefix(server.URL, "http://")
	file := func(name, layout string, args ...any) string {
		return f.writeFile(name, fmt.Appendf(nil, layout, args...))
	}
	var args []string
	switch program {
	case "caddy":
		f.tb.Setenv("XDG_DATA_HOME", f.dir)
		args = []string{"run", "--config", file("Caddyfile", "{\n admin off\n auto_https off\n persist_config off\n}\n"+
			"http://%s {\n bind 127.0.0.1\n reverse_proxy %s\n}\n", address, upstream)}
	case "nginx":
		args = []string{"-e", "stderr", "-c", file("nginx.conf", "%sserver { listen %s; location / { proxy_pass %s; } } }\n", f.nginxPreamble(), address, server.URL)}
	case "haproxy":
		args = []string{"-db", "-f", file("haproxy.cfg", "listen nova\n bind %s\n mode http\n server nova %s\n %s\n", address, upstream, strings.Join(options, "\n "))}
	}
	f.startBalancer(address, program, args...)
	return "http://" + address
}

// Traefik starts Traefik before a server, with one port for plain HTTP and one for TLS, and otherwise its defaults.
func (f *Fleet) Traefik(server *Process) *Balancer {
	f.requireProxy("traefik")
	plain, secure := f.freeAddress(), f.freeAddress()
	cert, key := f.writeCertificate()
	routes := f.writeFile("routes.yml", fmt.Appendf(nil, "http:\n  routers:\n"+
		"    plain: {rule: 'PathPrefix(`/`)', service: nova}\n    secure: {rule: 'PathPrefix(`/`)', service: nova, tls: {}}\n"+
		"  services: {nova: {loadBalancer: {servers: [{url: '%s'}]}}}\n"+
		"tls: {stores: {default: {defaultCertificate: {certFile: '%s', keyFile: '%s'}}}}\n", server.URL, cert, key))
	config := f.writeFile("traefik.yml", fmt.Appendf(nil, "global: {checkNewVersion: false, sendAnonymousUsage: false}\n"+
		"entryPoints: {plain: {address: '%s'}, secure: {address: '%s'}}\nproviders: {file: {filename: '%s'}}\n", plain, secure, routes))
	f.startBalancer(plain, "traefik", "--configFile="+config)
	return &Balancer{Plain: &Process{URL: "http://" + plain}, URL: "https://" + secure, CA: cert}
}

func (f *Fleet) requireProxy(program string) {
	cache, err := os.UserCacheDir()
	must(f.tb, err)
	f.tb.Setenv("PATH", os.Getenv("PATH")+":"+filepath.Join(cache, "nova/proxies/env/bin"))
	if _, err := exec.LookPath(program); err != nil {
		f.tb.Skipf("%s is not on PATH: .ci/emulators proxies installs Traefik and Caddy, and Debian has the others", program)
	}
}
