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
//   - It holds a reply for as long as Gate.Holds says, and runs a Flush meanwhile. If that fails, the
//     machine gets Unknown. So no machine acts on a change that a restore would undo.
//     While Gate.Backlogged, it also flushes although no reply is held.
//   - It reads keys.StampKey in that way before it tells a client that something does not exist.
//   - It answers core.FloorQueue with the Floor of a recent List.
//
// Auditors also run a Keeper. The machines of this package do not pass the Gate.
package backup
