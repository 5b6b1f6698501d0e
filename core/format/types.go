// Package format encodes and decodes everything that Nova stores: objects (chunks,
// footer, trailer) and the values of metastore rows and markers. Every value
// starts with a version byte. Decoders never panic, and never allocate by a length
// that they have not checked. Their errors wrap ErrDamaged.
package format

import "nova/core"

// FooterWindow is where a footer lies in its object. Refs and markers carry the window,
// so that a probe needs one ranged GET.
type FooterWindow struct{ Off, Len int64 }

// Chunk is one entry of a footer: consecutive records of one stream. Their bytes
// are [Off, Off+Len) of the object.
type Chunk struct {
	Stream   uint64
	First    uint64 // sequence number of the first record
	Count    uint32
	CRC      uint32 // CRC-32C of the bytes
	Off, Len int64
	// Saved is by how many bytes compression has shortened the chunk, at most MaxSaved. Any but 0 needs format 4.
	Saved int64 `json:",omitzero"`

	// Record times, of the first record and of the last: when a star took them in. Retention
	// goes by record times.
	Oldest, Newest core.Ms
	// Timestamps of the first record and of the last, as readers see them. A client may have
	// chosen them.
	FirstTimestamp, LastTimestamp uint64
}

// A footer has 24 bits for Chunk.Saved, and 40 for Chunk.Len.
const (
	MaxSaved    = 1<<24 - 1
	MaxChunkLen = 1<<chunkLenBits - 1

	chunkLenBits = 40
)

// PlainLen is the length of the chunk before compression. Usage and tenants' limits count that.
func (c *Chunk) PlainLen() int64 { return c.Len + c.Saved }

// End is the sequence number after the chunk's last record.
func (c *Chunk) End() uint64 { return c.First + uint64(c.Count) }

// Command is what the records of a chunk order for their stream. The order takes effect as
// the chunk is absorbed.
type Command struct {
	Fences bool
	Token  string // if Fences: the stream's fencing token from the next append on
	Trim   uint64 // the first sequence number to keep; 0: nothing is trimmed
}

// ChunkCommand is the command of one chunk of a slot.
type ChunkCommand struct {
	Chunk int // its index in the footer
	Command
}

// RowKind tells a stream's rows apart.
type RowKind uint8

const (
	SpanRow    RowKind = 1 // each span names a chunk in a slot; written by one absorb
	CatalogRow RowKind = 2 // each entry names a settled object
)

// Span is one part of a span row: one chunk in one slot.
type Span struct {
	Slot   uint64
	Footer FooterWindow // of the slot
	Chunk  Chunk        // as the slot's footer has it; Chunk.Stream is the row's stream
}

// Entry is one part of a catalog row: it names exactly one settled object. Epoch,
// First, Revision, Generation and CreatedRev are the object's key.
type Entry struct {
	Epoch      uint64
	First      uint64 // sequence number of the first record that the entry covers
	Count      uint64 // records that the entry covers, dead ones included
	LiveFrom   uint64 // records below it are dead; retention raises it to a chunk's first record
	Revision   uint32
	Generation uint32 // with CreatedRev: the incarnation
	CreatedRev int64  // a revision of the metastore, not a time
	Class      core.Class
	Footer     FooterWindow
	Bytes      int64 // size of the object
	Saved      int64 `json:",omitzero"` // the sum of its chunks' Saved
	Lost       bool  // the object is gone for good: a read of these records returns an error that names them

	Oldest, Newest                core.Ms
	FirstTimestamp, LastTimestamp uint64
}

// PlainLen is the sum of Chunk.PlainLen in the entry's object.
func (e *Entry) PlainLen() int64 { return e.Footer.Off + e.Saved }

// End is the sequence number after the entry's last record.
func (e *Entry) End() uint64 { return e.First + e.Count }

// Ref is the value of ref/{id}/{last}: it covers the records [First, End) of a
// stream. Its spans or entries ascend and touch.
type Ref struct {
	Kind  RowKind
	First uint64
	End   uint64 // last+1

	// Span rows only.
	Star   string
	Epoch  uint64
	Class  core.Class
	Stores []core.Store // the epoch's bucket set
	Spans  []Span

	Entries []Entry // catalog rows only
}

// ChainState is how far an epoch has come.
type ChainState uint8

const (
	ChainOpen    ChainState = 1 // a writer may append
	ChainCut     ChainState = 2 // the cut is published; slots [Checkpoint, Cut) are being absorbed
	ChainSwept   ChainState = 3 // everything below the cut is absorbed; the first sweep was done at SweptAt
	ChainSettled ChainState = 4 // the second sweep was done, one request lifetime after the first
)

