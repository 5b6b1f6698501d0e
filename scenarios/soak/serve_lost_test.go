package soak

import (
	"os"
	"path/filepath"
	"testing"
	"time"

	"nova/internal/testkit/tier"
)

func TestServeRestoresWithoutALostBucket(t *testing.T) {
	tier.Soak(t)
	s := newServed(t, localDials)
	s.server = s.with("--standard-bucket=served,empty")
	s.must(s.server.Start(s.nova))
	load := s.load()
	s.server.Kill()
	s.must(os.RemoveAll(s.dir))
	s.must(os.RemoveAll(filepath.Join(s.BucketsDir(), "empty")))
	s.refused("goes into --lost-bucket, and out of the other flags", "--restore")
	s.server = s.with("--restore", "--lost-bucket=empty")
	s.must(s.server.Start(s.nova))
	s.operate("", "bucket", "retire", "empty", "--yes")
	load.ReadFrom(s.Client(time.Minute, s.server))
	s.must(load.ReadBack(4))
}
