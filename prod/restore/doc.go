// Package restore rebuilds a metastore from the buckets. Restore fills an empty one with the present. OpenPast
// keeps the rows of an earlier time in memory, to recover a stream.
//
// A restore checks that a backup is intact before it shuts out the old metastore. If the newest backup is unreadable,
// it loads an older one and replays more of the change log, which loses nothing. Of two restores at once, the earlier
// stops, and reports no loss. If a bucket fails after the restore has begun, the restore waits for it.
//
// # Damage
//
//   - A slot that the backup had absorbed is not read. If it is missing everywhere, nova lost ls lists it once its
//     rewrite is due, and a settled object that has its records is kept.
//   - A later slot, or a log object, that is missing or damaged everywhere is a loss, which needs consent.
//   - So is a damaged row of the backup, if the restore needs it. A stream's row costs only that stream's unabsorbed
//     records. A chain's head is rebuilt from its slots.
package restore
