// Package daemon hosts the core's root machines: the star and the auditor as
// processes of production, one-shot runs of the serving side's machines, a
// reader of streams, and the laws over a live bucket and metastore.
//
// The core names bytes and never holds them. The mechanisms that do are in internal packages:
// ingest gathers records into slots, readahead fetches what a read has planned, and records
// encodes both. The packages verify and auditlog serve operators. api.go exports their types.
// Package tails lets concurrent requests share a read of etcd.
package daemon
