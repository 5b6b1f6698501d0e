// Package status answers the questions of whoever runs a cluster: is it healthy, how far
// behind is it, why does an object exist, when does it go, what was deleted.
//
// The package only looks: it writes no row and no object, and takes no lease. A store or an etcd
// that does not answer costs a few seconds, and is a part of the answer.
//
// # Backlogs
//
// Each auditor's metrics have only the backlog of its own shards, so that they can be summed. While the
// metastore is unavailable, it reports its last count for five minutes, with that count's age. Due markers
// are always counted exactly. In a cluster that is large enough to be sampled, the status shows the next
// retention marker only if it is due within a minute.
//
// # Pauses
//
// The metastore times a pause, so a wrong clock in Nova cannot extend it. An election in etcd restarts the
// timer. A restart of PostgreSQL adds at most a minute, and setting its clock back lengthens the pause too.
//
// # When a deleted stream's bytes are gone
//
// The time that why gives is an upper bound: see forecast. For five minutes after the deletion it counts
// every slot, so it begins more than an age cap away. Then, if a chain has at most 32 slots from before the
// deletion and the next four minutes, their footers say which have the stream's records. With more slots
// all still count, and the time can be up to an age cap later than the erasure.
//
// Such an answer lists the backups, and usually reads the last 64 KiB of up to 33 slots of each chain. So
// the console refreshes an answer after 15 seconds, then ever more rarely, and in the end every ten minutes.
package status
