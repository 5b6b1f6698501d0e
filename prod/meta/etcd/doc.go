// Package etcd is the metastore of production: it maps the core's metastore
// operations onto etcd, by a client over the network or by the embedded server's own.
//
// All rows of a cluster stand under one prefix, which the core never sees. A transaction
// compares modification revisions and then writes. It never has an else-branch: an etcd
// without space refuses a transaction that holds a put, even in the branch that is not
// taken. The driver joins point reads into one transaction, so that all show the same
// revision.
//
// The session of a process is one lease. It is granted when a row first needs it, not at
// the start: an etcd without space refuses leases, and the process must be able to start
// and free space. When a lease is lost, its rows go with it. The machines find out
// because their compares fail, and the session takes a new lease.
package etcd
