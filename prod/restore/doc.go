// Package restore rebuilds a metastore from the buckets. Restore fills an empty one with the present. OpenPast
// keeps the rows of an earlier time in memory, to recover a stream.
package restore
