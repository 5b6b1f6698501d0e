// Package cache is the object cache, at both of its ends: Tier routes an
// auditor's deletes through the instances of a cache tier, so that every cached
// copy dies with its object (specification, reclamation: Deletes route through
// the object cache), and Proxy is one such instance, nova cache.
//
// # Who owns a key
//
// A key is one instance's: Owner, rendezvous hashing over the instances'
// addresses as they were given. Readers of the tier ask the owner, deletes go
// through it. Clients that were given other addresses ask other owners, whose
// copies no delete reaches: Config.Life bounds those.
//
// # Who may do what
//
// A Proxy sends on reads and deletes of the cluster's objects, and nothing else: no
// writes, no requests for buckets, nothing of other buckets. Readers have a key pair that
// only reads, auditors one that deletes as well (rights.go).
//
// # What a delete promises
//
// One that an instance answered leaves no copy there: the key is evicted before
// the delete is sent on, is not cached while that is in flight, and is evicted
// again before the answer goes out. When the instance does not answer, or the
// store's answer to it is not known, the delete goes to the store directly, which
// is safe because a delete names what never returns; a copy may then live on for
// Config.Life. It holds bytes that were right when they were read, and objects
// never change.
//
// An error for one key inside an instance's answer is the store's, and is passed on. If the
// instance does not learn the outcome of a delete, it leaves the key uncached for Config.Life.
// Nova's own reads and writes do not go through the cache.
//
// # Rejected alternatives
//
// These belong to decision 0028.
//
//   - If every instance were told of every delete, one that is down would either hold up all
//     deletes or be skipped silently.
//   - If no delete were sent without an answer from the cache, a dead cache would stop all deletion.
//   - Remembering the keys that an instance has missed would need a second queue, for bytes that
//     never change and soon expire.
package cache
