// Package cluster hosts the core's root machines: the star and the auditor as
// processes of production, one-shot runs of the serving side's machines, a
// reader of streams, and the laws over a live bucket and metastore.
//
// A process opens a Cluster (cluster.go), and starts on it a Star, an Auditor or a Session.
//
//	Opening
//	  cluster.go, local.go       Config, Open, the host of a machine, and the sets of dials
//	  stores.go, buckets.go      whose each bucket is; home.go has the home and retired buckets
//	  init*.go, format.go        nova init, and the stored format
//	  gate.go, roster.go         whether the process may answer, and its peers
//	  clock.go, caches.go        what stands between a machine and the stores
//	  credentials.go, outage.go, space.go, bucket_watch.go   watches of the stores
//	  disk.go, reserve.go        the room on the disk of a server without a bucket
//	  single_put.go              stores without multipart uploads
//	Serving
//	  star.go, leading.go        a star, and the streams that it leads
//	  replicas.go, expiry.go     its replicas, and delete-on-empty
//	  session.go, creates.go     requests that need no star; tokens.go removes expired tokens
//	  reader*.go, fetch.go       reads
//	  memory.go                  the memory for requests
//	  registration.go, ready.go, shutdown.go   the life of a process
//	Auditing
//	  auditor.go, nudge.go       an auditor, and what wakes it
//	  guard.go, incidents.go     the check of each mutation, and the files of its objections
//	  backups*.go                backups and the change log
//	  pause*.go                  pauses of duties
//	Reports
//	  metrics.go, measures.go, tally.go, notes.go, usage.go, journal.go, build.go
//	  nodes.go, backlog.go, parked.go, left.go   processes, queues, and what slots and markers wait for
//	  copies.go, stream_in.go    the metrics of backup copies, and the stream that a key belongs to
//	Damage
//	  scrub*.go, violations.go, histories.go     looking for it
//	  suspects.go, damage.go, lost.go, dropped.go   what was found
//	Commands of an operator
//	  restore*.go, past*.go      a restore, and the cluster at an earlier time
//	  repair.go, identity.go, reclaim.go, retire.go, decommission.go
//
// The core names bytes and never holds them. The mechanisms that do are in internal packages:
// ingest gathers records into slots, readahead fetches what a read has planned, and records
// encodes both. The packages verify and auditlog serve operators. api.go exports their types.
// Package tails lets concurrent requests share a read of etcd.
package cluster
