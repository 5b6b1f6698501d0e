// Package releases tests that what earlier releases stored and offered still works.
//
// testdata has a data directory of each release, written by that release's own binary, and a
// manifest of its streams. That of release 0.4 is of nova serve, the others are of nova dev. The
// record is what record.Run of release 0.4 returns for the seed in its header.
//
// Tests that run old binaries build them from the git history:
//
//	go test ./cmd/internal/releases -history
//	go test ./cmd/internal/releases -run TestWriteFixtures/COMMIT -write-fixtures
package releases
