// Package releases tests that what earlier releases stored still opens.
//
// testdata has a data directory of each release, written by that release's own binary, and a
// manifest of its streams. Those from release 0.4 on are of nova serve, the others are of nova dev.
// Releases from 0.5 on also wrote a cluster on PostgreSQL, and from 0.6 on one without a bucket. That of
// release 0.7 has a backup copy, and an incident file, for which the release ran with one bug.
// Release 0.8 also left a deleted stream that only the hold of an unfinished recovery keeps.
// The directories of release 0.13 have Pebble as their metastore, and a worker's file of positions.
// A record is what record.Run of its release returns for the seed in its header.
//
// The tests open each directory, read, append, drain and verify. They restore its metastore from its
// backups, and judge its journal and the records.
//
// Tests build old binaries from the git history. Here release 0.1 uses its migrated directory. In scenarios/soak,
// a loaded fleet of the last release is upgraded in each push. make soak rolls one of each release from 0.2 on
// forward, back and forward.
//
// For a new release, name its commit in internal/testkit/novabin, add it to servedReleases, add the
// one before it to TestRollingUpgrade, and run:
//
//	go test ./cmd/internal/releases -run TestWriteFixtures/COMMIT -write-fixtures
package releases
