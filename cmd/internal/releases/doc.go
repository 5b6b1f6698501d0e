// Package releases tests that what earlier releases stored and offered still works.
//
// testdata has a data directory of each release, written by that release's own binary, and a
// manifest of its streams. Those from release 0.4 on are of nova serve, the others are of nova dev.
// A record is what record.Run of its release returns for the seed in its header.
//
// Tests that run old binaries build them from the git history:
//
//	go test ./cmd/internal/releases -history
//	go test ./cmd/internal/releases -run TestWriteFixtures/COMMIT -write-fixtures
//
// These check compatibility. All but the first two need the git history, and CI runs all but the last.
//
//   - make test-all: opens a directory written by each release (cmd/internal/releases/testdata), reads,
//     appends, drains and verifies; restores etcd from the backups of releases 0.3 to 0.6; judges the
//     releases' journals, and simulator's records of 0.4 to 0.6, whose directories have an encrypted stream.
//     Release 0.6 also wrote a directory without a bucket.
//   - make postgres: opens and restores the clusters that releases 0.5 and 0.6 kept in PostgreSQL.
//   - make compat: compares the Go API, flags, routes and metrics with releases 0.2 to 0.6; runs
//     the binary of release 0.1 against its migrated directory.
//   - scenarios/install.sh: runs nova dev and nova demo from make install and from an archive, and the
//     archive's nova-server serve with S2's client for TypeScript.
//   - make soak: rolls a loaded fleet of each release from 0.2 on forward, back and forward, and
//     switches it; kills the migration before each of its writes.
package releases
