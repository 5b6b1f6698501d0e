// Package realstores has the tests above the adapters whose subject is a real etcd or S3 server: a quota,
// compaction, the rows that a read visits, an upload that is cut. Other tests run on internal/testkit/memstores,
// so that their binaries need not link the servers.
package realstores
