// Package connect leads from flags to an open cluster. It holds the flags that name a metastore,
// buckets and timing, and the code that opens them, for both servers and the commands of operators.
package connect
