// Package star appends and reads. A Star runs the core's machine that writes slots. A Session reads streams, and
// runs the requests that need no star.
//
// The core names bytes and never holds them. The subfolders do: ingest gathers records into slots, readahead fetches
// what a read has planned, and records encodes both.
//
// A star compares its own rows and those of its streams in one transaction, so all of them must be in one metastore.
// A deployment that outgrows its metastore therefore runs several clusters, each with whole basins.
package star
