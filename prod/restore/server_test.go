package restore

import (
	"net/http"
	"strings"
	"testing"
	"testing/synctest"

	"nova/core"
	"nova/core/format"
	"nova/internal/remedy"
	"nova/internal/shipped"
	"nova/internal/testkit/clustertest"
	"nova/prod/cluster"
)

// The cluster has the standard buckets a, b and c, and has lost its home a. So b becomes the home.
func TestAServerNamesTheSuccessorOfALostHomeFirst(t *testing.T) {
	for _, c := range []struct {
		name    string
		home    core.Store // in the newest backup
		given   []string
		refusal string
	}{
		{"the successor is first", "a", []string{"b", "c"}, ""},
		{"the lost home is first", "a", []string{"a", "b", "c"}, "--lost-bucket names a"},
		{"another is first", "a", []string{"c", "b"}, "makes bucket b the primary bucket"},
		{"the successor is first at a second attempt", "b", []string{"b", "c"}, ""},
		{"the lost home is first at a second attempt", "b", []string{"a", "b", "c"}, "--lost-bucket names a"},
		{"another is first at a second attempt", "b", []string{"c", "b"}, "keeps its compacted objects in bucket b"},
	} {
		t.Run(c.name, func(t *testing.T) {
			config := cluster.Config{Dials: cluster.Brisk()}
			config.Buckets[core.Standard] = c.given
			r := Restored{membership: format.Membership{Stores: []core.Store{"a", "b", "c"}, Agreement: format.AgreementOf(&config.Dials)}.WithHome(c.home)}
			r.Buckets[core.Standard] = []string{"b", "c"}
			var o Options
			o.Lost = []core.Store{"a"}
			err := r.checkForServer(&config, &o)
			if (err == nil) != (c.refusal == "") || (err != nil && !strings.Contains(err.Error(), c.refusal)) {
				t.Errorf("got %v, want the refusal %q", err, c.refusal)
			}
		})
	}
}

func TestOnlyAnAbsentBucketIsCalledLost(t *testing.T) {
	synctest.Test(t, testOnlyAnAbsentBucketIsCalledLost)
}

func testOnlyAnAbsentBucketIsCalledLost(t *testing.T) {
	_, stores := clustertest.On(t, shipped.Dials())
	for code, status := range map[string]int{"NoSuchBucket": http.StatusNotFound, "AccessDenied": http.StatusForbidden} {
		url, _ := stores.Serve(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
			if !strings.HasPrefix(r.URL.Path, "/nova-express") {
				stores.S3Handler.ServeHTTP(w, r)
				return
			}
			http.Error(w, "<Error><Code>"+code+"</Code></Error>", status)
		}))
		config := clustertest.Config(t, stores)
		config.Meta, config.S3.URL = clustertest.EmptyMetastore(t), url
		_, err := Restore(t.Context(), config, Options{})
		if err == nil || !strings.Contains(err.Error(), "nova-express") || strings.Contains(remedy.Fleet.Error(err).Error(), "--lost-bucket") != (code == "NoSuchBucket") {
			t.Errorf("%s: %v", code, err)
		}
	}
}
