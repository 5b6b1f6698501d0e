// Package releases tests that what earlier releases stored still opens.
//
// testdata has data directories, each written by a release's own binary, with a manifest of its streams. There is one
// for each format, and one for each change within format 3:
//
//	22a9a43, 1876dfd, 296b210   formats 0, 1 and 2, of nova dev; the second release has also run on the first's directory
//	4f3d9da3                    a log without terms, and a replay file without options
//	880c36be                    PostgreSQL without a mark of its place
//	fcddb264                    a backup copy, and an incident file, for which the release ran with one bug
//	25f18df4                    transactions that only etcd's log has, and a deleted stream that only a hold keeps
//	95cb9b7d                    the last directory with etcd
//	5fd3d2ac                    Pebble, PostgreSQL, and a worker's file of positions
//
// A record is what record.Run of its release returns for the seed in its header.
//
// The tests open each directory, read, append, drain and verify. They restore its metastore from its
// backups, and judge its journal and the records.
//
// If a release stores something new, name its commit in internal/testkit/novabin, add it to servedReleases and
// ofFormat3, and run this, which builds the release from the git history:
//
//	go test ./cmd/internal/releases -run TestWriteFixtures/COMMIT -write-fixtures
package releases
