package clientcmd

import (
	"slices"
	"strings"
	"testing"

	"github.com/spf13/cobra"

	"nova/cmd/internal/cmdio"
)

// Making a client connects to nothing.
func TestNoSecretGoesToABareAddressBeyondLoopback(t *testing.T) {
	const key = "AAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAA="
	const token, ofSource, ofTarget = "NOVA_TOKEN", SourceTokenVariable, TargetTokenVariable
	const near = "127.0.0.1:7070"
	copyWith := func(o *copyCommand) error { return o.connect() }
	for name, c := range map[string]struct {
		secrets []string // the variables that the address would get
		connect func(address string) error
	}{
		"a command": {[]string{token}, func(address string) error {
			_, err := (&Remote{Server: address}).Client()
			return err
		}},
		"a command with a key": {[]string{token, KeyVariable}, func(address string) error {
			var s streamCommand
			s.Server = address
			_, err := s.keyedClient(&cmdio.Call{Command: new(cobra.Command)})
			return err
		}},
		"a copy from --server": {[]string{token, ofSource, KeyVariable}, func(address string) error {
			return copyWith(&copyCommand{remote: Remote{Server: address}, target: copyEnd{url: "localhost:1"}})
		}},
		"a copy to --target": {[]string{ofTarget, KeyVariable}, func(address string) error {
			return copyWith(&copyCommand{remote: Remote{Server: near}, target: copyEnd{url: address}})
		}},
		"a copy from --source-basins": {[]string{ofSource, KeyVariable}, func(address string) error {
			return copyWith(&copyCommand{remote: Remote{Server: near}, source: copyEnd{"localhost:1", address}})
		}},
	} {
		for _, secret := range []string{"NOVA_NONE", token, ofSource, ofTarget, KeyVariable} {
			t.Run(name+" with "+secret, func(t *testing.T) {
				for _, variable := range []string{token, ofSource, ofTarget, KeyVariable} {
					t.Setenv(variable, "")
				}
				t.Setenv(secret, key)
				for address, exposes := range map[string]bool{
					"nova.test:7070": true, "192.0.2.1:7070": true, "nova.test": true, "localhost:7070,nova.test:7070": true,
					"https://nova.test": false, "http://nova.test:7070": false,
					"7070": false, ":7070": false, "localhost:7070": false, "127.0.0.2:7070": false, "[::1]:7070": false, "0.0.0.0:7070": false,
				} {
					refused := exposes && slices.Contains(c.secrets, secret)
					if err := c.connect(address); (err != nil) != refused || (refused && !strings.Contains(err.Error(), "https://")) {
						t.Errorf("%s: %v, want refused: %t", address, err, refused)
					}
				}
			})
		}
	}
}
