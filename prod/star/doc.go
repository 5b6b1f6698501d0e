// Package star appends and reads. A Star runs the core's machine that writes slots. A Session reads streams, and
// runs the requests that need no star.
//
// The core names bytes and never holds them. The subfolders do: ingest gathers records into slots, readahead fetches
// what a read has planned, and records encodes both.
package star
