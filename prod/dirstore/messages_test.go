package dirstore

import (
	"errors"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"nova/core/format"
	"nova/prod/s3store"
)

func TestErrorsSpeakOfADirectory(t *testing.T) {
	o, cluster := unsynced(t), format.Cluster{ID: s3store.NewID(), Name: "test"}
	e, err := s3store.Connect(s3store.Config{Backend: o.Store})
	must(t, err)
	defer e.Close()
	s, err := e.Store(Name, s3store.Bucket{Name: Name})
	must(t, err)
	check := func(what string, definite bool) {
		t.Helper()
		err := s.BelongsTo(t.Context(), cluster)
		if errors.As(err, new(*s3store.WrongStore)) != definite || !strings.Contains(err.Error(), "directory "+o.dir) ||
			regexp.MustCompile(`S3|bucket local|status \d|NoSuchKey|no answer`).MatchString(err.Error()) {
			t.Errorf("%s: %v", what, err)
		}
	}
	check("a missing object", true)
	must(t, s.WriteCluster(t.Context(), cluster))
	must(t, os.WriteFile(filepath.Join(o.root, cluster.ID, "nova", "cluster"), []byte("damaged"), 0o600))
	check("a damaged object", true)
	o.failed.Store(new(errors.New("a sync has failed")))
	check("a failed disk", false)
}
