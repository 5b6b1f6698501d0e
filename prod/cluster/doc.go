// Package cluster creates and opens a cluster, and runs the core's machines on it. The roles are packages of their
// own: star, auditor, admin, restore and status. Each takes the least that it needs.
//
//   - Metadata is the rows alone, from OpenMetastore.
//   - Buckets is the objects alone, from OpenBackups or OpenBuckets.
//   - Cluster is both, from Open. It has compared them, and has the gate between them.
//
// A role runs its machines on a Host. roles.go makes every host, and says which gate and which checks its deletes pass.
package cluster
