// Package cluster creates and opens a cluster, and runs the core's machines on it. The roles are packages of their
// own: star, auditor, admin, restore and status. Each takes the least that it needs.
//
//   - Metadata is the rows alone, from OpenMetastore.
//   - Buckets is the objects alone, from OpenBackups or OpenBuckets.
//   - Cluster is both, from Open. It has compared them, and has the gate between them.
//
// A role runs its machines on a Host. roles.go makes every host, and says which gate and which checks its deletes pass.
//
// # Memory
//
// Code that buffers bytes for a client first reserves them from one of the pools of Memory (decision 0080).
// Package budget has the rules of a single pool. These rules concern the pools together:
//
//   - A reservation covers what decoding takes, and not only the bytes on the wire. So a read writes its answer
//     from the stored form of a record's headers, and an append counts its headers before it decodes them.
//   - A request takes reservations from several pools in a fixed order, which prevents deadlock. That order spans
//     stars: a star that forwards a batch holds Requests, and the leader takes only the two forwarded pools and
//     Batches for it. Sessions, bodies of lines and reads are forwarded before they reserve anything.
//   - A slow client holds little. A reader keeps only its encoded batch, and gives up its fetched chunks when
//     others want the memory. An upload pays only for the bytes that have come. Once its pool is three quarters
//     full, it waits for its whole rest at once, so that half-received bodies cannot deadlock.
//   - An idle client keeps its reservation until others need it. A read that waits for a store is recalled later
//     than one that waits for its client. Otherwise a busy store would have every read recalled before its chunks
//     arrive.
//
// The pools are shared by request, so a client with many requests gets more of them.
//
// A deadline for every client was rejected, because it would cut off a slow reader even if nobody needs the
// memory. A smaller bound for each client would slow a lone client, and would not help against many.
package cluster
