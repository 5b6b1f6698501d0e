package daemon

import (
	"net/http"
	"strings"
	"testing"
	"testing/synctest"

	"nova/core"
	"nova/internal/remedy"
	"nova/internal/shipped"
)

// A manifest has the names of the buckets, and not --express-directory.
func TestADirectoryBucketIsKnownByItsName(t *testing.T) {
	c := Config{Buckets: [core.Classes][]string{core.Standard: {"a"}, core.Express: {"b--use1-az4--x-s3", "c"}}}
	for store, want := range map[core.Store]bool{"a": false, "b--use1-az4--x-s3": true, "c": false} {
		if got := c.Bucket(store).Express; got != want {
			t.Errorf("%s is a directory bucket: %v", store, got)
		}
	}
}

func TestOnlyAnAbsentBucketIsCalledLost(t *testing.T) {
	synctest.Test(t, testOnlyAnAbsentBucketIsCalledLost)
}

func testOnlyAnAbsentBucketIsCalledLost(t *testing.T) {
	_, stores := clusterOn(t, shipped.Dials())
	for code, status := range map[string]int{"NoSuchBucket": http.StatusNotFound, "AccessDenied": http.StatusForbidden} {
		url, _ := stores.Serve(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
			if !strings.HasPrefix(r.URL.Path, "/nova-express") {
				stores.S3Handler.ServeHTTP(w, r)
				return
			}
			http.Error(w, "<Error><Code>"+code+"</Code></Error>", status)
		}))
		config := configOf(t, stores)
		config.Meta, config.S3.URL = emptyMetastore(t), url
		_, err := Restore(t.Context(), config, RestoreOptions{})
		if err == nil || !strings.Contains(err.Error(), "nova-express") || strings.Contains(remedy.Fleet.Error(err).Error(), "--lost-bucket") != (code == "NoSuchBucket") {
			t.Errorf("%s: %v", code, err)
		}
	}
}
