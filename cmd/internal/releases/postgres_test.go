package releases

import (
	"errors"
	"io/fs"
	"os"
	"path/filepath"
	"regexp"
	"testing"

	"nova/internal/testkit/novabin"
	"nova/internal/testkit/pgtest"
	"nova/internal/testkit/tier"
)

// onPostgres ends the name of a fixture of `nova serve --postgres`. It has the database as a dump,
// because PostgreSQL's own files open only with the version that wrote them.
const onPostgres, dumpFile = "-postgres", "postgres.sql"

func TestPostgresOfARelease(t *testing.T) {
	tier.Tools(t)
	nova := novabin.Current(t)
	for _, release := range postgresReleases {
		t.Run("opens "+release, func(t *testing.T) { t.Parallel(); testFixture(t, nova, release+onPostgres) })
		t.Run("opens with --restore "+release, func(t *testing.T) { // as the shipped manifests do
			t.Parallel()
			testFixture(t, nova, release+onPostgres, "--restore")
		})
		t.Run("restores "+release, func(t *testing.T) { t.Parallel(); testRestore(t, nova, release+onPostgres) })
	}
}

// startPostgres starts a database with a directory's dump, or an empty one if there is none.
func startPostgres(t *testing.T, dir string) *pgtest.Server {
	db := pgtest.Start(t)
	if dump, err := os.ReadFile(filepath.Join(dir, dumpFile)); !errors.Is(err, fs.ErrNotExist) {
		must(t, err)
		db.Load(dump)
	}
	return db
}

// recentCommands are the lines of a dump that older versions of PostgreSQL refuse.
var recentCommands = regexp.MustCompile(`(?m)^(\\(un)?restrict|SET transaction_timeout) .*\n`)

func writeDump(t *testing.T, db *pgtest.Server, dir string) {
	must(t, os.WriteFile(filepath.Join(dir, dumpFile), recentCommands.ReplaceAll(db.Dump(), nil), 0o600))
}
