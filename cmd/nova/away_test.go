package main

import (
	"net/http"
	"net/http/httptest"
	"strings"
	"sync/atomic"
	"testing"

	"nova/internal/testkit/tier"
)

// Spec H3: `nova node ls`, `parked ls`, `lost ls`, `deletions`, `why`, `pause` and `resume` do not
// wait for a store that does not answer
func TestListingsDoNotWaitForAStore(t *testing.T) {
	tier.Long(t)
	t.Parallel()
	_, at := daemonOf(t, []string{"dev", "--data", t.TempDir(), "--listen", "127.0.0.1:0"}, `--etcd (\S+)`)
	awaitCondition(t, "the star is registered", func() bool {
		_, out, _ := nova(t, "", "node", "ls", "--local-dials", "--etcd", at[0])
		return strings.Contains(out, "dev-standard")
	})
	var asked atomic.Bool
	silent := httptest.NewServer(http.HandlerFunc(func(_ http.ResponseWriter, r *http.Request) {
		asked.Store(true)
		<-r.Context().Done()
	}))
	defer silent.Close()
	for _, list := range []string{"node ls", "parked ls", "lost ls", "deletions", "why dev-standard", "pause gc --for 1m --reason drill", "resume gc"} {
		c := command(t, append(strings.Fields(list), "--local-dials", "--etcd", at[0], "--s3", silent.URL)...)
		if out, err := c.CombinedOutput(); err != nil || asked.Swap(false) {
			t.Errorf("nova %s has failed, or has asked the store: %v\n%s", list, err, out)
		}
	}
}
