// Package driver is the driver of production: it runs one of the core's machines
// over a real metastore and real object stores.
//
// One goroutine owns the machine and takes its turns one after another. The effects
// of a turn run at the same time, and each comes back as one event, whatever became
// of its request. The driver
//
//   - joins deletes into multi-deletes, and point reads into transactions;
//   - joins the scans, and the independent transactions, of work on many streams (joined.go);
//   - bounds the requests in flight and the requests a second, for each store on its own,
//     and the bytes a second;
//   - retries what may safely be sent twice: reads, Delete, Abort, and the creates of slots
//     and fences;
//   - hedges slow reads and slow creates of slots and fences (hedge.go);
//   - moves the chunk bytes that the core only names, and checks their checksums.
//
// The driver decides nothing. A mutation without an answer is Unknown, and the
// machine reads back what became of it.
//
// # Time
//
// A mutation of a store carries a NotAfter. When the process's clock has reached
// that time, the driver does not send the mutation (Refused). The time is also signed
// into the request, so that the store itself refuses a request that was held up on
// the way. The driver gives up a request after Dials.Service.
//
// # Shutdown
//
// To stop a machine, cancel its context. This is the same as a crash, and there is no
// other way: nothing is undone. Requests in flight are cancelled with the context. An
// upload that stays unfinished has its intent, and the orphan duty aborts the upload.
package driver
