package embeddedtest

import (
	"bytes"
	"encoding/xml"
	"io"
	"net/http"
	"net/http/httptest"
	"net/http/httputil"
	"net/url"
	"path"
	"sync"
	"testing"

	"nova/prod/embedded"
)

// StartBlockingMarkers starts a gateway with one versioned bucket, which answers 412 to a conditional create over a
// delete marker, as release 1.8 of the Versity gateway does.
func StartBlockingMarkers(t *testing.T, bucket string) embedded.Endpoint {
	t.Helper()
	server, err := embedded.StartVersityProcess(t.Context(), embedded.ProcessConfig{Buckets: []string{bucket}, Versioned: true})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() {
		if err := server.Stop(); err != nil {
			t.Error(err)
		}
	})
	to, err := url.Parse(server.S3.URL)
	if err != nil {
		t.Fatal(err)
	}
	gateway := &httputil.ReverseProxy{Rewrite: func(r *httputil.ProxyRequest) { r.SetURL(to); r.Out.Host = r.In.Host }}
	front := httptest.NewServer(&blockingMarkers{gateway: gateway})
	t.Cleanup(front.Close)
	endpoint := server.S3
	endpoint.URL = front.URL
	return endpoint
}

type blockingMarkers struct {
	gateway http.Handler
	deleted sync.Map // the paths of deleted objects
}

func (b *blockingMarkers) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	_, isDeleted := b.deleted.Load(r.URL.Path)
	isOfUpload := r.URL.Query().Has("uploadId")
	switch {
	case isDeleted && r.Header.Get("If-None-Match") != "":
		_, _ = io.Copy(io.Discard, r.Body) // If this fails, the client has gone.
		http.Error(w, "<Error><Code>PreconditionFailed</Code></Error>", http.StatusPreconditionFailed)
		return
	case r.Method == http.MethodPut && !isOfUpload, r.Method == http.MethodPost && isOfUpload:
		b.deleted.Delete(r.URL.Path)
	case r.Method == http.MethodDelete && !isOfUpload:
		b.deleted.Store(r.URL.Path, true)
	case r.Method == http.MethodPost && r.URL.Query().Has("delete"):
		var body bytes.Buffer
		var request struct {
			Keys []string `xml:"Object>Key"`
		}
		if err := xml.NewDecoder(io.TeeReader(r.Body, &body)).Decode(&request); err != nil {
			http.Error(w, err.Error(), http.StatusBadRequest)
			return
		}
		r.Body = io.NopCloser(io.MultiReader(&body, r.Body))
		for _, key := range request.Keys {
			b.deleted.Store(path.Join(r.URL.Path, key), true)
		}
	}
	b.gateway.ServeHTTP(w, r)
}
