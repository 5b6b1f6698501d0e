// Package s2 is the interface of S2 (https://s2.dev), version 1, as bytes: what
// clients of streams send and what they are answered. Servers and clients share it.
// It decodes and checks, encodes, and counts a read's bounds; it keeps nothing, and
// does no I/O but on the readers that it is given.
//
// A handler of an append:
//
//	e, err := s2.RequestEncoding(r.Header)      // JSON, protobuf, a session, or lines
//	body, err := s2.ReadBody(r, e, room)        // unpacked, within limits
//	in, err := s2.DecodeAppendInput(body, e)    // checked
//	ack, err := …                               // append it
//	e, err = s2.AckEncoding(r.Header)
//	w.Write(ack.Encode(e))
//
// A handler of a read:
//
//	read, err := s2.ParseRead(r.URL.Query())    // for a single batch: read = read.Unary()
//	from, err := read.Begin(tail, seek)
//	g := read.Gather()
//	for each record from there on {
//		for !g.Done() && !g.Add(record) {
//			send(g.Batch())                     // it was full
//		}
//	}
//	send(g.Batch())                             // what is left, when the read is done or at the tail
//
// Any error becomes an answer by EncodeError, the end of a session by EncodeEnd, or
// the end of a stream of events by EncodeErrorEvent.
//
//	file                       what of the interface
//	record, command, message   records, what is appended, what is read
//	raw, cost                  records whose headers stay encoded, and what decoding the others takes
//	json, protobuf             how these are written
//	tag                        how a producer recognises its own batch, which S2 lacks
//	line                       records on lines, for curl
//	encoding, compression      what a request's headers say of its body and its answer
//	body                       a request's body, unpacked
//	frame, event               the two forms in which an answer goes on and on
//	query                      the part of a URL after the question mark
//	read, gather               where a read begins, what goes into its batches, when it ends
//	name, resource             basins and streams: their names, lists and descriptions
//	config, patch              their configuration, and changes to it
//	code, error                failures
package s2
