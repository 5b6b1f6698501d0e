package cluster_test

import (
	"net/http"
	"testing"
	"testing/synctest"

	"nova/internal/shipped"
	"nova/internal/testkit/clustertest"
	"nova/prod/cluster"
)

// Spec C40, G12.
func TestAStoreWithoutConditionsIsRefusedAtTheStart(t *testing.T) {
	for _, ignores := range []bool{true, false} {
		synctest.Test(t, func(t *testing.T) {
			_, stores := clustertest.On(t, shipped.Dials())
			stores.AllowDamage() // The probe overwrites its object.
			config := clustertest.Config(t, stores)
			config.Unprobed = false
			config.S3.URL, _ = stores.Serve(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
				if !ignores && r.Method == http.MethodPut && r.Header.Get("If-None-Match") != "" {
					http.Error(w, "<Error><Code>NotImplemented</Code></Error>", http.StatusNotImplemented)
					return
				}
				r.Header.Del("If-None-Match")
				stores.S3Handler.ServeHTTP(w, r)
			}))
			c, err := cluster.Open(t.Context(), config)
			if err == nil {
				c.Close()
			}
			clustertest.WantRefusal(t, err, "create-once on put")
		})
	}
}
