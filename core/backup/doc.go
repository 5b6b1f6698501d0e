// Package backup keeps in the buckets what a lost metastore is restored from (docs/backup.md):
// backups of its rows, and a log of the changes since that no slot records.
//
// The other machines do not write the log; serve.Trim only marks its transaction for it. A host
// that keeps backups stands between them and the stores, and does this for each process:
//
//   - It runs a Check on each store before the first write, after every loss of all connections to
//     the metastore, and then every Dials.Confirm. It tells the Gate of each confirmation, and stops
//     the process on a Finding.
//   - It passes each operation through Gate.Admit, and each reply through Gate.Trusts. Where either
//     says no, it waits briefly for a confirmation. Without one, the machine gets Unknown.
//   - It runs a TakeTerm before the first transaction that Stamps, and again after a loss of all
//     connections. It counts a flush only once a standard store has passed a Check that began at most
//     Handover before Flush.Logged was set.
//   - It has each transaction that Amend stamps compare the cluster's row: the prefix may be emptied.
//     For the same reason it reads that row before a star sees that a stream has no descriptor.
//   - It holds a reply for as long as Gate.Holds says, and runs a Flush meanwhile. If that fails, the
//     machine gets Unknown. So no machine acts on a change that a restore would undo.
//     While Gate.Backlogged, it also flushes although no reply is held.
//   - It passes each request for a star through Gate.NameLog.
//   - It reads keys.StampKey in that way before it tells a client that something does not exist.
//   - It renews a ReadLease with each confirmation, and holds the reply to an operation that NeedsLease
//     until the lease covers it.
//   - It answers core.FloorQueue with FloorOf a recent List.
//
// Auditors also run a Keeper. The machines of this package do not pass the Gate.
//
// # Objects
//
// All are below {cluster id}/nova/.
//
//   - backup/ and part/ are written by one auditor every --backup-every, by any auditor after eight
//     intervals without one, by the last server as it stops, and by nova init, nova upgrade and nova
//     backup now. That command keeps the previous backup's order of buckets. They grow with the rows. They
//     are kept for the undo window: see List.Kept. By default that is three, beside the one being written.
//     The parts of a failed backup go at once. After a crash, or a manifest without an answer, they stay as
//     long as the backup would have.
//   - backup/hold-… is written by a recovery, twice each time that it renews its hold: see TakeHold. It deletes
//     its earlier ones, and a prune deletes those that have ended or exceed LongestHold. A backup of a full
//     metastore writes one too, to announce its revision. That stays until a later backup is whole.
//   - log/ is written before a create, delete, change of settings or token, start or cut of a chain,
//     first append on a star, or rewrite is acted on. Concurrent changes share an object, which stays
//     until the oldest backup has them, and which a later object names (names.go). Above 1,000 unlogged
//     changes, new ones are not attempted.
//   - gen/term-… is written to every bucket by each process before its first logged change. The next
//     term replaces it.
//   - gen/who-… is written by a restore, or a copied nova serve, that asks who runs, and alive/ by each
//     process that answers. The restore deletes them; late answers go with a later restore.
//   - gen/NUMBER is written to every bucket by each attempt to restore. It has under 100 bytes, and
//     stays.
//   - lease/ is written to the first standard bucket for each chain of a star that is not replaceable, and
//     again when its process ends. Each new chain deletes all but the newest eight of the star's name.
//   - pause/ has a copy of each pause. The auditors write and delete them there as pauses begin and end.
//   - accept-loss is written by a nova serve that starts with that flag. One with --data looks for it at
//     each start, and deletes it if it lacks the flag.
//
// # Requests
//
//   - The log costs at most about 100 PUTs a second for each process and standard bucket, because
//     flushes that overlap start 10 ms apart. Only a store that answers a PUT sooner can get more, and
//     --slot-puts-per-second sets another bound. A process that flushes also sends up to eight LISTs a
//     second, which a flush waits for only if its PUT takes over 125 ms. An idle process sends neither.
//   - Every 30 seconds each process sends two LISTs to each standard bucket and one to each express
//     bucket.
//   - A process with a replaceable star sends one LIST every 1.5 seconds while it has requests.
package backup
