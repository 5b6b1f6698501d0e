package law

import (
	"cmp"
	"fmt"
	"slices"

	"nova/core"
)

// Law is the number of a law.
type Law uint8

// The laws. The package comment and docs/internals/simulator.md#the-invariants say what each asks for.
const (
	Contract  Law = iota // also: machines keep the contracts of package core
	Watched              // no bytes without a watcher
	Bytes                // no ref without bytes that match it
	Acked                // acknowledged records stay, and read back once and in order
	Reader               // no reader inside its contract meets a missing object
	Cursors              // cursors and watermarks only rise
	Immutable            // an object never changes, and one catalog entry names it
	Budget               // no process has more in flight than its dials allow
	Drains               // without faults all work is done, and then nothing is written
	Strikes              // each fault that was drawn was seen to strike
	Laws                 // how many laws there are
)

var lawNames = [Laws]string{"contract", "1 watched", "2 bytes", "3 acked", "4 reader", "5 cursors", "6 immutable", "7 budget", "8 drains", "9 coverage"}

// Known reports whether there is a law of this number.
func (l Law) Known() bool { return l < Laws }

func (l Law) String() string {
	if l.Known() {
		return lawNames[l]
	}
	return "invariant?"
}

// Object is an object as the laws see it.
type Object struct {
	Store core.Store
	Key   string
	Size  int64
	// Tail is the stored footer and trailer. Without a sound trailer it is the last
	// format.TailRead bytes of the object or fewer; "" if the object is shorter than a
	// trailer.
	Tail string
}

// Upload is an unfinished multipart upload.
type Upload struct {
	Store   core.Store
	Key, ID string
}

// Snapshot is a metastore and its stores at one instant.
type Snapshot struct {
	Rows    []core.Row // sorted by key
	Objects []Object   // sorted by store and key
	Uploads []Upload
}

// Ack is one chunk that a star acknowledged to a client.
type Ack struct {
	Stream uint64
	First  uint64
	Count  uint32
	CRC    uint32 // CRC-32C of the chunk's bytes
}

// End is the sequence number after the chunk's last record.
func (a *Ack) End() uint64 { return a.First + uint64(a.Count) }

// Breach is one place where a law does not hold.
type Breach struct {
	Law  Law    `json:"law"`
	Key  string `json:"key"` // metastore key, object or upload; "": What says all
	What string `json:"what"`
}

func (b Breach) String() string { return fmt.Sprintf("invariant %d: %s", b.Law, b.Text()) }

// Text is the breach without the number of its law.
func (b Breach) Text() string {
	if b.Key == "" {
		return b.What
	}
	return b.Key + ": " + b.What
}

func compare(a, b Breach) int {
	return cmp.Or(cmp.Compare(a.Law, b.Law), cmp.Compare(a.Key, b.Key), cmp.Compare(a.What, b.What))
}

func sorted(bs []Breach) []Breach {
	slices.SortFunc(bs, compare)
	return slices.Compact(bs)
}

// Checksum returns the CRC-32C of bytes [off, off+n) of an object that stands, or false
// if the bytes cannot be read. It is called once for each chunk that a live ref names.
type Checksum func(o core.Obj, off, n int64) (crc uint32, ok bool)

// Report says how often each law was evaluated. A law that was never evaluated proves
// nothing.
type Report struct{ Evaluated [Laws]int }

// JudgeSnapshot judges a whole snapshot by laws 0, 1, 2, 5 and 6, and by the parts of laws 3
// and 8 that need nothing but the snapshot.
func JudgeSnapshot(s *Snapshot, d *core.Dials, st *core.Stores, ck Checksum) []Breach {
	j := JudgeOf(s, d, st, ck)
	return j.Check()
}

// JudgeAcked judges law 3 on what was acknowledged, on a whole snapshot.
func JudgeAcked(s *Snapshot, acks []Ack, d *core.Dials, st *core.Stores, ck Checksum) []Breach {
	j := JudgeOf(s, d, st, ck)
	for _, a := range acks {
		j.Apply(Change{Kind: Acknowledged, Ack: a})
	}
	return slices.DeleteFunc(j.Check(), func(b Breach) bool { return b.Law != 3 })
}

// JudgeOf makes a judge of a whole snapshot.
func JudgeOf(s *Snapshot, d *core.Dials, st *core.Stores, ck Checksum) *Judge {
	j := NewJudge(d, st, ck)
	j.AddSnapshot(s)
	return j
}

// AddSnapshot applies a snapshot as changes: each row, object and upload is put.
func (j *Judge) AddSnapshot(s *Snapshot) {
	for i := range s.Rows {
		j.Apply(Change{Kind: RowPut, Row: s.Rows[i]})
	}
	for i := range s.Objects {
		j.Apply(Change{Kind: ObjectPut, Object: s.Objects[i]})
	}
	for i := range s.Uploads {
		j.Apply(Change{Kind: UploadPut, Upload: s.Uploads[i]})
	}
}

// Scope says which part of a world a judge is given. A world that does not fit into
// memory is judged part by part: some judges get streams, others chains. Together they
// find what one judge of the whole finds, except for law 3 on what was acknowledged.
// Only nova verify judges parts.
type Scope uint8

const (
	Whole Scope = iota
	// Streams: the judge gets some streams, each with all of its rows, markers, intents,
	// settled objects and uploads. It does not judge whether the slots stand that the
	// rows name.
	Streams
	// Chains: the judge gets some chains, each with its rows, markers and slots. As
	// guests it gets the rows that name those slots, with the descriptors and watermarks
	// of their streams. Of the guests it judges only whether their slots stand.
	Chains
)

// SetScope sets the scope of a judge that has been given nothing yet.
func (j *Judge) SetScope(s Scope) { j.scope = s }

// AddGuest takes a row that belongs to another judge. This judge needs the row to judge its
// own, and does not count it in Report.
func (j *Judge) AddGuest(r core.Row) {
	counted := j.report
	j.putRow(r)
	j.report = counted
}
