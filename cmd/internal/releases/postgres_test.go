package releases

import (
	"errors"
	"io/fs"
	"os"
	"path/filepath"
	"regexp"
	"testing"

	"nova/internal/novabin"
	"nova/internal/pgtest"
)

// onPostgres is the fixture of `nova serve --postgres`. It has the database as a dump, because
// PostgreSQL's own files open only with the version that wrote them.
const onPostgres, dumpFile = release4 + "-postgres", "postgres.sql"

func TestPostgresOfARelease(t *testing.T) {
	if os.Getenv("NOVA_TEST_POSTGRES") == "" {
		t.Skip("needs PostgreSQL: run make postgres, or set NOVA_TEST_POSTGRES=1")
	}
	nova := novabin.Current(t)
	t.Run("opens", func(t *testing.T) { t.Parallel(); testFixture(t, nova, onPostgres) })
	t.Run("restores", func(t *testing.T) { t.Parallel(); testRestore(t, nova, onPostgres) })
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