// ChainConst is the value of chain/{star}/{epoch}/const.
type ChainConst struct {
	Class    core.Class
	Stores   []core.Store // the bucket set, 1 to 3: a slot is written to all of them, and read from any
	Pipeline uint32       // slots that may be in flight
	Birth    core.Ms
}

// ChainHead is the value of chain/{star}/{epoch}/head. From ChainCut on,
// Checkpoint ≤ Cut; before, Cut means nothing.
type ChainHead struct {
	State      ChainState
	Checkpoint uint64  // slots below it are absorbed
	Cut        uint64  // slots at or above it are garbage
	CutAt      core.Ms // when the cut was sent, for the operator
	SweptAt    core.Ms // when the first sweep ended; one request lifetime later, no request from before the cut can land any more
}

// ChainTrim is the value of chain/{star}/{epoch}/trim: Trimmed ≤ Rewritten ≤ Checkpoint.
type ChainTrim struct {
	Trimmed     uint64
	Rewritten   uint64
	RewrittenAt core.Ms // when Rewritten last rose; slots below Rewritten go one read grace later. Or DeletionBegun

	// Ahead is later slots that go while a batch with missing or damaged slots holds Rewritten. It
	// needs format 3.
	Ahead TrimRange `json:",omitzero"`
}

// TrimRange is the slots [Trimmed, Rewritten), which go one read grace after RewrittenAt.
type TrimRange struct {
	Trimmed, Rewritten uint64
	RewrittenAt        core.Ms
}

// DeletionBegun replaces RewrittenAt while a range is partly deleted: its grace is over, and the backups
// cover it, though not the row's newest revision. Releases that do not know it see a time long ago.
const DeletionBegun core.Ms = 1

// Range is the slots between the chain's cursors.
func (t *ChainTrim) Range() TrimRange { return TrimRange{t.Trimmed, t.Rewritten, t.RewrittenAt} }

// Stream is the value of stream/{id}: the descriptor, and once Deleted the tombstone.
type Stream struct {
	Bucket, Name string
	Class        core.Class
	MaxAge       core.Ms // 0: no age policy
	Birth        core.Ms
	Policy       uint32 // counts the changes of MaxAge; a retention marker of an earlier policy does nothing
	Deleted      bool
	DeletedAt    core.Ms

	Timestamps Timestamps
	Request    string // names the request that created the stream, so that it is known when it comes again

	// DeleteOnEmpty is how long after its creation or its last record an empty stream is deleted;
	// 0: never. Any other value needs format 2.
	DeleteOnEmpty core.Ms `json:",omitzero"`

	Cipher Cipher `json:",omitzero"` // it never changes
}

// Cipher says how the host encrypts a stream's records. Any but Plain needs format 3.
type Cipher uint8

// The ciphers.
const (
	Plain Cipher = iota
	AES256GCM

	ciphers
)

// Valid reports whether there is such a cipher.
func (c Cipher) Valid() bool { return c < ciphers }

// Timestamps says how the records of a stream get their timestamps. The star's host goes by it.
type Timestamps struct {
	Mode     TimestampMode
	Uncapped bool // a client's timestamp may lie in the future
}

// TimestampMode says whose clock counts.
type TimestampMode uint8

const (
	ClientPrefer  TimestampMode = iota // the client's, if it gives a timestamp
	ClientRequire                      // the client's: it must give one
	Arrival                            // the star's

	timestampModes
)

// Name is the value of name/{bucket}/{name}: whose the address is.
type Name struct {
	ID    uint64  // of the stream
	Birth core.Ms // of the stream

	Cipher Cipher `json:",omitzero"` // of the stream, so that a list reads no descriptors
}

// Basin is the value of basin/{name}. A basin is a bucket of streams with a configuration.
type Basin struct {
	Config    string // the host's
	Birth     core.Ms
	DeletedAt core.Ms // 0: it is not being deleted
	Request   string  // names the request that created the basin
}

// Star is the value of star/{name}.
type Star struct {
	Process string
	Class   core.Class
	URL     string // where it serves clients; "": nowhere
}

// Writer is the value of writer/{id}, a stream's writer record: the chain that may
// hold records of the stream which are not absorbed yet, and where the absorbed
// records end.
type Writer struct {
	Star            string
	Epoch           uint64
	End             uint64 // sequence number after the last absorbed record
	AbsorbedBytes   int64  // bytes absorbed, ever
	Saved           int64  `json:",omitzero"` // the sum of Chunk.Saved, ever
	BytesAtCrossing int64  // AbsorbedBytes when the size trigger was last crossed

	// Of the last absorbed record. They outlive the record: those of the next do not fall.
	Newest    core.Ms
	Timestamp uint64

	Token string // the fencing token; an append that names another one is refused
}

