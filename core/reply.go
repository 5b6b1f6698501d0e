package core

import "fmt"

// Item is one entry of a listing.
type Item struct {
	Key    string
	Upload string // KListUploads: the upload's id
	Size   int64  // KList
}

// Reply is the outcome of one effect, and what the operation returned.
type Reply struct {
	Outcome Outcome
	More    bool   // KScan, KList: the range holds more
	Rev     int64  // KGet: of the row; KTxn: of the transaction
	Size    int64  // KStat, KReadTail: of the object
	Val     string // KGet, KReadRange, KReadTail, KCreateUpload, KUploadPart, KCopyPart, KTake
	Rows    []Row  // KScan; immutable
	Items   []Item // KList, KListUploads; KTake: the log object for a slot to name, if any; immutable
}

// Row is the row that a KGet of key returned. An absent row has Rev 0.
func (r *Reply) Row(key string) Row {
	if r.Outcome != OK {
		return Row{Version: Version{Key: key}}
	}
	return Row{Version: Version{Key: key, Rev: r.Rev}, Val: r.Val}
}

// Found judges the answer to a read. It is definite if it says that the thing is present
// or that it is absent.
func (r *Reply) Found() (present, definite bool) {
	return r.Outcome == OK, r.Outcome == OK || r.Outcome == Absent
}

// String is the reply in a few words, with the keys of its first rows and items.
func (r *Reply) String() string {
	s := r.Outcome.String()
	if r.Rev != 0 {
		s += fmt.Sprintf(" rev=%d", r.Rev)
	}
	if r.Size != 0 {
		s += fmt.Sprintf(" size=%d", r.Size)
	}
	if r.Val != "" {
		s += fmt.Sprintf(" val=%.24q", r.Val)
	}
	const most = 3
	for i := range min(len(r.Rows), most) {
		s += fmt.Sprintf(" %s@%d", r.Rows[i].Key, r.Rows[i].Rev)
	}
	for i := range min(len(r.Items), most) {
		s += " " + r.Items[i].Key + r.Items[i].Upload
	}
	if n := len(r.Rows) + len(r.Items); n > most {
		s += fmt.Sprintf(" and %d others", n-most)
	}
	if r.More {
		s += " more"
	}
	return s
}

// retired marks the Unknown of a store that an operator has retired.
const retired = "the store is retired"

// RetiredReply is a host's answer to an operation on a retired store, which is not asked. What was
// to be removed counts as removed. Nothing else is known: the store may still have its objects.
func RetiredReply(op *Op) Reply {
	if op.Kind == KDelete || op.Kind == KAbort {
		return Reply{}
	}
	return Reply{Outcome: Unknown, Val: retired}
}

// Retired reports whether the reply is an Unknown that no retry will improve on. A machine that
// waits for every store need not wait for this one.
func (r *Reply) Retired() bool { return r.Outcome == Unknown && r.Val == retired }
