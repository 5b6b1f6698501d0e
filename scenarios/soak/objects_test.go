//go:build unix

package soak

import (
	"os"
	"path/filepath"
	"testing"
	"time"

	"nova/internal/testkit/tier"
)

func flipFirstBit(file string) error {
	body, err := os.ReadFile(file)
	if err != nil {
		return err
	}
	body[0] ^= 1
	return os.WriteFile(file, body, 0o600)
}

func TestServeBeginsNoClusterBesideOneThatLostItsObject(t *testing.T) {
	tier.Idle(t)
	s := newServed(t, localDials)
	s.must(s.server.Start(s.nova))
	b := &twoBuckets{disaster: disaster{Fleet: s.Fleet, t: t, nova: s.nova}, star: s.server, c: s.Client(time.Minute, s.server)}
	b.add("s", 0, 3)
	s.server.Stop()
	s.must(os.RemoveAll(s.dir))
	objects, err := filepath.Glob(filepath.Join(s.BucketsDir(), "served", "*", "nova", "cluster"))
	s.must(err)
	repair := []string{"bucket", "repair-identity", "served", "--from-backup"}
	for _, harm := range []func(string) error{os.Remove, flipFirstBit} {
		s.must(harm(objects[0]))
		s.refused(" is empty, but ")
		s.refused(" served, with --from-backup", "--restore")
		s.run(true, "again", repair...)
	}
	s.run(true, "nothing was changed", repair...)
	b.star = s.with("--restore")
	s.must(b.star.Start(s.nova))
	b.reads("s", 0, 3, "")

	s.run(false, "does not use bucket empty", "bucket", "repair-identity", "empty")
	s.must(os.RemoveAll(filepath.Dir(s.Objects("nova")[0]))) // The fleet's own bucket is now like a volume that is not mounted.
	s.run(false, "holds nothing of", "bucket", "repair-identity", homeBucket)
}