// Attempts counts how often a marker's duty failed and the marker was postponed.
type Attempts uint16

// SettleMarker is the value of due/settle, and of the schedule row of an intent whose
// duty failed.
type SettleMarker struct{ Attempts Attempts }

// RetentionMarker is the value of due/retention. A marker whose Policy is not the
// descriptor's is resolved without a look at the stream: the marker of the newer
// policy does the work.
type RetentionMarker struct {
	Attempts Attempts
	Policy   uint32
}

// ReapMarker is the value of due/reap and due/gc.
type ReapMarker struct {
	Attempts  Attempts
	Class     core.Class
	Footer    FooterWindow
	Confirmed bool
	Trimmed   bool    `json:",omitzero"` // due/gc: it is for trimmed chunks, so any dead byte is worth the rewrite
	Dead      int64   // due/gc: dead bytes
	NotBefore core.Ms // due/gc: when a marker that failed is tried again; its key holds no time
}

// TrimCheckMarker is the value of due/trimcheck.
type TrimCheckMarker struct{ Attempts Attempts }

// TeardownMarker is the value of due/teardown.
type TeardownMarker struct {
	Attempts  Attempts
	DeletedAt core.Ms
}

// BatchSlot is one slot of a batch marker, and where its footer lies.
type BatchSlot struct {
	Slot   uint64
	Footer FooterWindow
	State  SlotState
}

// SlotState is what is known of the bytes of a slot that owes its rewrite. Only a
// person turns Missing into Accepted; bytes that come back make either Stands again.
type SlotState uint8

const (
	SlotStands     SlotState = iota // nobody has found otherwise
	SlotMissing                     // every store of the set called it absent when it was last looked at
	SlotAccepted                    // missing, and a person has accepted that its records are lost
	SlotWrittenOff                  // the rows that named it say that their records are lost
)

// BatchMarker is the value of due/denorm/{shard}/{star}~{epoch}~{firstSlot}.
type BatchMarker struct {
	Attempts Attempts
	Class    core.Class
	Birth    core.Ms
	Ready    core.Ms     // when the marker is ripe; its schedule row has the same time in its key
	Crossing bool        // a stream crossed the size trigger in this batch
	Spread   bool        `json:",omitzero"` // with Crossing: none has, but a chunk asks how far its stream is spread (plan.ChecksSpread)
	Parked   bool        // the marker is parked: no schedule row stands for it
	Missing  core.Ms     // since when slots of it are missing; 0: none is
	Slots    []BatchSlot // ascending, at least one
	Load     BatchLoad   `json:",omitzero"` // zero: it was not counted, as before format 4 and in a restore
}

// BatchLoad is what a batch occupies until it is rewritten. The absorb counts it, because it has the footers.
type BatchLoad struct {
	Rows    int64 // span rows; at least one for each stream
	Staged  int64 // bytes that its slots take in an auditor's cache
	Busy    int64 // the part of those that chunks of busy streams take; see Footer.Busy
	Streams int64 // that the star had in memory; 0: unknown
}

// End is the slot after the batch's last.
func (b *BatchMarker) End() uint64 { return b.Slots[len(b.Slots)-1].Slot + 1 }

// Intent is the value of due/orphan/{shard}/{objectKey}. While a publish may still
// commit, the intent stands at the object's derived key, without an incarnation.
// Once condemned, it stands at the full key of one incarnation.
type Intent struct {
	Attempts   Attempts
	Class      core.Class
	Store      core.Store
	Birth      core.Ms
	Attempt    string // names the announce, so that its sender knows the intent as its own after a lost reply
	Shared     bool   // several attempts publish under the intent: only the orphan duty resolves it
	Generation uint32 // if Shared or Condemned: with CreatedRev, the incarnation
	CreatedRev int64  // a revision of the metastore, not a time
	Condemned  bool
	JudgedAt   core.Ms // if Condemned: when it was condemned, then when it was last looked at
	Look       Look    // if Condemned: what the first look found
}

// Look is what the orphan duty's first look at a condemned intent found.
type Look uint8

const (
	LookNone    Look = iota // no look yet: the duty was cut before it
	LookNothing             // no object stood at the key
	LookDead                // an object stood, and no ref named any of its chunks
	LookVisible             // a ref named a chunk: the object is in use
)

// Parked is the value of park/{duty}/{marker key}.
type Parked struct {
	Reason string
	At     core.Ms
	Value  string // the marker's value
}
