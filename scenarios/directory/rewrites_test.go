package directory

import (
	"bytes"
	"io/fs"
	"path/filepath"
	"strings"
	"testing"

	"nova/internal/testkit/bodies"
	"nova/internal/testkit/tier"
	"nova/prod/client"
	"nova/prod/s2"
)

// The server has its defaults, but rewrites at once. Its undo window keeps every object that it has written.
func TestManyRewritesOfOneStream(t *testing.T) {
	tier.Soak(t)
	const rewrites, recordBytes, mostCopies = 120, 60_000, 12
	r := newRig(t)
	server := r.start(r.server("data", "--denorm-age-cap", "100ms", "--denorm-linger", "100ms", "--undo-window", "1h"))
	stream := r.client(server).Stream(client.DefaultBasin, "log")
	must(t, stream.Create(t.Context(), s2.StreamConfig{}))
	body := func(n int) []byte { return bodies.Numbered(uint64(n), recordBytes) }
	for n := range rewrites {
		_, err := stream.Append(t.Context(), client.Batch{Records: []client.Record{client.Bytes(body(n))}})
		must(t, err)
		await(t, "the record is rewritten", func() bool { return server.Metric("nova_auditor_settle_spans_total") > float64(n) })
	}
	read := 0
	for record, err := range stream.Read(t.Context()) {
		must(t, err)
		if !bytes.Equal(record.Body, body(read)) {
			t.Fatalf("record %d has other bytes", read)
		}
		read++
	}
	r.verify("data")
	server.Stop()

	objects, written := settledObjects(t, r.path("data/objects"))
	copies := float64(written) / (rewrites * recordBytes)
	t.Logf("%d records are read; %d objects have %.1f times their bytes", read, objects, copies)
	if read != rewrites || objects < rewrites || copies > mostCopies {
		t.Errorf("want %d records, as many objects, and at most %d times their bytes", rewrites, mostCopies)
	}
}

func settledObjects(t *testing.T, dir string) (n int, size int64) {
	must(t, filepath.WalkDir(dir, func(path string, e fs.DirEntry, err error) error {
		if err != nil || e.IsDir() || !strings.Contains(strings.TrimPrefix(path, dir), "/data/") {
			return err
		}
		info, err := e.Info()
		if err == nil {
			n, size = n+1, size+info.Size()
		}
		return err
	}))
	return n, size
}
