package directory

import (
	"strings"
	"testing"

	"nova/internal/testkit/tier"
)

func TestARestartKeepsTheRecordOfDeletions(t *testing.T) {
	tier.Processes(t)
	r := newRig(t)
	server, data := r.start(r.server("data", "--local-dials")), r.path("data")
	r.fillStream(server, "erased", texts(3)...)
	r.run(true, "deleted", "stream", "delete", "erased", "--server", server.URL)
	await(t, "nova why says gone", func() bool {
		out, _ := r.Run(r.nova, "why", "erased", "--data", data, "--json")
		return strings.Contains(out, `"gone`)
	})
	for _, end := range []func(){server.Stop, server.Kill} {
		end()
		r.start(server)
		r.run(true, `"gone`, "why", "erased", "--data", data, "--json")
		r.run(true, "nova-default/erased", "deletions", "--since", "1d", "--names", "--data", data)
	}
}
