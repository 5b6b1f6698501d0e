package serve

import (
	"nova/core"
	"nova/core/format"
)

// Queue is the process's queue that a star takes its requests from, and gives
// its answers to.
const Queue = "star"

// Verb is what a request asks for.
type Verb uint8

const (
	VerbOpen   Verb = 1 // lead a stream
	VerbAppend Verb = 2 // write one slot
	VerbClose  Verb = 3 // absorb everything, hand the streams back, end
	VerbTail   Verb = 4 // say where a stream ends
	VerbRenew  Verb = 5 // the star's registration is gone: register anew. There is no answer
	// VerbTakeOver is VerbOpen, and settles Request.Epoch even if that epoch's star is registered.
	// If that star is alive after all, it rolls.
	VerbTakeOver Verb = 6
	VerbExpire   Verb = 7 // act on the hints of delete-on-empty. There is no answer
	VerbTails    Verb = 8 // a VerbTail for each of Request.Tails: they share one read of the chain's head
	// VerbStores says that of the star's class only Request.Answering take writes. If its epoch is
	// still Request.Epoch and a new one would have other stores, it rolls. There is no answer.
	VerbStores Verb = 9
)

// AppendChunk is consecutive records of one stream: the bytes are the host's. A chunk is
// appended whole or not at all.
type AppendChunk struct {
	Stream uint64
	Count  uint32 // records, at least 1
	CRC    uint32 // CRC-32C of the bytes
	Len    int64
	Saved  int64  `json:",omitzero"` // see format.Chunk
	Blob   uint64 // the host's handle
	Busy   bool   `json:",omitzero"` // its stream is busy: see format.Footer.Busy. The host puts such chunks before those of quiet streams

	Oldest, Newest core.Ms // record times of the first and the last record
	Terms
}

// Terms is what a client says of a chunk, beside the records themselves.
type Terms struct {
	// Timestamps of the first and the last record, as the client or its host chose them. The
	// star lifts those that lie before the stream's last one.
	FirstTimestamp, LastTimestamp uint64

	Condition Condition
	// Session is the host's number of a client's session; 0: of none. Once a chunk of a session
	// is refused, so are those that follow in the same request.
	Session uint64
	// Follows says that a chunk of the same session was sent in an earlier request and may be
	// refused yet. This chunk is taken only right behind one of its session.
	Follows bool
	Orders  []Order // commands among the records, in their order; immutable
}

// Condition is what must hold for a chunk to be taken.
type Condition struct {
	HasNext  bool
	Next     uint64 // if HasNext: the sequence number that the first record gets
	HasToken bool
	Token    string // if HasToken: the stream's fencing token
	// Epoch is that of the only chain that may take the chunk; 0: any. Another chain refuses it as Moved. Once that
	// chain is swept, a client knows that the chunk is in the stream, or never will be.
	Epoch uint64 `json:",omitzero"`
}

// Order is a record that is a command to its stream.
type Order struct {
	Record uint32 // its index in the chunk
	Fences bool
	Token  string // if Fences: the fencing token from the next chunk on
	Trim   uint64 // else: the first sequence number to keep. A trim reaches no further than its own record
}

// Request is one request to a star. ID is the host's: the answer names it.
type Request struct {
	Verb   Verb
	ID     uint64
	Stream uint64        // VerbOpen, VerbTakeOver, VerbTail
	Chunks []AppendChunk // VerbAppend: at least one; the host gathers many streams' into one slot
	Epoch  uint64        // VerbTakeOver, VerbStores
	Tails  []TailRequest // VerbTails; immutable

	Answering []core.Store // VerbStores; immutable
	InUse     []uint64     `json:",omitzero"` // VerbExpire: the streams with an open producer or follower, which stay; ascending and immutable
}

// TailRequest is one of the requests in a VerbTails. It has an answer of its own.
type TailRequest struct{ ID, Stream uint64 }

// Outcome tells the answers apart.
type Outcome uint8

