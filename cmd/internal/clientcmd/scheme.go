package clientcmd

import (
	"fmt"
	"net/url"
	"strings"

	"nova/internal/human"
)

// requireScheme checks the addresses of a flag before they get a token or a key. An address without a scheme
// means plain HTTP, which the user must ask for if it leads to another machine.
func requireScheme(flag, addresses string) error {
	for _, address := range human.Addresses(addresses) {
		if strings.Contains(address, "://") {
			continue
		}
		address = address[strings.LastIndexByte(address, '@')+1:] // A password may precede it.
		hostAndPort, _, _ := strings.Cut(address, "/")
		if host := (&url.URL{Host: hostAndPort}).Hostname(); host != "" && !human.ReachesThisMachine(host) {
			return fmt.Errorf("%s %s would get your token or key in plain text: write https://%[2]s, "+
				"or http://%[2]s if nobody else can read this network", flag, address)
		}
	}
	return nil
}

// token returns the access token for --server.
func (r *Remote) token() (string, error) {
	token := AccessToken()
	if token == "" {
		return "", nil
	}
	return token, requireScheme("--server", r.Server)
}
