package directory

import (
	"testing"

	"nova/internal/testkit/tier"
	"nova/prod/client"
	"nova/prod/s2"
)

func TestATokenFromAServerWithoutTokensDiesWithTheFlag(t *testing.T) {
	tier.Processes(t)
	r := newRig(t)
	server := r.start(r.server("data"))
	scope := s2.Scope{Basins: &s2.ResourceSet{Prefix: new("")}, Ops: []s2.Op{s2.OpGetBasinConfig}}
	token, err := r.client(server).IssueToken(t.Context(), s2.TokenInfo{ID: "anybody", Scope: scope})
	must(t, err)
	use := func(url string) error {
		c, err := client.New(url, client.Token(token))
		must(t, err)
		_, err = c.BasinConfig(t.Context(), client.DefaultBasin)
		return err
	}
	must(t, use(server.URL))
	server.Stop()

	r.run(true, "", "token", "admin", "--file", r.path("tokens"), "--basin", "*", "--may", "manage")
	if err := use(r.start(r.server("data", "--tokens", r.path("tokens"))).URL); !s2.HasCode(err, s2.CodeAuthn) {
		t.Errorf("with --tokens: %v", err)
	}
}