const (
	Opened Outcome = 1 // Tail is where the stream ends: the next record goes there
	Acked  Outcome = 2 // Acks has one element for each chunk of the request, in order
	Failed Outcome = 3 // Reason says why; nothing of an append was acknowledged
	Closed Outcome = 4
	Tailed Outcome = 5 // Tail is where the stream ends
)

// Ack is what became of one chunk.
type Ack struct {
	Reason Reason // why it was refused, or None
	// First is the sequence number of the first record. If the reason is Moved, it is the
	// number that the next record would have got.
	First uint64
	// Timestamp is that of the stream's last record before the chunk. Every record of the chunk
	// has at least this one.
	Timestamp uint64
	Token     string // Fenced: the stream's fencing token
}

// Tail is where a stream ends: after its last acknowledged record.
type Tail struct {
	Next      uint64 // the sequence number after the last record
	Timestamp uint64 // of the last record
}

// SlotPlace is where the chunks of an append stand, one after the other and without those that
// were refused, until they are rewritten.
type SlotPlace struct {
	Epoch, Slot uint64
	Stores      []core.Store // any of them has the slot; immutable
	Checkpoint  uint64       // slots of the epoch below it are absorbed: readers find them by the refs
}

// Answer is a star's answer to one request.
type Answer struct {
	Outcome Outcome
	ID      uint64
	Tail    Tail
	Acks    []Ack
	Place   SlotPlace // Acked: if a chunk was taken
	Reason  Reason
}

// MaxChunks is how many chunks one append, and so one slot, may have.
const MaxChunks = 1 << 13

// command is what the orders of a chunk come to, if its first record has a sequence number.
func (c *AppendChunk) command(first uint64) (sum format.Command) {
	for _, o := range c.Orders {
		if o.Fences {
			sum.Fences, sum.Token = true, o.Token
		} else {
			sum.Trim = max(sum.Trim, min(o.Trim, first+uint64(o.Record)+1))
		}
	}
	return sum
}

// TrimPoint is the watermark that the commands of the chunk set, if its first record has this
// sequence number; 0: none.
func (c *AppendChunk) TrimPoint(first uint64) uint64 { return c.command(first).Trim }

// Reason says why a request, or one chunk of it, was refused. The set is closed;
// the numbers are in answers on the wire and never change.
type Reason uint8

const (
	None      Reason = iota
	NoStream         // no such stream
	Deleted          // the stream is deleted; it never comes back under this id (C19)
	NotOpen          // the star does not lead the stream: open it first
	Held             // another server leads the stream
	Undecided        // nothing definite: it may have been done, or may be done later; ask again
	Closing          // the server is stopping
	Busy             // too many requests wait
	Damaged          // a row, a footer or bytes are not what they should be
	Malformed        // the request does not decode, or names what cannot be
	NameTaken        // create: the address is in use
	BadName          // create: the name cannot be a key
	BadPolicy        // the age policy is below zero, or no time any more
	BeyondEnd        // trim: past what is absorbed
	Trimmed          // read: below the watermark
	Lost             // read: the range is truly lost
	Missing          // read: an object is not there; the plan is too old, or the promise is broken
	Expired          // read: the plan has outlived its time
	Gone             // the server was decommissioned: its name never serves again
	Moved            // append: the next record gets another sequence number than was expected
	Fenced           // append: the stream has another fencing token than was expected
	Behind           // append: an earlier chunk of the same session was refused
	// FewReplicas refuses an append: the star's chain has fewer stores than Dials.MinReplicas.
	FewReplicas

	reasons
)

var reasonNames = [reasons]string{"none", "no such stream", "the stream is deleted", "the stream is not open here", "another star leads the stream",
	"undecided", "the star is closing", "the server is busy", "damaged", "malformed", "the address is taken", "the name cannot be a key",
	"the age policy is out of bounds", "beyond the end", "trimmed", "lost", "missing", "the plan has expired",
	"the star was decommissioned: start it under another name", "the stream has moved on", "the stream has another fencing token",
	"an earlier append of the session was refused", "nothing was appended: fewer buckets take writes than the server's --min-replicas asks for"}

func (r Reason) String() string {
	if r < reasons {
		return reasonNames[r]
	}
	return "reason?"
}
