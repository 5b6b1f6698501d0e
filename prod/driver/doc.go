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
//
// # Hedging and pacing
//
// The driver hedges reads, listings, slots, fences and objects of the change log (decision 0121).
// A machine could not do that itself: it cannot cancel an effect, so it would wait for the slow
// copy. Settled objects are not hedged. No client waits for them, and their intents could not be
// resolved while a second copy may land.
//
// Deletes have a rate of their own, in keys a second, because S3 counts each key as a write. If a
// page of deletes were charged to the budget of requests, it would hold up every read behind it.
//
// The timeout of a fetch grows with its length. With a fixed timeout, a large object would never
// arrive over a slow connection. With a timeout only for silence, a trickle would hold its place
// for ever.
//
// # The staging file
//
// A round of rewrites needs the small chunks of hours of slots, which exceed the fetch cache. So
// the driver keeps them in a temporary file (staging.go, decision 0093). It gathers slots into
// segments, and sorts each segment by stream. A round takes the streams in the order of their ids,
// so each block that it reads serves many streams. The chunks of busy streams have a ring of their
// own. A dead slot's chunks are overwritten with zeros before anybody deletes the slot.
//
// These alternatives were rejected:
//
//   - With a small file, a round would make several passes over the slots, and fetch every slot
//     in each pass.
//   - A GET for each chunk of a busy stream would cost more than rewriting that stream often.
//   - Pebble as the file would keep erased records until its next compaction.
//   - A larger file would be of use only with a larger quota of the metastore, and so many waiting
//     rows would make a restore too slow.
package driver
