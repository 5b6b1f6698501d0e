// Package serve is the serving side: the star, which appends and absorbs; the verbs of a
// stream's life (create, policy, trim, delete); and the reader's plan.
//
// A star is one root machine. Its host puts requests into the process's queue Queue and
// takes the answers from the same. Chunk bytes stay with the host, which keeps a blob until
// the append that names the blob was answered.
//
// The way of an append through the star:
//
//	intake.go    takes the request, holds it while there is no room, and gives the answer
//	streams.go   gives each chunk its sequence numbers, or says why the chunk is refused
//	pipeline.go  keeps the slots in order until they are committed
//	replica.go   takes a slot to one store, under the star's right (right.go)
//	star.go      acknowledges the append
//	absorber.go  makes the records visible
//
// Beside it, claims.go makes the star the leader of streams, notices.go tells
// which descriptors have changed, and roll.go goes on with a new epoch when the running one fails.
package serve
