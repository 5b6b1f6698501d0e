// Package records encodes records as chunks, and the reasons of the core's machines as errors.
//
// # A chunk's bytes
//
// The first byte is the version, 2. Then come the records, their numbers as varints: how far the
// timestamp is after that of the record before (of the first: the timestamp), how many headers
// there are, for each header its name and its value, then the body. Names, values and bodies
// stand after their lengths. The footer says how many records there are, what the checksum of the
// bytes is, and below which timestamp none is: a star does not look into the bytes, and timestamps
// never fall within a stream.
//
// Version 3 adds tags, and version 4 compresses the records. Their constants say how.
package records
