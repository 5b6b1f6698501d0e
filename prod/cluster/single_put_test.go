package cluster

import (
	"errors"
	"log/slog"
	"net/http"
	"testing"
	"testing/synctest"

	"nova/internal/shipped"
	"nova/internal/testkit/memstores"
	"nova/prod/store"
)

// Spec R9, G12.
func TestAStoreWithoutMultipartUploadsNeedsNoFlag(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		stores := memstores.Start(t, shipped.Dials())
		config := Config{Meta: stores.Meta, S3: stores.S3, Buckets: stores.Buckets, Dials: stores.Dials, Log: slog.New(slog.DiscardHandler)}
		config.S3.URL, _ = stores.Serve(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
			if r.URL.Query().Has("uploads") {
				w.WriteHeader(http.StatusNotImplemented)
			} else {
				stores.S3Handler.ServeHTTP(w, r)
			}
		}))
		if _, err := Init(t.Context(), config, InitOptions{Name: "test"}); err != nil {
			t.Fatal(err)
		}
		c, err := Open(t.Context(), config)
		if err != nil {
			t.Fatal(err)
		}
		if c.Close(); c.Dials.PartCount != 1 {
			t.Errorf("an object may have %d parts", c.Dials.PartCount)
		}
		config.Dials.OutputCap = 2 << 30
		if _, err := Open(t.Context(), config); !errors.Is(err, store.ErrUploads) {
			t.Errorf("objects that are too large for one request: %v", err)
		}
	})
}
